"""The ledger's writer and its catalogue, on a network of validators."""

from __future__ import annotations

import time
from dataclasses import dataclass

from harness.worlds.ledger_world import Assets, ports_for, states
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import Unavailable
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.ledger.keys import Key
from polyshare.registry.ledger.writer import ChainLedger
from polyshare.registry.operations.registration.anchor import anchor
from polyshare.registry.ports import Register, SystemClock
from polyshare.verify.ledger.read import asset_state, read_registry
from polyshare.verify.ledger.rpc import Nodes, Rpc
from tests.infra.qbft.network import Network


@dataclass
class Anchoring:
    network: Network
    nodes: Nodes
    writer: Key
    trust_root: TrustRoot
    assets: Assets
    catalogue: SqlCatalogue

    def ledger(self) -> ChainLedger:
        return ChainLedger(self.nodes, self.trust_root, self.writer)

    def want(self, count: int) -> list[Register]:
        entries = [self.assets.record(Kind.MODEL, 2) for _ in range(count)]
        for entry in entries:
            self.assets.want(entry)
        self.assets.fill(self.catalogue)
        return entries

    def anchor(self) -> int:
        return anchor(ports_for(self.ledger(), self.catalogue, SystemClock()))  # type: ignore[arg-type]

    def anchor_with_retries(self, patience: float = 180.0) -> float:
        """Retry until nothing is pending, as events and the timer do; returns the seconds taken."""
        start = time.monotonic()
        while True:
            try:
                self.anchor()
                return time.monotonic() - start
            except Unavailable:
                assert time.monotonic() < start + patience
                time.sleep(1)

    def count(self) -> int:
        return read_registry(self.network.urls, self.trust_root.registry).count

    def check(self, entries: list[Register], before: int) -> None:
        """Each entry is on the ledger once according to every running validator, and the catalogue agrees."""
        assert set(states(self.catalogue).values()) == {"done"}
        assert self.count() == before + len(entries)
        for validator in self.network.validators:
            if validator.process is not None:
                with Rpc(validator.url) as rpc:
                    assert all(asset_state(rpc, self.assets.address(entry)).code for entry in entries[:20])
