"""Which contracts a proof covers."""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from typing import Any, cast

from harness.fakes.ledger import FakeLedger
from polyshare.core.domain.assets import Kind
from polyshare.verify.ledger.prover import lineage_codes
from polyshare.verify.ledger.record import Record, asset_address, clone_code
from polyshare.verify.ledger.rpc import Rpc, hexadecimal

ROOT = FakeLedger().trust_root()


class Node:
    """Has the code of contracts."""

    def __init__(self) -> None:
        self.codes: dict[str, str] = {}

    def add(self, parents: Sequence[bytes] = ()) -> bytes:
        kind, seed = Kind.IMPORTED_MODEL, hashlib.sha256(b"%d" % len(self.codes)).digest()
        record = Record(seed[:16], kind, seed, seed, parents=tuple(parents)).encode()
        address = asset_address(ROOT, kind, record)
        self.codes[hexadecimal(address)] = hexadecimal(clone_code(ROOT.definitions[kind], record))
        return address

    def batch(self, calls: Sequence[tuple[str, Any]]) -> list[str]:
        assert len(calls) <= 100
        return [self.codes[address] for _, (address, _) in calls]


def test_all_ancestors_are_proven_also_if_many_are_at_one_level() -> None:
    node = Node()
    parents = [node.add([node.add() for _ in range(60)]) for _ in range(3)]
    assert len(lineage_codes(cast("Rpc", node), ROOT, node.add(parents))) == 1 + 3 + 180
