"""Sign in at a registry's OpenID Connect issuer from a terminal (RFC 8628), and stay signed in."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Mapping
from typing import Any

from polyshare.client.profile import Profile, read_profile, save_profile, template
from polyshare.core.transport import oidc
from polyshare.errors import Unauthenticated, Unavailable

_EARLY = 60.0  # a token is renewed this many seconds before it expires
_DEVICE = "urn:ietf:params:oauth:grant-type:device_code"


def sign_in(issuer: str, client: str, scope: str, show: Callable[[str, str], None]) -> dict[str, Any]:
    """Sign in, and return a profile's fields `token` and `renewal`. `show` prints the page to open, and the code.

    Raises Unauthenticated if the user refuses or takes too long.
    """
    if "offline_access" in oidc.discover(issuer).get("scopes_supported", ()):
        try:
            return _confirmed(issuer, client, oidc.scope(scope, "offline_access"), show)  # for a refresh token
        except oidc.GrantRefused as error:  # Keycloak lists the scope also for clients and users who can't have it
            if error.code not in ("invalid_scope", "not_allowed"):
                raise
    return _confirmed(issuer, client, oidc.scope(scope), show)


def _confirmed(issuer: str, client: str, scope: str, show: Callable[[str, str], None]) -> dict[str, Any]:
    verifier, challenge = oidc.pkce()
    device = oidc.post(issuer, "device_authorization_endpoint", client_id=client, scope=scope, **challenge)
    try:
        code, end = str(device["device_code"]), time.monotonic() + float(device["expires_in"])
        show(str(device.get("verification_uri_complete") or device["verification_uri"]), str(device["user_code"]))
        pause = float(device.get("interval", 5))
    except (KeyError, TypeError, ValueError) as error:
        raise Unavailable(f"the issuer {issuer} does not answer as it should: {error!r}") from error
    while time.monotonic() < end:
        time.sleep(pause)
        try:
            answer = oidc.grant(issuer, grant_type=_DEVICE, device_code=code, client_id=client, code_verifier=verifier)
            return _kept(issuer, client, answer)
        except oidc.GrantRefused as error:
            if error.code not in ("authorization_pending", "slow_down"):
                raise
            if error.code == "slow_down":
                pause += 5
    raise Unauthenticated("nobody confirmed the code in time: run polyshare login again")


class ProfileToken:
    """The token of a profile. It is renewed before it expires, if the issuer allows that."""

    def __init__(self, profile: Profile) -> None:
        self._token, self._renewal, self._path, self._url = profile.token, profile.renewal, profile.path, profile.url
        self._check_encrypted = profile.check_encrypted
        self._lock = threading.Lock()

    def token(self) -> str:
        """The current token. Raises Unauthenticated if it needs a renewal, and the issuer refuses that."""
        with self._lock:
            if self._is_ending():
                self._renew()
            return self._token

    def _is_ending(self) -> bool:
        return bool(self._renewal) and time.time() > float(self._renewal["expires"]) - _EARLY

    def _renew(self) -> None:
        """Renew the token under a file lock: a refresh token works only once, and other processes share the profile."""
        # Late, because few commands renew a token.
        from filelock import FileLock

        assert self._path is not None
        with FileLock(f"{self._path}.lock", mode=0o600):
            saved = read_profile(self._path)
            if template(str(saved.get("url"))) != self._url:
                saved = {}  # the user logged in to another registry, which has tokens of its own
            if saved:  # another process may have renewed it
                self._token, self._renewal = str(saved.get("token") or ""), saved.get("renewal") or {}
            if not self._is_ending():
                return
            issuer, client, refresh = (str(self._renewal[name]) for name in ("issuer", "client", "refresh"))
            self._check_encrypted(issuer)
            try:
                answer = oidc.grant(issuer, grant_type="refresh_token", refresh_token=refresh, client_id=client)
            except oidc.GrantRefused as error:
                raise Unauthenticated("your session has ended: run polyshare login again") from error
            renewed = _kept(issuer, client, {"refresh_token": refresh, **answer})
            self._token, self._renewal = renewed["token"], renewed["renewal"]
            if saved:
                save_profile(self._path, {**saved, **renewed})


def _kept(issuer: str, client: str, answer: Mapping[str, Any]) -> dict[str, Any]:
    """A profile's fields `token` and `renewal`, from an issuer's answer.

    Without a refresh token, `renewal` is empty, and the user has to log in again when the token expires.
    """
    renewal = {}
    if answer.get("refresh_token"):
        expires = time.time() + float(answer.get("expires_in", 300))
        renewal = {"issuer": issuer, "client": client, "refresh": answer["refresh_token"], "expires": expires}
    return {"token": answer["access_token"], "renewal": renewal}
