"""Serves /ledger on the embedded stack, which forwards JSON-RPC requests to the ledger's node.

The route does the same as /prove/ledger, but needs no token.
"""

from __future__ import annotations

from starlette.requests import Request
from starlette.routing import Route as Mounted

from polyshare.core.domain.assets import Caller
from polyshare.registry.web import Answer, ApiFunction, Call, Route

PATH = "/ledger"


def read(call: Call[object]) -> Answer:
    return Answer(200, call.ports.ledger().forward(call.body))


class _UnlimitedFunction(ApiFunction):
    def limit(self, request: Request, route: Route, caller: Caller) -> None:
        """There is no limit, because clients of JSON-RPC repeat no request after a 429."""


function = _UnlimitedFunction("ledger", [Route("POST", PATH, read, {200: None}, body=object, auth="anyone")])


def relay_routes() -> list[Mounted]:
    return [Mounted(PATH, function.serve, methods=["POST"])]
