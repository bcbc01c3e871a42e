"""/ledger of the embedded stack: the same as /prove/ledger, but without a token."""

from __future__ import annotations

from typing import Any

from starlette.routing import Route as Mounted

from polyshare.web.function import Function
from polyshare.web.route import Answer, Call, Route

PATH = "/ledger"


def read(call: Call) -> Answer:
    return Answer(200, call.ports.ledger().forward(call.body))


# Not limited, because clients of JSON-RPC repeat no request after a 429.
function = Function("ledger", [Route("POST", PATH, read, {200: None}, body=Any, auth="anyone")], limited=False)


def relay_routes() -> list[Mounted]:
    return [Mounted(PATH, function.serve, methods=["POST"])]
