"""Requests to an OpenID Connect issuer.

Authlib 1.10 has no client for the device flow, with which the command line signs in. The other grants are one request
each, so they don't justify installing Authlib, two more packages, with every client.
"""

from __future__ import annotations

import secrets
from base64 import urlsafe_b64encode
from collections.abc import Mapping
from hashlib import sha256
from typing import Any

from polyshare.core.transport import tls
from polyshare.errors import Unauthenticated, Unavailable

_SECONDS = 10


class GrantRefused(Unauthenticated):
    """The issuer refused a grant. `code` is an OAuth error code, such as authorization_pending."""

    def __init__(self, issuer: str, code: str, description: str) -> None:
        super().__init__(f"the issuer {issuer} refused this sign-in: {description or code}")
        self.code = code


def scope(*scopes: str) -> str:
    """These scopes and `openid`, each once. Without `openid`, Dex refuses a sign-in."""
    return " ".join(dict.fromkeys(" ".join(("openid", *scopes)).split()))


def pkce() -> tuple[str, dict[str, str]]:
    """A secret verifier for the grant, and the parameters that announce it (RFC 7636)."""
    verifier = secrets.token_urlsafe(48)
    challenge = urlsafe_b64encode(sha256(verifier.encode()).digest()).rstrip(b"=").decode()
    return verifier, {"code_challenge": challenge, "code_challenge_method": "S256"}


def discover(issuer: str) -> Mapping[str, Any]:
    """The issuer's endpoints and abilities. Raises Unavailable."""
    return get(issuer, issuer.rstrip("/") + "/.well-known/openid-configuration")


def get(issuer: str, url: str) -> Mapping[str, Any]:
    """A JSON document of the issuer. Raises Unavailable."""
    return _answer(issuer, "GET", url)


def endpoint(issuer: str, name: str) -> str:
    """The URL of an endpoint, such as token_endpoint. Raises Unavailable."""
    found = discover(issuer).get(name)
    if not isinstance(found, str):
        raise Unavailable(f"the issuer {issuer} has no {name}")
    return found


def grant(issuer: str, **form: str) -> Mapping[str, Any]:
    """An access token, and what comes with it, for a grant. Raises GrantRefused or Unavailable."""
    answer = post(issuer, "token_endpoint", **form)
    if not isinstance(answer.get("access_token"), str):
        raise Unavailable(f"the issuer {issuer} answered without an access token")
    return answer


def post(issuer: str, name: str, **form: str) -> Mapping[str, Any]:
    """Send a form to an endpoint. Raises GrantRefused or Unavailable."""
    return _answer(issuer, "POST", endpoint(issuer, name), form)


def _answer(issuer: str, method: str, url: str, form: Mapping[str, str] | None = None) -> Mapping[str, Any]:
    # Late, because functions start faster without httpx.
    import httpx

    try:
        with httpx.Client(timeout=_SECONDS, verify=tls.trusting()) as client:
            reply = client.request(method, url, data=form)
        answer = reply.json()
        if not isinstance(answer, dict):
            raise ValueError("not a JSON object")
        if reply.status_code in (400, 401) and "error" in answer:
            raise GrantRefused(issuer, str(answer["error"]), str(answer.get("error_description", "")))
        reply.raise_for_status()
    except (httpx.HTTPError, httpx.InvalidURL, ValueError, RecursionError) as error:
        raise Unavailable(f"the issuer {issuer} does not answer as it should: {error}") from error
    return answer
