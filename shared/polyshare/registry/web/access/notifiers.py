"""Authenticates the senders of inbox notifications, and answers the CloudEvents handshake."""

from __future__ import annotations

import base64
import json
from collections.abc import Mapping
from functools import lru_cache

from polyshare.core.transport.addresses import function_url
from polyshare.errors import Unauthenticated
from polyshare.registry.auth.tokens import AcceptedIssuer, TokenAuthenticator, bearer_of_basic
from polyshare.registry.context import Ports
from polyshare.registry.web.access.callers import check_platform


def check_notifier(ports: Ports, headers: Mapping[str, str]) -> None:
    """Accept the event token, or Google's token for `pubsub_account`. Raises Unauthenticated or Unavailable."""
    if is_validation(headers):  # the handshake's answer only repeats a code, so it needs no credentials
        return
    authorization = bearer_of_basic(headers.get("authorization"))
    try:
        check_platform(ports, authorization)
    except Unauthenticated:
        if authorization is None or authorization.count(".") != 2:
            raise
        _check_google(ports, authorization)


def is_validation(headers: Mapping[str, str]) -> bool:
    """Whether a request is the handshake of Event Grid's own schema."""
    return headers.get("aeg-event-type") == "SubscriptionValidation"


def consent(headers: Mapping[str, str]) -> dict[str, str]:
    """The headers that answer the OPTIONS request of CloudEvents' webhook handshake, which authenticates nobody."""
    origin = headers.get("webhook-request-origin")
    return {"webhook-allowed-origin": origin, "webhook-allowed-rate": "*"} if origin else {}


def _check_google(ports: Ports, authorization: str) -> None:
    """Accept a token of Google only for `pubsub_account`: anybody can get Google's signature for any audience."""
    settings = ports.settings
    if not settings.pubsub_account:
        raise Unauthenticated("notifications need the event token; for Pub/Sub, set POLYSHARE_PUBSUB_ACCOUNT")
    url = function_url(settings.public_url or settings.functions_url, "register_dataset")
    audience = settings.pubsub_audience or f"{url.rstrip('/')}/notifications"
    try:
        _authenticator(settings.pubsub_issuer, audience).caller(authorization, ports.clock.now())
    except Unauthenticated as error:
        raise Unauthenticated(f"this is no current token of {settings.pubsub_issuer} for {audience}") from error
    claims = json.loads(base64.urlsafe_b64decode(authorization.split(".")[1] + "=="))
    if claims.get("email") != settings.pubsub_account or claims.get("email_verified") is not True:
        raise Unauthenticated("the token is not for the verified account in POLYSHARE_PUBSUB_ACCOUNT")


@lru_cache(4)
def _authenticator(issuer: str, audience: str) -> TokenAuthenticator:
    """Return a separate authenticator for Google's tokens, so that they never count as a user's token."""
    return TokenAuthenticator(AcceptedIssuer(issuer, audience=audience))
