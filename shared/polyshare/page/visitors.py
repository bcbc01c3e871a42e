"""The visitor of a page: the cookies, the wanted format, and the right to publish."""

from __future__ import annotations

from collections.abc import Mapping

from starlette.requests import cookie_parser

from polyshare.core.domain.assets import Caller, Role
from polyshare.errors import Forbidden

COOKIE = "polyshare"  # has the key of a session
SIGN_IN_COOKIE = "polyshare-sign-in"  # has the secret of a sign-in that is in progress at the issuer


def cookie(headers: Mapping[str, str], name: str) -> str:
    """The value of a cookie, or ""."""
    return cookie_parser(headers.get("cookie", "")).get(name, "")


def wants_json(headers: Mapping[str, str]) -> bool:
    accepted = headers.get("accept", "")
    return "application/json" in accepted and "text/html" not in accepted


def publishes(caller: Caller) -> list[str]:
    """The organisations for which the caller can register assets."""
    return [name for name, role in caller.organisations.items() if role >= Role.PUBLISHER]


def check_publisher(caller: Caller) -> None:
    if not publishes(caller):
        raise Forbidden("this needs the role publisher: ask an admin of your organisation for it")
