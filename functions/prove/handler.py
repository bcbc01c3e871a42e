"""prove: proofs of the ledger's state for verifiers, and what they have to trust."""

from typing import Annotated

from msgspec import Meta

from polyshare.starting import lasting_imports

with lasting_imports():
    from polyshare import api
    from polyshare.ledger import artifacts
    from polyshare.operations.reading.prove import contract, proof, trust
    from polyshare.operations.reading.prove import records as all_records
    from polyshare.web.function import ApiFunction
    from polyshare.web.query import LARGEST_INTEGER, CursorQuery, Query, documented
    from polyshare.web.route import Answer, Call, Route


class ProofQuery(Query, frozen=True):
    pinned: Annotated[int, Meta(ge=0, le=LARGEST_INTEGER, description="block whose validators the caller trusts")] = 0
    logged: Annotated[
        int, Meta(ge=0, le=LARGEST_INTEGER, description="size of the ledger's log that the caller knows")
    ] = 0
    move: Annotated[str, documented("contract of an alias's move", pattern="^0x[0-9a-fA-F]{40}$")] = ""


def trust_root(call: Call) -> Answer:
    """The trust root for clients to pin: the chain, the registry's contracts, and who vouches for blocks."""
    return Answer(200, trust(call.ports))


def state(call: Call[None, ProofQuery]) -> Answer:
    """A proof of the current state of a contract and of its ancestors. Everything in it is public on the ledger.

    `pinned` is the block at which the caller pinned the validators, `logged` the size of the log that it saw last.
    With `move`, the proof also shows whether that move of an alias is the newest one.
    """
    query = call.query
    return Answer(200, proof(call.ports, call.path["address"], query.pinned, query.logged, query.move))


def records(call: Call[None, CursorQuery]) -> Answer:
    """The contracts of all assets and moves of aliases on the ledger, with their numbers, for an audit. No names."""
    return Answer(200, all_records(call.ports, call.query.cursor))


def get(call: Call) -> Answer:
    """The current state of the asset's contract, read from a ledger node."""
    return Answer(200, contract(call.ports, call.caller, call.path["ref"]))


def abi(call: Call) -> Answer:
    """The ABI of the registry's contract, as `registry`, and of the contracts of each kind of asset."""
    names = {"registry": artifacts.REGISTRY} | {kind.label: name for kind, name in artifacts.DEFINITIONS.items()}
    return Answer(200, {label: artifacts.load(name).abi for label, name in names.items()})


def ledger(call: Call[object]) -> Answer:
    """Ethereum's JSON-RPC, for web3: only reading, and logs of at most 1,000 blocks at a time."""
    return Answer(200, call.ports.ledger().forward(call.body))


function = ApiFunction(
    "prove",
    [
        Route("GET", "/trust-root", trust_root, {200: api.TrustRootDocument}, auth="anyone"),
        Route("GET", "/proof/{address}", state, {200: api.LedgerProof}, auth="anyone", query=ProofQuery),
        Route("GET", "/abi", abi, {200: object}, auth="anyone"),
        Route("POST", "/ledger", ledger, {200: object}, body=object),
        Route("GET", "/records", records, {200: api.Records}, query=CursorQuery),
        Route("GET", "/{ref}", get, {200: api.ContractState}, auth="anyone"),
    ],
)
prove = function.serve
