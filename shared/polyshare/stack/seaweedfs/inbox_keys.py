"""Issues and withdraws the embedded store's S3 keys for the inbox, the bucket whose uploads become datasets.

An organisation's key can write, read and list below the organisation's prefix. Each such key belongs to a *principal*:
a person or a machine's token. An *uploader* is a machine's token without a role, whose key can only write to one
folder.
"""

from __future__ import annotations

import hashlib
import hmac
import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

import httpx
from filelock import FileLock

from polyshare.core.api import InboxCredentials
from polyshare.core.domain.assets import Uploader, check_name
from polyshare.core.waiting import polls
from polyshare.errors import Misconfigured, Unavailable
from polyshare.registry.store import StaticCredentials, UrlSigner, may_upload, may_use
from polyshare.stack.folder.keyring import Keyring
from polyshare.stack.folder.layout import Layout, read_json, write_json
from polyshare.stack.seaweedfs.weed import identities_path, identity

if TYPE_CHECKING:
    from polyshare.registry.settings import Settings

_PATIENCE = 15.0  # time limit for the store to load a new key, in seconds
_UPLOADER = "upload/"  # the prefix of the names of uploaders' identities and policies
_ORGANISATION = "inbox-"  # the same for organisations


def inbox_credentials(
    data: Path, settings: Settings, organisation: str, uploader: Uploader | None, principal: str
) -> InboxCredentials:
    """The credentials of the organisation or of its uploader, ready to use. Raises Invalid or Unavailable."""
    endpoint = settings.s3_public_endpoint or settings.s3_endpoint
    if not identities_path(Layout(data)).exists():
        raise Misconfigured("inbox keys of your own object store need a role: set POLYSHARE_INBOX_ROLE")
    keys = InboxKeys(Layout(data), settings.bucket_inbox)
    access_key, secret_key = keys.of_uploader(uploader) if uploader else keys.issue(organisation, principal)
    _wait_until_known(settings, organisation, lambda: (access_key, secret_key))
    return InboxCredentials(
        endpoint=endpoint,
        region=settings.s3_region,
        bucket=settings.bucket_inbox,
        prefix=uploader.prefix if uploader else f"{organisation}/",
        access_key=access_key,
        secret_key=secret_key,
        upload_only=uploader is not None,
    )


def limit_keys(layout: Layout, settings: Settings, readable: Callable[[], dict[str, list[str]]]) -> bool:
    """Call `InboxKeys.limit`, and wait for the store. Returns False for another store. Raises Unavailable."""
    if settings.inbox_url or settings.inbox_role or not identities_path(layout).exists():
        return False
    keys = InboxKeys(layout, settings.bucket_inbox)
    _wait_until_known(settings, "probe", lambda: keys.limit(readable))  # a concurrent change replaces the key
    return True


