"""S3 keys for the inbox. An organisation's key can write, read and list only below the organisation's prefix."""

from __future__ import annotations

import fcntl
import hashlib
import hmac
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING

import httpx

from polyshare.api import InboxCredentials
from polyshare.domain.assets import check_name
from polyshare.errors import Misconfigured, Unavailable
from polyshare.stack.keyring import Keyring
from polyshare.stack.layout import Layout, read_json, write_json
from polyshare.stack.seaweedfs.weed import identities_path, identity
from polyshare.store.keys import StaticCredentials
from polyshare.store.sign import UrlSigner
from polyshare.waiting import polls

if TYPE_CHECKING:
    from polyshare.settings import Settings

_PATIENCE = 15.0  # time limit for the store to load a new key, in seconds


def inbox_credentials(data: Path, settings: Settings, organisation: str) -> InboxCredentials:
    """The organisation's inbox credentials, ready to use. Raises Invalid or Unavailable."""
    endpoint = settings.s3_public_endpoint or settings.s3_endpoint
    access_key, secret_key = InboxKeys(Layout(data), settings.bucket_inbox).issue(organisation)
    _wait_until_known(settings, organisation, access_key, secret_key)
    return InboxCredentials(
        endpoint=endpoint,
        region=settings.s3_region,
        bucket=settings.bucket_inbox,
        prefix=f"{organisation}/",
        access_key=access_key,
        secret_key=secret_key,
    )


class InboxKeys:
    """Derives each organisation's key from the stack's seed and the organisation's name, so the key never changes."""

    def __init__(self, layout: Layout, bucket: str) -> None:
        self._layout, self._bucket = layout, bucket

    def issue(self, organisation: str) -> tuple[str, str]:
        """The access key and the secret key. The supervisor makes the store reload its keys. Raises Invalid."""
        check_name(organisation, "organisation")
        seed = Keyring(self._layout).read("inbox_seed")
        access_key = f"inbox-{_derive(seed, f'access {organisation}')[:20]}"
        secret_key = _derive(seed, f"secret {organisation}")
        below = f"{self._bucket}/{organisation}/*"
        actions = f"Read:{below} Write:{below} List:{below}"
        wanted = identity(f"inbox-{organisation}", access_key, secret_key, actions)
        with self._locked():
            known = read_json(identities_path(self._layout))
            if known is None:
                raise Misconfigured("inbox keys of your own object store need a role: set POLYSHARE_INBOX_ROLE")
            if wanted not in known["identities"]:
                others = [found for found in known["identities"] if found["name"] != wanted["name"]]
                write_json(identities_path(self._layout), {"identities": [*others, wanted]})
        return access_key, secret_key

    @contextmanager
    def _locked(self) -> Iterator[None]:
        lock = os.open(self._layout.store / "identities.lock", os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX)
            yield
        finally:
            os.close(lock)


def _derive(seed: str, what: str) -> str:
    return hmac.new(bytes.fromhex(seed), what.encode(), hashlib.sha256).hexdigest()


def _wait_until_known(settings: Settings, organisation: str, access_key: str, secret_key: str) -> None:
    """Send signed HEAD requests for a missing object until the store returns 404; it returns 403 for an unknown key."""
    signer = UrlSigner(settings.s3_endpoint, settings.s3_region, StaticCredentials(access_key, secret_key))
    with httpx.Client(timeout=5, trust_env=False) as client:
        for _ in polls(_PATIENCE, pause=0.1):
            url = signer.url("HEAD", settings.bucket_inbox, f"{organisation}/.known", seconds=60)
            with suppress(httpx.TransportError):  # the store is restarting
                if client.head(url).status_code in (200, 404):
                    return
    raise Unavailable("the object store has not loaded the new inbox key yet: try again in a moment")
