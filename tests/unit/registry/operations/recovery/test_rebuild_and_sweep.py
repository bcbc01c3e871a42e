"""Recovery from a lost database, a lost event, and a fault in one asset."""

from __future__ import annotations

from dataclasses import replace

import msgspec
import pytest

from harness.worlds.world import World
from polyshare.errors import (
    Conflict,
)
from polyshare.registry.catalogue.tables import assets, outbox
from polyshare.registry.operations.recovery.rebuild import rebuild


def test_rebuild_restores_assets_and_permissions(world: World) -> None:

    dataset = world.dataset(name="digits", visibility="private")
    model = world.model(dataset.id, parameters={"framework": "sklearn"})
    world.settle(sweeps=2)
    world.govern("share", dataset.id, {"organisation": "other"})
    world.govern("visibility", dataset.id, {"visibility": "organisation"})
    world.govern("visibility", dataset.id, {"visibility": "private"})
    world.govern("revoke", model.id, {"reason": "withdrawn"})
    world.settle(sweeps=1)
    before = [msgspec.to_builtins(world.get("fetch_asset", f"/{a}")) for a in (dataset.id, model.id)]
    who, count = world.readers(dataset.id), world.ledger.count
    world.lose_database()
    rebuild(world.ports)
    with pytest.raises(Conflict, match="not empty"):
        rebuild(world.ports)
    assert [msgspec.to_builtins(world.get("fetch_asset", f"/{a}")) for a in (dataset.id, model.id)] == before
    assert world.readers(dataset.id) == who
    world.settle(sweeps=3)
    assert world.ledger.count == count


def test_a_bug_that_one_asset_meets_does_not_stop_the_sweep(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    answer = world.declared({"a": b"1"})
    world.clock.time += world.ports.settings.upload_seconds + 1
    monkeypatch.setattr("polyshare.registry.operations.recovery.sweep.outbox.deliver", lambda ports: {}["a bug"])
    with pytest.raises(ExceptionGroup, match="some duties failed"):
        world.sweep()
    assert world.row(assets, answer.id).state == "failed", "it has expired"


def test_sweep_recovers_lost_events(world: World) -> None:
    model = world.model(world.dataset().id, translate=False)
    with world.catalogue.transaction() as connection:
        connection.execute(outbox.delete())
    world.settle(sweeps=4)
    assert world.row(assets, model.id).result_anchored is not None


def test_a_tick_during_a_sweep_neither_waits_nor_starts_another(world: World) -> None:
    sweeps = []

    def tick_once_more(*_: object) -> None:
        sweeps.append(world.clock.time)
        if len(sweeps) == 1:
            world.sweep()

    world.ports = replace(world.ports, keep_inbox_keys=tick_once_more)
    world.sweep()
    assert len(sweeps) == 1
    world.sweep()
    assert len(sweeps) == 2
