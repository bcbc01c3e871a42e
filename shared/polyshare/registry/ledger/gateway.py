"""Forwards JSON-RPC requests of verifiers and auditors to the ledger's node.

A node obeys anyone who reaches it, so only reads of bounded cost are forwarded.
"""

from __future__ import annotations

from typing import Annotated, Any, Literal

import msgspec

from polyshare.core.domain import decoding
from polyshare.errors import Invalid
from polyshare.verify.ledger import Rpc, has_logs

METHODS = frozenset(
    {
        *("web3_clientVersion", "net_version", "eth_chainId", "eth_blockNumber"),
        *("eth_call", "eth_getCode", "eth_getProof", "eth_getStorageAt", "eth_getLogs"),
        *("eth_getBlockByNumber", "eth_getBlockByHash", "eth_getTransactionByHash", "eth_getTransactionReceipt"),
    }
)
MAX_BLOCKS = 1000  # the most blocks that all eth_getLogs requests of a batch may search together
_NO_METHOD, _UNAVAILABLE, _LIMIT = -32601, -32002, -32005  # error codes of EIP-1474

_Text = Annotated[str, msgspec.Meta(max_length=10_000)]
_Texts = Annotated[list[_Text], msgspec.Meta(max_length=10)]
_Hash = Annotated[str, msgspec.Meta(pattern="^0x[0-9a-fA-F]{64}$")]
_Block = Annotated[str, msgspec.Meta(pattern="^(0x[0-9a-fA-F]{1,16}|earliest|latest|safe|finalized)$")]


class _Request(msgspec.Struct, forbid_unknown_fields=True):
    jsonrpc: Literal["2.0"]
    id: int | _Text
    method: _Text
    params: list[Any] = []


class _Call(msgspec.Struct, forbid_unknown_fields=True):
    to: _Text
    data: _Text
    sender: _Text | msgspec.UnsetType = msgspec.field(default=msgspec.UNSET, name="from")
    gas: Literal["0x1e8480"] = "0x1e8480"  # 2,000,000: enough to read contracts, and milliseconds for the node


class _Filter(msgspec.Struct, forbid_unknown_fields=True, omit_defaults=True, rename="camel"):
    from_block: _Block = "latest"
    to_block: _Block = "latest"
    block_hash: _Hash | None = None
    address: _Text | _Texts | None = None
    topics: Annotated[list[_Text | _Texts | None], msgspec.Meta(max_length=4)] | None = None


_Batch = Annotated[list[_Request], msgspec.Meta(min_length=1, max_length=100)]
_Parameters = Annotated[list[_Text | _Call | _Texts | bool], msgspec.Meta(max_length=3)]


def forward(rpc: Rpc, body: object) -> Any:
    """The node's response to a request or a batch. If one request is refused, all get its error. Raises Invalid."""
    requests: list[_Request] = _convert(body if isinstance(body, list) else [body], _Batch)

    def refuse(code: int, message: str) -> Any:
        answers = [{"jsonrpc": "2.0", "id": one.id, "error": {"code": code, "message": message}} for one in requests]
        return answers if isinstance(body, list) else answers[0]

    if refused := {request.method for request in requests} - METHODS:
        how = "the operator can use the node itself, on one machine with --rpc unix:DIR/ledger/node.sock"
        return refuse(_NO_METHOD, f"{min(refused)[:100]} is not available here: {how}")
    for request in requests:
        request.params = _convert(request.params, tuple[_Filter] if request.method == "eth_getLogs" else _Parameters)
    ranges = [_pin(rpc, request.params[0]) for request in requests if request.method == "eth_getLogs"]
    if sum(max(0, last - first + 1) for first, last in ranges) > MAX_BLOCKS:
        return refuse(_LIMIT, f"eth_getLogs searches at most {MAX_BLOCKS} blocks: narrow fromBlock and toBlock")
    response = rpc.post(msgspec.to_builtins(requests if isinstance(body, list) else requests[0]))
    # Checked after the request, because a new block can remove old logs.
    if ranges and not has_logs(rpc, first := min(ranges)[0]):
        how = "raise fromBlock, or list all contracts with /prove/records"
        return refuse(_UNAVAILABLE, f"the node no longer has all logs since block {first}: {how}")
    return response


def _pin(rpc: Rpc, query: _Filter) -> tuple[int, int]:
    """Replace the filter's tags or hash by block numbers, and return these. Raises Invalid."""
    if query.block_hash is not None:
        block = rpc.call("eth_getBlockByHash", query.block_hash, False)
        if block is None:
            raise Invalid("the ledger has no block with this blockHash")
        query.from_block, query.to_block, query.block_hash = block["number"], block["number"], None
    height = rpc.height()
    first, last = _number(query.from_block, height), _number(query.to_block, height)
    last = min(last, max(first, height))
    query.from_block, query.to_block = hex(first), hex(last)
    return first, last


def _number(block: str, height: int) -> int:
    """The number of a block that is given as a number or a tag, such as `latest`."""
    if block.startswith("0x"):
        return int(block, 16)
    return 0 if block == "earliest" else height


def _convert(value: object, kind: Any) -> Any:
    try:
        return decoding.convert(value, kind)
    except msgspec.ValidationError as error:
        raise Invalid(f"invalid JSON-RPC request: {error}") from error
