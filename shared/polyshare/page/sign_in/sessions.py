"""The sessions of signed-in browsers.

The cookie contains only a key, because a token with many groups is too large for a cookie. As in `codes`, the key
encrypts the tokens, and the database stores only the key's hash.
"""

from __future__ import annotations

import base64
from collections.abc import Mapping
from hashlib import sha256
from typing import Any

import msgspec
import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.domain.decoding import decode
from polyshare.core.transport import oidc
from polyshare.core.waiting import polls
from polyshare.errors import Unauthenticated, Unavailable
from polyshare.registry.catalogue.tables import sign_ins
from polyshare.registry.context import Ports

PREFIX = "session_"  # hashed with the key, so that a link's code can't serve as a session's key
_SECONDS = 30 * 86_400.0
_EARLY = 30.0  # a token is renewed this many seconds before it expires
_RENEWAL_SECONDS = 25.0  # until another request takes over a renewal
_ENDED = "your session has ended: sign in again"


class _Tokens(msgspec.Struct, frozen=True):
    access: str
    refresh: str = ""
    expires: float = 0.0  # when the access token expires
    claimed: float = 0.0  # when a request began to renew the access token; 0 if no request is renewing it


def begin(ports: Ports, grant: Mapping[str, Any]) -> str:
    """Create a session, and return its key. `grant` has an `access_token`, and may have a `refresh_token`."""
    key, now = PREFIX + base64.urlsafe_b64encode(ports.random.bytes(32)).decode().rstrip("="), ports.clock.now()
    row = {"code": _hash(key), "token": _encrypted(key, _granted(grant, now)), "expires": now + _SECONDS}
    with ports.catalogue.transaction() as connection:
        connection.execute(sign_ins.insert().values(**row))
    return key


def token_of(ports: Ports, key: str) -> str:
    """A session's access token, renewed if it is about to end. Raises Unauthenticated or Unavailable.

    A refresh token may work only once, so one request claims the renewal, and the others wait for its result.
    """
    for _ in polls(_RENEWAL_SECONDS, pause=0.1):
        stored, tokens = _read(ports, key)
        now = ports.clock.now()
        if not tokens.refresh or now < tokens.expires - _EARLY:
            return tokens.access
        is_free = now > tokens.claimed + _RENEWAL_SECONDS
        if is_free and (mine := _swap(ports, key, stored, replace(tokens, claimed=now))):
            try:
                tokens = _renewed(ports, tokens)
            finally:
                _swap(ports, key, mine, replace(tokens, claimed=0.0))
            return tokens.access
    raise Unavailable("the issuer has not renewed your session yet: try again")


def end(ports: Ports, key: str) -> None:
    with ports.catalogue.transaction() as connection:
        connection.execute(sign_ins.delete().where(sign_ins.c.code == _hash(key)))


def _renewed(ports: Ports, tokens: _Tokens) -> _Tokens:
    form = {"grant_type": "refresh_token", "refresh_token": tokens.refresh, "client_id": ports.settings.oidc_client}
    try:
        grant = oidc.grant(ports.settings.people_issuer, **form)
    except oidc.GrantRefused as error:
        raise Unauthenticated(_ENDED) from error
    return _granted({"refresh_token": tokens.refresh, **grant}, ports.clock.now())


def _granted(grant: Mapping[str, Any], now: float) -> _Tokens:
    return _Tokens(grant["access_token"], grant.get("refresh_token") or "", now + float(grant.get("expires_in", 300)))


def _read(ports: Ports, key: str) -> tuple[bytes, _Tokens]:
    valid = sign_ins.c.code == _hash(key), sign_ins.c.expires > ports.clock.now()
    with ports.catalogue.reading() as connection:
        stored = connection.scalar(sa.select(sign_ins.c.token).where(*valid))
    if stored is None or not key.startswith(PREFIX):
        raise Unauthenticated(_ENDED)
    return stored, decode(_cipher(key).decrypt(stored), _Tokens)


def _swap(ports: Ports, key: str, stored: bytes, tokens: _Tokens) -> bytes | None:
    """Store `tokens` if the session still has the bytes `stored`.

    Returns the new bytes, or None if another request changed the session first.
    """
    new, unchanged = _encrypted(key, tokens), (sign_ins.c.code == _hash(key), sign_ins.c.token == stored)
    with ports.catalogue.transaction() as connection:
        return new if connection.execute(sign_ins.update().where(*unchanged).values(token=new)).rowcount else None


def _encrypted(key: str, tokens: _Tokens) -> bytes:
    return bytes(_cipher(key).encrypt(msgspec.json.encode(tokens)))


def _cipher(key: str) -> Any:
    # Imported on first use, so that functions start faster.
    from cryptography.fernet import Fernet

    return Fernet(key.removeprefix(PREFIX) + "=")


def _hash(key: str) -> bytes:
    return sha256(key.encode()).digest()
