"""Authentication with JWTs of OIDC issuers, similar to RFC 9068.

The roles come from the issuer's groups, or from the claim `orgs`: {organisation: reader | auditor | publisher | admin}.
"""

from __future__ import annotations

import base64
import hmac
import json
import threading
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from hashlib import sha256
from pathlib import Path
from typing import Any

from polyshare.core.domain.assets import ANONYMOUS, AUDITOR, LATEST_TIME, Caller, Role
from polyshare.errors import Misconfigured, Unauthenticated, Unavailable
from polyshare.registry.auth.issuer_keys import IssuerKeys

AUDIENCE = "polyshare"
ALGORITHMS = ["EdDSA", "Ed25519", "ES256", "ES384", "ES512", "RS256", "RS384", "RS512", "PS256", "PS384", "PS512"]
_MEMBERSHIP_SECONDS = 7 * 86_400.0  # for which an external issuer's token shows that a person is a member
_MAX_CACHED = 1024  # cached tokens
_MAX_HEADER = 16 * 1024  # bytes; a header can have a chain of certificates


@dataclass(frozen=True, slots=True)
class AcceptedIssuer:
    """An issuer whose tokens are accepted. `groups` maps its groups to roles, instead of the claim `orgs`."""

    url: str
    jwks_file: str = ""  # its public keys; "": read its discovery document
    audience: str = AUDIENCE
    groups: Mapping[str, Mapping[str, str]] = field(default_factory=dict)  # group → {organisation: role}
    groups_claim: str = "groups"
    is_embedded: bool = False  # whether its tokens come from `up`, `login --user` and `invite`

    def access_until(self, issued: float, expires: float) -> float:
        """Return the time until which a token counts as evidence of its user's membership, unless a newer one follows.

        For the embedded issuer, this is the token's expiry, which the operator chooses. Other issuers' tokens often
        last only minutes, and these issuers don't report that a person has left. So their tokens count for at least
        `_MEMBERSHIP_SECONDS`.
        """
        if self.is_embedded:
            return expires
        return max(expires, issued + _MEMBERSHIP_SECONDS)

    def roles(self, claims: Mapping[str, Any]) -> tuple[dict[str, Role], frozenset[str]]:
        """Return the caller's highest role in each organisation, and the organisations in which it is an auditor.

        Raises Unauthenticated.
        """
        elsewhere = claims.get("_claim_names")  # Entra ID, for a member of more than 200 groups
        if self.groups and isinstance(elsewhere, dict) and self.groups_claim in elsewhere:
            raise Unauthenticated(
                "the issuer left your groups out of the token, as they are too many: "
                "its administrator must limit the claim to the groups that are assigned to this application"
            )
        found: dict[str, Role] = {}
        try:
            stated = self._stated_roles(claims)
            for organisation, name in stated:
                found[organisation] = max(found.get(organisation, Role.READER), Role.named(name))
        except (KeyError, TypeError, ValueError) as error:
            roles = "reader | auditor | publisher | admin"
            raise Unauthenticated(f"the token's orgs claim is not {{organisation: {roles}}}") from error
        return found, frozenset(organisation for organisation, name in stated if name.lower() == AUDITOR)

    def _stated_roles(self, claims: Mapping[str, Any]) -> list[tuple[str, str]]:
        """Pairs of an organisation and the name of a role."""
        if not self.groups:
            return [(str(organisation), str(name)) for organisation, name in dict(claims.get("orgs", {})).items()]
        groups = _listed(claims.get(self.groups_claim, []))
        return [pair for group in groups for pair in self.groups.get(str(group), {}).items()]


