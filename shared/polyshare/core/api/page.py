"""The function page: signing in, joining, and choosing files."""

from __future__ import annotations

import json
from hashlib import sha256
from typing import Any

from msgspec import Struct

from polyshare.core.api.common import Request


class AskSignInCode(Request):
    invitation: bool = False
    """Whether it is for a colleague: such a code is valid for a week."""
    token: str | None = None
    """The token that an invitation hands over. Default: that of this request."""


class Paths(Request):
    paths: list[str]


class SignInCode(Struct):
    code: str
    """Open the page's /sign-in?code=… with it, or send it to /join, once."""


class Issuer(Struct):
    """Where people sign in (OpenID Connect), and as which client."""

    url: str
    client: str
    scope: str


class Invitation(Struct):
    """What a client of this registry pins: its ledger and, if the registry has its own, its certificate authority."""

    authority: str
    ledger: dict[str, Any]
    issuer: Issuer | None = None

    @property
    def digest(self) -> str:
        return sha256(json.dumps([self.authority, self.ledger], sort_keys=True).encode()).hexdigest()[:32]


class Joined(Struct):
    token: str
    organisation: str | None