class InboxKeys:
    """Manages the inbox keys in SeaweedFS's configuration.

    Each key is derived from the stack's seed, and from the key's principal or token. So a key never changes.
    """

    def __init__(self, layout: Layout, bucket: str) -> None:
        self._layout, self._bucket = layout, bucket
        self._arn = f"arn:aws:s3:::{bucket}"

    def issue(self, organisation: str, principal: str = "") -> tuple[str, str]:
        """Adds the principal's key to the store, and returns the access key and the secret key.

        The supervisor makes the store reload its keys. Raises Invalid.
        """
        check_name(organisation, "organisation")
        access_key, secret_key = self._principals_key(organisation, principal)
        with self._changing() as (identities, policies):
            name = _ORGANISATION + organisation
            keys = {**_keys_of(identities, name), access_key: secret_key}
            identities[name] = self._identity(organisation, keys, is_limited=name in policies)
        return access_key, secret_key

    def limit(self, readable: Callable[[], dict[str, list[str]]]) -> tuple[str, str] | None:
        """Limits what the organisations' keys can read.

        `readable` returns the inbox paths that each limited organisation may read. The keys of any other organisation
        can read everything below its prefix.

        If there are limits, returns a test key without any rights. Once the store recognises that key, it has loaded
        the limits.
        """
        with self._changing() as (identities, policies):
            limits = readable()
            limited = [name.removeprefix(_ORGANISATION) for name in policies if name.startswith(_ORGANISATION)]
            for organisation in sorted({*limited, *limits}):
                name = _ORGANISATION + organisation
                keys = _keys_of(identities, name)
                identities[name] = self._identity(organisation, keys, is_limited=organisation in limits)
                if organisation in limits:
                    policies[name] = self._limited_statements(organisation, limits[organisation])
                else:
                    del policies[name]
            if not limits:
                return None
            probe = self._derive_key(f"probe/{json.dumps(limits, sort_keys=True)}")
            identities["probe"] = identity("probe", *probe, "")
        return probe

    def of_uploader(self, uploader: Uploader) -> tuple[str, str]:
        return self._derive_key(_UPLOADER + uploader.token_digest)

    def keep(self, uploaders: Callable[[], list[Uploader]], principals: Callable[[str], list[str]]) -> None:
        """Let exactly these uploaders' keys work, and withdraw each organisation's keys of other principals."""
        if not identities_path(self._layout).exists():  # the operator's own store
            return
        with self._changing() as (identities, policies):
            for name in identities:
                if name.startswith(_UPLOADER):
                    identities[name] = {"name": name}  # a reload keeps the key of an identity that is only missing
                    policies.pop(name, None)
                elif name.startswith(_ORGANISATION):
                    organisation = name.removeprefix(_ORGANISATION)
                    valid = dict(
                        self._principals_key(organisation, principal) for principal in principals(organisation)
                    )
                    keys = {access: secret for access, secret in _keys_of(identities, name).items() if access in valid}
                    identities[name] = self._identity(organisation, keys, is_limited=name in policies)
            for uploader in uploaders():
                name = f"{_UPLOADER}{uploader.organisation}/{uploader.name}"
                identities[name] = {**identity(name, *self.of_uploader(uploader), ""), "policyNames": [name]}
                policies[name] = [may_upload(self._arn, uploader.prefix)]  # the action `Write` would allow deleting

    def _principals_key(self, organisation: str, principal: str) -> tuple[str, str]:
        return self._derive_key(f"{organisation} {principal}" if principal else organisation)

    def _identity(self, organisation: str, keys: dict[str, str], *, is_limited: bool) -> dict[str, Any]:
        name = _ORGANISATION + organisation
        credentials = [{"accessKey": access, "secretKey": secret} for access, secret in keys.items()]
        if is_limited:
            return {"name": name, "credentials": credentials, "actions": [], "policyNames": [name]}
        actions = [f"{action}:{self._bucket}/{organisation}/*" for action in ("Read", "Write", "List")]
        return {"name": name, "credentials": credentials, "actions": actions}

    def _limited_statements(self, organisation: str, readable: list[str]) -> list[dict[str, Any]]:
        """Returns the policy statements for an organisation that may read only the paths in `readable`.

        HEAD is allowed for all its files, because rclone and pyarrow send HEAD for the files that they upload. HEAD
        reveals no more than a listing.
        """
        only_head = {"StringEquals": {"s3:RequestMethod": ["HEAD"]}}
        below = [f"{self._arn}/{organisation}/*"]
        may_head = {"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": below, "Condition": only_head}
        return [*may_use(self._arn, f"{organisation}/", readable), may_head]

    @contextmanager
    def _changing(self) -> Iterator[tuple[dict[str, Any], dict[str, Any]]]:
        """The store's identities, and the statements of its policies, by name. Changes are saved at the end."""
        with self._locked():
            known = {"policies": [], **read_json(identities_path(self._layout))}
            identities = {found["name"]: found for found in known["identities"]}
            policies = {found["name"]: json.loads(found["content"])["Statement"] for found in known["policies"]}
            yield identities, policies
            documents = [
                {"name": name, "content": json.dumps({"Version": "2012-10-17", "Statement": policies[name]})}
                for name in sorted(policies)
            ]
            wanted = {"identities": list(identities.values()), "policies": documents}
            if wanted != known:
                write_json(identities_path(self._layout), wanted)

    def _derive_key(self, owner: str) -> tuple[str, str]:
        seed = Keyring(self._layout).read("inbox_seed")
        return f"inbox-{_derive(seed, f'access {owner}')[:20]}", _derive(seed, f"secret {owner}")

    def _locked(self) -> FileLock:
        return FileLock(self._layout.store / "identities.lock", mode=0o600)


def _keys_of(identities: dict[str, Any], name: str) -> dict[str, str]:
    """The secret keys of an identity, by their access keys."""
    return {key["accessKey"]: key["secretKey"] for key in identities.get(name, {}).get("credentials", [])}


def _derive(seed: str, what: str) -> str:
    return hmac.new(bytes.fromhex(seed), what.encode(), hashlib.sha256).hexdigest()


def _wait_until_known(settings: Settings, organisation: str, current_key: Callable[[], tuple[str, str] | None]) -> None:
    """Ask for a missing object until the store's answer shows that it knows the key, if there is one."""
    for _ in polls(_PATIENCE, pause=0.1):
        key = current_key()
        if key is None:
            return
        signer = UrlSigner(settings.s3_endpoint, settings.s3_region, StaticCredentials(*key))
        url = signer.url("GET", settings.bucket_inbox, f"{organisation}/.known", seconds=60)
        is_tls = url.startswith("https:")  # loading certificates is slow
        with suppress(httpx.TransportError):  # the store is restarting
            answer = httpx.get(url, timeout=5, trust_env=False, verify=is_tls)
            if answer.status_code in (200, 404) or "<Code>AccessDenied</Code>" in answer.text:
                return
    raise Unavailable("the object store has not loaded the new inbox key yet: try again in a moment")
