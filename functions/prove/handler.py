"""prove: proofs of the ledger's state for verifiers, and what they have to trust."""

from functools import partial
from typing import Annotated

from msgspec import Meta, structs

from polyshare.core import api
from polyshare.core.http.threads import together
from polyshare.registry.operations.reading.hints import hint, is_news
from polyshare.registry.operations.reading.prove import contract, proof, trust
from polyshare.registry.operations.reading.prove import records as all_records
from polyshare.registry.web.function import ApiFunction
from polyshare.registry.web.query import LARGEST_INTEGER, CursorQuery, Query, documented
from polyshare.registry.web.route import Answer, Call, Route
from polyshare.registry.web.waiting import Waiter
from polyshare.verify.ledger import artifacts

_FETCHES_A_SECOND = 10  # by the followers of one reference, for each instance of this function
_LONGEST_SPREAD = 3600


class ProofQuery(Query, frozen=True):
    pinned: Annotated[int, Meta(ge=0, le=LARGEST_INTEGER, description="block whose validators the caller trusts")] = 0
    logged: Annotated[
        int, Meta(ge=0, le=LARGEST_INTEGER, description="size of the ledger's log that the caller knows")
    ] = 0
    move: Annotated[str, documented("contract of an alias's move", pattern="^0x[0-9a-fA-F]{40}$")] = ""


class ChangesQuery(Query, frozen=True):
    ref: Annotated[str, Meta(max_length=200, description="the reference that the caller follows")] = ""
    contract: Annotated[str, documented("contract of the copy in use", pattern="^0x[0-9a-fA-F]{40}$")] = ""
    since: Annotated[str, Meta(max_length=100, description="the cursor of the last hint")] = ""
    wait: Annotated[float, Meta(ge=0, le=60, description="seconds to wait for a change")] = 0


def trust_root(call: Call) -> Answer:
    """The trust root for clients to pin: the chain, the registry's contracts, and who vouches for blocks."""
    return Answer(200, trust(call.ports))


async def state(call: Call[None, ProofQuery]) -> Answer:
    """A proof of the current state of a contract and of its ancestors. Everything in it is public on the ledger.

    `pinned` is the block at which the caller pinned the validators, `logged` the size of the log that it saw last.
    With `move`, the proof also shows whether that move of an alias is the newest one.
    """
    address, query = call.path["address"], call.query
    work = partial(proof, call.ports, address, query.pinned, query.logged, query.move)
    return Answer(200, await together((address, query), work))


async def changes(call: Call[None, ChangesQuery]) -> Answer:
    """A hint that a reference has moved, or that a contract or one of its sources is revoked. 204 without news.

    The answer waits up to `wait` seconds for a hint that differs from the cursor `since`. It proves nothing.
    """
    query = call.query
    read = partial(hint, call.ports, reference=query.ref, contract=query.contract)

    async def look(waiter: Waiter) -> api.Hint:
        shared = await waiter.look(read, as_fleet=True)
        return shared if shared.target or not query.ref else await waiter.look(read)

    with Waiter(call, [query.ref, query.contract], query.wait) as waiter:
        found = await look(waiter)
        has_news = found.cursor != query.since  # also a loss of access, which any other request would show too
        while not has_news:
            if not await waiter.is_woken():
                return Answer(204)
            found = await look(waiter)
            has_news = is_news(found, query.since)
    crowd = waiter.crowd if found.target else 0
    return Answer(200, structs.replace(found, spread=min(crowd / _FETCHES_A_SECOND, _LONGEST_SPREAD)))


def records(call: Call[None, CursorQuery]) -> Answer:
    """The contracts of all assets and moves of aliases on the ledger, with their numbers, for an audit. No names."""
    return Answer(200, all_records(call.ports, call.query.cursor))


def get(call: Call) -> Answer:
    """The current state of the asset's contract, read from a ledger node."""
    return Answer(200, contract(call.ports, call.caller, call.path["ref"]))


def abi(call: Call) -> Answer:
    """The ABI of the registry's contract, as `registry`, and of the contracts of each kind of asset."""
    names = {"registry": artifacts.REGISTRY} | {kind.label: name for kind, name in artifacts.DEFINITIONS.items()}
    return Answer(200, {label: artifacts.load_artifact(name).abi for label, name in names.items()})


def ledger(call: Call[object]) -> Answer:
    """Ethereum's JSON-RPC, for web3: only reading, and logs of at most 1,000 blocks at a time."""
    return Answer(200, call.ports.ledger().forward(call.body))


function = ApiFunction(
    "prove",
    [
        Route("GET", "/trust-root", trust_root, {200: api.TrustRootDocument}, auth="anyone"),
        Route(
            "GET",
            "/proof/{address}",
            state,
            {200: api.LedgerProof},
            auth="anyone",
            query=ProofQuery,
            fleet=("pinned", "move"),
        ),
        Route(
            "GET",
            "/changes",
            changes,
            {200: api.Hint, 204: None},
            auth="anyone",
            query=ChangesQuery,
            fleet=("ref", "contract"),
        ),
        Route("GET", "/abi", abi, {200: object}, auth="anyone"),
        Route("POST", "/ledger", ledger, {200: object}, body=object),
        Route("GET", "/records", records, {200: api.Records}, query=CursorQuery),
        Route("GET", "/{ref}", get, {200: api.ContractState}, auth="anyone"),
    ],
)
prove = function.serve
