"""Rotation of the writer's key: transactions signed with the old key are neither lost nor awaited forever."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import sqlalchemy as sa

from harness.worlds.anchor_world import CrashCountdown, CrashingLedger, Family, ProcessKilled
from harness.worlds.ledger_world import CHAINS, Assets, Deployed, SettableClock, chain, ports_for, qbft, states
from polyshare.errors import Misconfigured
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.catalogue.tables import transactions
from polyshare.registry.ledger.deploy import deploy_contracts, send_deployment
from polyshare.registry.ledger.keys import make_key
from polyshare.registry.ledger.rights import allowing
from polyshare.registry.ledger.writer import ChainLedger
from polyshare.registry.operations.registration.anchor import anchor


@pytest.fixture(params=CHAINS, scope="module")
def deployed(
    slow: None, request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Deployed]:
    started = chain if request.param == "chain" else qbft
    with started(tmp_path_factory.mktemp("ledger")) as running:
        yield running


@pytest.fixture
def catalogue() -> Iterator[SqlCatalogue]:
    made = SqlCatalogue("sqlite://")
    yield made
    made.close()


def test_writer_key_rotation_keeps_pending_transactions(
    deployed: Deployed, catalogue: SqlCatalogue, tmp_path: Path
) -> None:
    old, new = make_key(tmp_path / "old.key"), make_key(tmp_path / "new.key")
    deploy_contracts(deployed.rpc, deployed.owner, [old.address, new.address], known=deployed.trust_root)
    before, after = (ChainLedger(deployed.rpc, deployed.trust_root, key) for key in (old, new))
    first = Family(before)
    first.fill(catalogue)
    fuse = CrashCountdown(9)  # crashes with transactions stored but not sent
    with pytest.raises(ProcessKilled):
        anchor(ports_for(CrashingLedger(before, fuse), catalogue, SettableClock()))  # type: ignore[arg-type]
    with catalogue.reading() as connection:
        assert connection.scalars(sa.select(transactions.c.sender)).all() == [old.address]
    clock = SettableClock()
    clock.time += 60
    assert anchor(ports_for(after, catalogue, clock)) == first.size
    first.check(after, catalogue)
    assert after.next_nonce() > 0


@pytest.mark.parametrize("alone", [True, False])
def test_new_writer_key_repeats_transactions_of_a_forbidden_key(
    deployed: Deployed, catalogue: SqlCatalogue, tmp_path: Path, alone: bool
) -> None:
    old, new = make_key(tmp_path / "old.key"), make_key(tmp_path / "new.key")
    deploy_contracts(deployed.rpc, deployed.owner, [old.address, new.address], known=deployed.trust_root)
    before, after = (ChainLedger(deployed.rpc, deployed.trust_root, key) for key in (old, new))
    assets = Assets(deployed.trust_root)
    entries = [assets.record() for _ in range(1 if alone else 4)]
    for entry in entries:
        assets.want(entry)
    assets.fill(catalogue)

    class Forbidden:
        """Forbids the old key between signing and sending."""

        def __getattr__(self, name: str) -> Any:
            return getattr(before, name)

        def send(self, raw: bytes) -> None:
            for step in allowing(deployed.rpc, root.registry, deployed.owner.address, [old.address], False):
                send_deployment(deployed.rpc, deployed.owner, root.chain_id, step)
            before.send(raw)

    root = deployed.trust_root
    with pytest.raises(Misconfigured, match="does not let"):
        anchor(ports_for(Forbidden(), catalogue, SettableClock()))  # type: ignore[arg-type]
    assert set(states(catalogue).values()) == {"pending"}
    assert anchor(ports_for(after, catalogue, SettableClock())) == len(entries)
    assert set(states(catalogue).values()) == {"done"}
    assert all(after.asset(assets.address(entry)).code for entry in entries)
