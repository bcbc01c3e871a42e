"""A function for clients that authenticate with HTTP Basic."""

from __future__ import annotations

from collections.abc import Mapping

from starlette.requests import Request
from starlette.responses import Response

from polyshare.core.http.problems import problem
from polyshare.errors import PolyshareError, Unauthenticated
from polyshare.registry.auth.tokens import bearer_of_basic
from polyshare.registry.web.function.api import ApiFunction

_CHALLENGE = {"www-authenticate": 'Basic realm="polyshare", charset="UTF-8"'}


class BasicAuthFunction(ApiFunction):
    """Accepts a user's token also as the password of HTTP Basic, and asks for it in that form."""

    async def authorization(self, request: Request, headers: Mapping[str, str]) -> str | None:
        return bearer_of_basic(headers.get("authorization"))

    def refuse(self, request: Request, error: PolyshareError) -> Response:
        if isinstance(error, Unauthenticated):
            return problem(error, _CHALLENGE)
        return problem(error)
