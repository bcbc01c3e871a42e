"""Nothing waits for a record that the ledger rejected."""

from __future__ import annotations

import uuid

import sqlalchemy as sa

from harness.worlds.world import World
from polyshare.registry.catalogue.tables import assets, writes


def test_training_on_a_rejected_dataset_fails(database: str) -> None:
    world = World(settings={"database": database})
    dataset = world.dataset()
    world.ledger.poisoned = {uuid.UUID(dataset.id).bytes}
    model = world.model(dataset.id)
    world.settle(sweeps=2)
    assert world.row(assets, model.id).state == "failed"
    assert {row.state for row in world.rows(sa.select(writes))} == {"rejected"}
