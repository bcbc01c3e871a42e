"""Finds out who sent a request: a user, one of the registry's own functions, or another web site."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial

from polyshare.core.disk.private_files import read_secret
from polyshare.core.domain.assets import Caller
from polyshare.core.events import EventTokens
from polyshare.errors import (
    Forbidden,
    Unauthenticated,
)
from polyshare.registry.auth.tokens import is_secret
from polyshare.registry.context import Ports
from polyshare.registry.operations.governance import people, tokens


def caller_of(ports: Ports, authorization: str | None, now: float) -> Caller:
    """The caller with this Authorization header. Raises Unauthenticated."""
    _, _, token = (authorization or "").partition(f"Bearer {tokens.PREFIX}")
    if token:
        return tokens.caller_of(ports, tokens.PREFIX + token)
    login = ports.authenticator.caller(authorization, now, partial(people.follow_login, ports))
    return people.current(ports, login)


def check_platform(ports: Ports, authorization: str | None) -> None:
    accepted = EventTokens.parse(read_secret(ports.settings.event_token_file, "event_token_file")).accepted
    if not any(is_secret(authorization, token) for token in accepted):
        raise Unauthenticated("events need the platform's event token")


def check_scraper(ports: Ports, authorization: str | None) -> None:
    """Raise Unauthenticated unless the caller may read metrics.

    Without a configured token, only a cluster allows that, because there the function with the metrics is not public.
    """
    settings = ports.settings
    if settings.metrics_token_file:
        if not is_secret(authorization, read_secret(settings.metrics_token_file, "metrics_token_file")):
            raise Unauthenticated("metrics need the registry's metrics token: see docs/monitoring.md")
    elif not settings.broker_url:
        raise Unauthenticated("metrics need a token: set POLYSHARE_METRICS_TOKEN_FILE")


def check_site(method: str, headers: Mapping[str, str]) -> None:
    """Prevent cross-site request forgery: browsers add HTTP Basic credentials also to requests from other sites.

    Browsers send Sec-Fetch-Site to HTTPS and localhost, and Origin everywhere; other clients send neither.
    """
    if method not in ("GET", "HEAD", "OPTIONS") and _is_from_another_site(headers):
        raise Forbidden("this request comes from another web site: send it from a page of this registry")


def _is_from_another_site(headers: Mapping[str, str]) -> bool:
    if site := headers.get("sec-fetch-site"):
        return site not in ("same-origin", "none")
    origin = headers.get("origin")
    return origin is not None and not origin.endswith(f"://{headers.get('host')}")
