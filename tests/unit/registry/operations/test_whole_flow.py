"""From a dataset to a trained model and its translation, on the ledger."""

from __future__ import annotations

import sqlalchemy as sa

from harness.worlds.world import World
from polyshare.core.domain.manifest import commitment
from polyshare.core.domain.metadata import Metadata
from polyshare.registry.catalogue.tables import assets, outbox, writes
from polyshare.verify.ledger.record import Record, result_digest


def test_dataset_model_and_translation_are_anchored_on_the_ledger(world: World) -> None:
    dataset = world.dataset(name="digits")
    model = world.model(dataset.id, name="reader", parameters={"framework": "sklearn"}, source={"train.py": b"print()"})
    assert not model.anchored
    world.settle(sweeps=2)
    row = world.row(assets, model.id)
    translation = world.rows(sa.select(assets).where(assets.c.kind == 4))[0]
    assert (row.state, translation.state) == ("trained", "translated")
    for asset in (row, translation, world.row(assets, dataset.id)):
        state = world.ledger.asset(bytes.fromhex(asset.address[2:]))
        assert Record.decode(asset.kind, asset.record).commitment == commitment(asset.salt, asset.content_root)
        assert state.code
        assert asset.anchored is not None
    for asset in (row, translation):
        root = Metadata.from_json(asset.result_metadata).root
        expected = result_digest(
            asset.outcome, commitment(asset.result_salt, asset.result_root), root, asset.provenance
        )
        assert world.ledger.asset(bytes.fromhex(asset.address[2:])).result == expected
    assert not world.rows(sa.select(outbox))
    assert {w.state for w in world.rows(sa.select(writes))} == {"done"}
    stages = world.stages_of(model.id)
    assert [s for s in stages if s in ("uploading", "registered", "trained")] == ["uploading", "registered", "trained"]


def test_training_is_reproducible(world: World) -> None:
    dataset = world.dataset()
    first, second = (world.model(dataset.id, translate=False).id for _ in range(2))
    world.settle(sweeps=1)
    assert world.row(assets, first).result_root == world.row(assets, second).result_root
    assert world.row(assets, first).result_salt != world.row(assets, second).result_salt


def test_failed_training_is_recorded_on_the_ledger(world: World) -> None:
    model = world.model(world.dataset().id, parameters={"fail": "it did not converge"})
    world.settle(sweeps=1)
    row = world.row(assets, model.id)
    assert row.state == "failed"
    assert "it did not converge" in row.reason
    assert any(world.ledger.asset(bytes.fromhex(row.address[2:])).result)