class TokenAuthenticator:
    """Verifies tokens. Caches the issuers' keys, and verified tokens until they expire."""

    def __init__(self, *issuers: AcceptedIssuer) -> None:
        self._issuers = {issuer.url: issuer for issuer in issuers}
        self._keys = {issuer.url: IssuerKeys(issuer.url, partial(_read_keys, issuer)) for issuer in issuers}
        self._known: dict[bytes, tuple[float, Caller]] = {}
        self._lock = threading.Lock()

    def caller(
        self, authorization: str | None, now: float, on_login: Callable[[Caller], None] = lambda login: None
    ) -> Caller:
        """The caller of a request with this Authorization header; anonymous without one. Raises Unauthenticated.

        `on_login` is called for a valid token that is not cached.
        """
        if authorization is None:
            return ANONYMOUS
        scheme, _, token = authorization.partition(" ")
        if scheme.lower() != "bearer" or not token:
            raise Unauthenticated("the Authorization header is not `Bearer <token>`: get a token with polyshare login")
        fingerprint = sha256(token.encode()).digest()
        known = self._known.get(fingerprint)
        if known is None:
            expires, login = self._check(token.strip(), now)
            if expires > now:
                on_login(login)
            known = expires, login
            with self._lock:
                if len(self._known) >= _MAX_CACHED:
                    self._known.clear()
                self._known[fingerprint] = known
        if known[0] <= now:
            raise Unauthenticated("the token has expired: get a new one with polyshare login")
        return known[1]

    def _check(self, token: str, now: float) -> tuple[float, Caller]:
        # This file imports joserfc and httpx late: they slow a function's start, and many requests have no JWT.
        from joserfc import jws, jwt
        from joserfc.errors import JoseError

        named = _issuer_of(token)
        issuer = self._issuers.get(named)
        if issuer is None:
            origin = f"it is from {named[:200]!r}" if named else "it is no JWT with a claim iss"
            raise Unauthenticated(f"the token is not from this registry's issuer ({origin}): run polyshare login")
        # Unknown header fields are ignored, unless `crit` names them (RFC 7515, section 4).
        rules = jws.JWSRegistry(algorithms=ALGORITHMS, strict_check_header=False)
        rules.max_header_length = _MAX_HEADER
        claims: dict[str, Any] = {}
        for fresh in (False, True):  # an unknown key may be new: reload the keys once
            try:
                claims = jwt.decode(token, self._keys[issuer.url].get(now, fresh=fresh), registry=rules).claims
                break
            except (JoseError, ValueError, TypeError, KeyError, AttributeError, RecursionError) as error:
                if fresh:
                    raise Unauthenticated(
                        "the token is not signed by this registry's issuer: run polyshare login"
                    ) from error
        if claims.get("iss") != issuer.url or issuer.audience not in _listed(claims.get("aud")):
            raise Unauthenticated(
                f"the token's audience is {str(claims.get('aud'))[:200]}, not {issuer.audience}: run polyshare login. "
                "If that does not help, the issuer must add this audience, or POLYSHARE_OIDC_AUDIENCE is wrong"
            )
        expires, subject = claims.get("exp"), claims.get("sub")
        if not isinstance(expires, int | float) or not isinstance(subject, str) or not 0 < len(subject) <= 255:
            raise Unauthenticated("the token has no exp claim, or no sub claim of 1 to 255 characters")
        if isinstance(claims.get("nbf"), int | float) and claims["nbf"] > now + 60:
            raise Unauthenticated("the token is not valid yet: check this machine's clock")
        issued = min(claims["iat"], now) if isinstance(claims.get("iat"), int | float) else 0
        until = min(issuer.access_until(issued or now, expires), LATEST_TIME)
        roles, audits = issuer.roles(claims)
        login = Caller(subject, roles, access_until=until, issued=issued, is_embedded=issuer.is_embedded, audits=audits)
        return float(expires), login


def _read_keys(issuer: AcceptedIssuer) -> Any:
    from joserfc.jwk import KeySet

    if issuer.jwks_file:
        try:
            return KeySet.import_key_set(json.loads(Path(issuer.jwks_file).read_bytes()))
        except (OSError, ValueError) as error:
            raise Misconfigured(
                f"POLYSHARE_JWKS_FILE is {issuer.jwks_file!r}, which is not a valid key set: {error}"
            ) from error
    from polyshare.core.transport import oidc

    keys: Any = oidc.get(issuer.url, oidc.endpoint(issuer.url, "jwks_uri"))
    try:
        return KeySet.import_key_set(keys)
    except (KeyError, TypeError, ValueError) as error:
        raise Unavailable(f"can't read the keys of issuer {issuer.url}: {error}") from error


def _issuer_of(token: str) -> str:
    """The claim `iss`, before the signature is checked with that issuer's keys."""
    payload = token.split(".")[1:2]
    try:
        return str(json.loads(base64.urlsafe_b64decode("".join(payload) + "=="))["iss"])
    except (ValueError, KeyError, TypeError, RecursionError):
        return ""


def bearer_of_basic(authorization: str | None) -> str | None:
    """Convert an HTTP Basic header (RFC 7617), whose password is a token, to a bearer header; others are unchanged.

    The user name is ignored. Raises Unauthenticated.
    """
    scheme, _, credentials = (authorization or "").partition(" ")
    if scheme.lower() != "basic":
        return authorization
    try:
        token = base64.b64decode(credentials.strip(), validate=True).decode().partition(":")[2]
    except ValueError as error:
        raise Unauthenticated("the Authorization header is not `Basic <base64 of user:token>`") from error
    if not token:
        raise Unauthenticated("the password is empty: use a token from polyshare login")
    return f"Bearer {token}"


def is_secret(authorization: str | None, expected: str) -> bool:
    """Whether an Authorization header contains this secret, compared in constant time."""
    return authorization is not None and hmac.compare_digest(authorization.encode(), f"Bearer {expected}".encode())


def _listed(value: object) -> list[object]:
    return value if isinstance(value, list) else [value]
