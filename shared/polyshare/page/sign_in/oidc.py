"""Sign-in with the registry's OpenID Connect issuer: the authorization code flow with PKCE (RFC 7636).

The session's token is the access token, so the issuer must put the audience and the caller's groups into it.
"""

from __future__ import annotations

import hmac
import secrets
from collections.abc import Mapping
from typing import Any
from urllib.parse import urlencode

from polyshare.core.transport import oidc
from polyshare.core.transport.addresses import function_url
from polyshare.errors import Unauthenticated
from polyshare.registry.settings import Settings


def begin(settings: Settings) -> tuple[str, str]:
    """Start a sign-in. Returns the URL of the issuer's page, and a secret that the browser keeps until it returns."""
    state, (verifier, challenge) = secrets.token_urlsafe(24), oidc.pkce()
    query = {
        "response_type": "code",
        "client_id": settings.oidc_client,
        "redirect_uri": _return_to(settings),
        "scope": oidc.scope(settings.oidc_scope),
        "state": state,
        **challenge,
    }
    page = oidc.endpoint(settings.people_issuer, "authorization_endpoint")
    return f"{page}?{urlencode(query)}", f"{state}.{verifier}"


def finish(settings: Settings, kept: str, state: str, code: str) -> Mapping[str, Any]:
    """Exchange the issuer's code for tokens. `kept` is the secret from `begin`. Raises Unauthenticated."""
    expected, _, verifier = kept.partition(".")
    if not expected or not hmac.compare_digest(expected.encode(), state.encode()):
        raise Unauthenticated("this sign-in was begun in another browser, or long ago: sign in again")
    return oidc.grant(
        settings.people_issuer,
        grant_type="authorization_code",
        code=code,
        redirect_uri=_return_to(settings),
        client_id=settings.oidc_client,
        code_verifier=verifier,
    )


def _return_to(settings: Settings) -> str:
    return function_url(settings.public_url or settings.functions_url, "page").rstrip("/") + "/signed-in"
