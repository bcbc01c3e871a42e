"""The profile saved by `polyshare up` and `login`: the registry's URL, a token and the trusted ledger."""

from __future__ import annotations

import base64
import json
import os
import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

from polyshare.core.advice import shell
from polyshare.core.disk.private_files import is_shared, write_private
from polyshare.core.transport.tls import LOCAL
from polyshare.errors import Misconfigured

if TYPE_CHECKING:
    from polyshare.core.domain.trust_root import TrustRoot


ALLOW_HTTP = "POLYSHARE_ALLOW_HTTP"
_TOKEN = re.compile(r"[!-~]*")


@dataclass(frozen=True, slots=True)
class Profile:
    """`url` is the registry's address, or a template with {function}.

    `ledger` pins the contract addresses that verification trusts.
    """

    url: str
    token: str = field(default="", repr=False)
    organisation: str | None = None
    authority: str = field(default="", repr=False)  # the registry's own certificate authority, in PEM
    ledger: Mapping[str, Any] = field(default_factory=dict)  # rpc, chain_id, registry, definitions: kind → address
    renewal: Mapping[str, Any] = field(default_factory=dict, repr=False)  # issuer, client, refresh, expires
    path: Path | None = None  # where the token is kept when it is renewed
    trust_file: Path | None = None  # the source of `ledger`, if that is not the profile's file
    allow_http: bool = field(default_factory=lambda: os.environ.get(ALLOW_HTTP) == "1")  # see `check_encrypted`

    def __post_init__(self) -> None:
        object.__setattr__(self, "url", template(self.url))
        object.__setattr__(self, "token", self.token.strip())
        if not _TOKEN.fullmatch(self.token):
            raise Misconfigured(
                "your token contains a space or another character that tokens never have: copy it again"
            )

    @classmethod
    def read(cls, environ: Mapping[str, str] | None = None) -> Profile:
        """Read the profile file. POLYSHARE_URL and POLYSHARE_TOKEN take precedence. Raises Misconfigured."""
        environ = os.environ if environ is None else environ
        path = profile_path(environ)
        saved = read_profile(path)
        url = environ.get("POLYSHARE_URL") or saved.get("url")
        if saved.get("url") and template(str(url)) != template(str(saved["url"])):
            saved = {}  # another registry must not get this one's token
        if not url:
            raise Misconfigured(
                "no registry is configured: log in with polyshare join or polyshare login --url …, "
                "or start one on Linux with polyshare up"
            )
        return cls(
            url=str(url),
            token=environ.get("POLYSHARE_TOKEN") or str(saved.get("token") or ""),
            organisation=saved.get("organisation"),
            authority=str(saved.get("authority") or ""),
            ledger=saved.get("ledger") or {},
            renewal={} if environ.get("POLYSHARE_TOKEN") else saved.get("renewal") or {},
            path=path,
            allow_http=environ.get(ALLOW_HTTP) == "1" or saved.get("allow_http") is True,
        )

    def check_encrypted(self, url: str) -> None:
        """Raises Misconfigured if a token for this URL would cross the network as plain text, without `allow_http`."""
        parts = urlsplit(url)
        if parts.scheme == "http" and not self.allow_http and not LOCAL.fullmatch(parts.hostname or ""):
            raise Misconfigured(
                f"others could read your token on its way to http://{parts.netloc}: use an https:// address,"
                f" or set {ALLOW_HTTP}=1 if you trust the network"
            )

    @property
    def user(self) -> str:
        """The subject that the token states, unchecked; empty for a machine token."""
        with suppress(IndexError, KeyError, TypeError, ValueError):
            claims = base64.urlsafe_b64decode(self.token.split(".")[1] + "==")
            return str(json.loads(claims)["sub"])
        return ""

    @property
    def rpc(self) -> str | None:
        """The ledger node's URL."""
        return self.ledger.get("rpc")

    def trust_root(self) -> TrustRoot | None:
        """The pinned ledger, and who vouches for its blocks, or None. Raises Misconfigured if they are malformed."""
        # Late, because most commands start faster without the ledger's code.
        from polyshare.verify.checks import with_accepted_log
        from polyshare.verify.ledger import pinned_trust_root

        pinned = pinned_trust_root(self.ledger)
        return with_accepted_log(pinned) if pinned else None


def template(url: str) -> str:
    """A registry's address as a template with {function}."""
    return url if "{function}" in url else url.rstrip("/") + "/{function}"


def save_profile(path: Path, profile: Mapping[str, Any]) -> None:
    path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    write_private(path, json.dumps(profile, indent=2) + "\n")


def keep_profile(path: Path) -> Path | None:
    """Copy a profile that is about to be replaced to a new file beside it; None if there is no profile."""
    if not path.exists():
        return None
    names = (path.with_stem(f"{path.stem}.before-{number}") for number in count(1))
    copy = next(name for name in names if not name.exists())
    write_private(copy, path.read_bytes())
    return copy


def read_profile(path: Path) -> dict[str, Any]:
    """The content of a profile file, which may lack a registry; empty if there is none. Raises Misconfigured."""
    try:
        with path.open("rb") as file:
            if is_shared(os.fstat(file.fileno())):
                raise Misconfigured(
                    f"{path} contains a token, but other users can read it: chmod 600 {shell.quote(path)}"
                )
            saved = json.load(file)
        if not isinstance(saved, dict):
            raise ValueError("not a JSON object")
    except FileNotFoundError:
        return {}
    except (OSError, ValueError) as error:
        raise Misconfigured(f"{path} is not a valid profile ({error}): run polyshare login again") from error
    return saved


def profile_path(environ: Mapping[str, str]) -> Path:
    """$POLYSHARE_CONFIG, else ~/.config/polyshare/profile.json."""
    if environ.get("POLYSHARE_CONFIG"):
        return Path(environ["POLYSHARE_CONFIG"])
    return Path(environ.get("XDG_CONFIG_HOME") or Path.home() / ".config") / "polyshare" / "profile.json"
