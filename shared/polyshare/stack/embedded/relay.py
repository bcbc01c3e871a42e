"""Read-only JSON-RPC proxy to the embedded ledger's node, at /ledger, for verifiers.

The node accepts administrative calls from any client (see ledger.node). The proxy therefore forwards only the methods
in METHODS, with validated parameters.
"""

from __future__ import annotations

from typing import Annotated, Any, Literal

import msgspec
from starlette.routing import Route as Mounted

from polyshare.domain import decoding
from polyshare.errors import Invalid
from polyshare.ledger.rpc import Rpc
from polyshare.web.function import Function
from polyshare.web.route import Answer, Call, Route

METHODS = frozenset(
    {
        *("eth_blockNumber", "eth_call", "eth_chainId", "eth_getBlockByNumber", "eth_getCode", "eth_getProof"),
        "eth_getStorageAt",
    }
)
PATH = "/ledger"
_Text = Annotated[str, msgspec.Meta(max_length=10_000)]


class Message(msgspec.Struct, forbid_unknown_fields=True):
    """The transaction object of eth_call."""

    to: _Text
    data: _Text
    gas: Literal["0x1e8480"] = "0x1e8480"  # 2,000,000: enough to read contracts, and milliseconds for the node


class Request(msgspec.Struct, forbid_unknown_fields=True):
    """One JSON-RPC request."""

    jsonrpc: Literal["2.0"]
    id: int
    method: _Text
    params: list[Any] = []


_Slots = Annotated[list[_Text], msgspec.Meta(max_length=10)]
_Parameters = Annotated[list[_Text | Message | _Slots | bool], msgspec.Meta(max_length=3)]
Requests = Request | Annotated[list[Request], msgspec.Meta(min_length=1, max_length=100)]


def read(call: Call) -> Answer:
    """Forward the requests to the node. If one has a method that is not allowed, all get an error."""
    requests = call.body if isinstance(call.body, list) else [call.body]
    refused = sorted({request.method for request in requests} - METHODS)
    if refused:
        how = "is not available here: the stack's owner can use --rpc unix:DIR/ledger/node.sock (DIR: its data folder)"
        error = {"code": -32601, "message": f"{refused[0]} {how}"}
        answers: list[Any] = [{"jsonrpc": "2.0", "id": request.id, "error": error} for request in requests]
        return Answer(200, answers if isinstance(call.body, list) else answers[0])
    try:
        for request in requests:
            request.params = decoding.convert(request.params, _Parameters)
    except msgspec.ValidationError as error:
        raise Invalid(f"invalid parameters: {error}") from error
    with Rpc(call.ports.settings.ledger_rpc) as rpc:
        return Answer(200, rpc.post(msgspec.to_builtins(call.body)))


function = Function("ledger", [Route("POST", PATH, read, {200: None}, body=Requests, auth="anyone")])


def relay_routes() -> list[Mounted]:
    return [Mounted(PATH, function.serve, methods=["POST"])]
