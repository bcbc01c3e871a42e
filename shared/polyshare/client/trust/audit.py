"""Checks that a registry shows all records of its ledger, and no others.

The ledger's registry contract has a hash chain over the contracts of all assets, in order of registration. So a list of
all records is complete if it leads to the chain's head. The head of the last audit is remembered: a ledger that was
written anew doesn't lead to it.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING

from polyshare.client.calls.paging import PAGE, entries
from polyshare.client.proofs.memory import Remembered, Seen
from polyshare.core.api import LedgerProof, Listed
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.verify.checks import ProvenState, check_block
from polyshare.verify.ledger import COUNT, HEAD, next_head

if TYPE_CHECKING:
    from polyshare.client import Client

_NEW_SECONDS = 3600.0  # in which a registered asset gets to the ledger
_MAX_PENDING = 100_000  # assets that the registry may list beyond those in the proof


@dataclass(frozen=True, slots=True)
class Audit:
    """The number of records on the ledger, the head of their hash chain, and what is wrong."""

    count: int
    head: str
    time: int  # of the block, in Unix seconds
    vouched: str
    problems: list[str]


def audit_registry(
    client: Client, trust_root: TrustRoot, prove: Callable[[bytes], LedgerProof], node: str = ""
) -> Audit:
    """Compare the registry's lists with the ledger. `prove` makes a proof of a contract; `node` is as in `check_block`.

    Raises Mismatch or Invalid for a forged proof, Mismatch for a list that does not end.
    """
    proof = prove(trust_root.registry)
    block = check_block(proof, trust_root, node)
    state = ProvenState(proof, block.header)
    head = state.word(trust_root.registry, HEAD)
    count = int.from_bytes(state.word(trust_root.registry, COUNT), "big")
    limit = count + _MAX_PENDING
    records = {one.number: bytes.fromhex(one.address[2:]) for one in client.records(limit=limit) if one.number <= count}
    known = Remembered.of_audits(trust_root)
    problems = list(_problems(records, count, head, known))
    problems += _invented(client, set(records.values()), limit)
    if not problems:
        known.save(Seen(count, head.hex()))
    return Audit(count, head.hex(), block.time, block.by, problems)


def _problems(records: dict[int, bytes], count: int, head: bytes, known: Remembered) -> Iterator[str]:
    """Compare the registry's list of records with the hash chain, and with that of the last audit."""
    if count < known.size:
        yield f"the ledger had {known.size} records before, and now only {count}: somebody REWROTE it"
    if hidden := count - len(records):
        first = next(number for number in range(1, count + 1) if number not in records)
        yield f"the registry hides {hidden} of the ledger's {count} records; the first is number {first}"
        return
    found = bytes(32)
    for number in range(1, count + 1):
        found = next_head(found, records[number])
        if number == known.size and found != known.root:
            yield f"the first {number} records are others than in your last audit: somebody REWROTE the ledger"
    if found != head:
        yield "the registry's list has records that the ledger doesn't have"


def _invented(client: Client, recorded: set[bytes], limit: int) -> Iterator[str]:
    """Yield a problem for each asset in the catalogue that is over an hour old, but not on the ledger."""

    def page(cursor: str | None) -> tuple[list[Listed], str | None]:
        found = client.list(cursor=cursor, limit=PAGE)
        return found.assets, found.cursor

    for one in entries(page, "assets", limit):
        had_time = one.created < time.time() - _NEW_SECONDS
        if had_time and one.address and bytes.fromhex(one.address[2:]) not in recorded:
            yield f"{one.id} is in the catalogue, but not on the ledger"
