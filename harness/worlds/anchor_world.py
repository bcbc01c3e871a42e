"""Shared by the anchoring tests: a family of related assets, and ports that crash their process at a chosen call."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import sqlalchemy as sa

from harness.worlds.ledger_world import Assets, stages_and_events, states
from polyshare.core.domain.assets import Kind
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.catalogue.tables import assets as asset_rows
from polyshare.registry.catalogue.tables import stages, transactions, writes
from polyshare.registry.ports import Ledger
from polyshare.verify.ledger.record import result_digest


class Family:
    """Two versions of a dataset, a model of the second and its translation; their results; and one revocation."""

    size = 7

    def __init__(self, ledger: Ledger, seed: object = None) -> None:
        self.assets = Assets(ledger.trust_root(), seed)
        self.first, self.second = (self.assets.record(parents=0) for _ in range(2))
        self.model = self.assets.record(Kind.MODEL, 1)
        self.translation = self.assets.record(Kind.TRANSLATION, 1)
        self.result = self.assets.result(self.model)
        self.bad = self.assets.result(self.first)  # invalid: datasets have no results
        self.revocation = self.assets.revocation(self.first)

    def fill(self, catalogue: SqlCatalogue) -> None:
        # Reverse order on purpose: anchoring must sort by dependency.
        self.assets.want(self.result, [self.model])
        self.assets.want(self.translation, [self.model])
        self.assets.want(self.revocation)
        self.assets.want(self.model, [self.second])
        self.assets.want(self.second, [self.first])
        self.assets.want(self.bad, [self.first])
        self.assets.want(self.first)
        rows = self.assets.rows
        self.assets.rows = sorted(rows, key=lambda row: row["action"] != "register")  # their assets must exist first
        self.assets.fill(catalogue)

    def check(self, ledger: Ledger, catalogue: SqlCatalogue) -> None:
        """Everything is on the ledger, and the catalogue records it exactly once."""
        states_ = states(catalogue)
        assert len(states_) == self.size
        rejected = [key for key, state in states_.items() if state != "done"]
        assert [(bytes.fromhex(a.replace("-", "")), action) for a, action in rejected] == [(self.first.id, "result")]
        assert states_[rejected[0]] == "rejected"
        for entry in (self.first, self.second, self.model, self.translation):
            assert ledger.asset(self.assets.address(entry)).code
        r = self.result
        digest = result_digest(r.outcome, r.commitment, r.metadata_root, r.provenance)
        assert ledger.asset(self.assets.address(self.model)).result == digest
        assert ledger.asset(self.assets.address(self.first)).revocation == self.revocation.digest
        stages_, events = stages_and_events(catalogue)
        assert len(stages_) == len(set(stages_)) == self.size
        assert len(events) == len(set(events)) == self.size - 1
        assert {stage for _, stage in stages_} == {
            "anchored",
            "result anchored",
            "revoked on ledger",
            "rejected by the ledger",
        }
        with catalogue.reading() as connection:
            rows = connection.execute(sa.select(asset_rows)).all()
            used = sa.select(transactions.c.sender, transactions.c.nonce).where(transactions.c.state == "mined")
            mined = [tuple(row) for row in connection.execute(used)]
            reasons = list(connection.scalars(sa.select(writes.c.reason).where(writes.c.state == "rejected")))
            details = list(connection.scalars(sa.select(stages.c.detail).where(stages.c.detail.is_not(None))))
        assert all(row.anchored is not None for row in rows)
        assert len(mined) == len(set(mined))
        assert reasons == details == ["an asset of this kind has no result"]


class ProcessKilled(BaseException):
    """The process has crashed. Later calls have no effect."""


class CrashCountdown:
    """Counts down with every call of a port, before and after its effect."""

    def __init__(self, length: int) -> None:
        self.left = length

    def burn(self) -> None:
        self.left -= 1
        if self.left <= 0:
            raise ProcessKilled


class CrashingLedger:
    def __init__(self, ledger: Ledger, fuse: CrashCountdown) -> None:
        self._ledger, self._fuse = ledger, fuse

    def __getattr__(self, name: str) -> Callable[..., Any]:
        method = getattr(self._ledger, name)

        def call(*args: Any, **kwargs: Any) -> Any:
            self._fuse.burn()
            result = method(*args, **kwargs)
            self._fuse.burn()
            return result

        return call


class CrashingCatalogue:
    def __init__(self, catalogue: SqlCatalogue, fuse: CrashCountdown) -> None:
        self._catalogue, self._fuse = catalogue, fuse

    @contextmanager
    def transaction(self, *, flushed: bool = True) -> Iterator[sa.Connection]:
        self._fuse.burn()
        with self._catalogue.transaction(flushed=flushed) as connection:
            yield connection
            self._fuse.burn()
        self._fuse.burn()

    @contextmanager
    def reading(self) -> Iterator[sa.Connection]:
        self._fuse.burn()
        with self._catalogue.reading() as connection:
            yield connection
