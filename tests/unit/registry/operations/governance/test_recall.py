"""Revocation and erasure."""

from __future__ import annotations

from typing import Any

import pytest
import sqlalchemy as sa

from harness.worlds.scored_models import add_model, add_rows, evaluate
from harness.worlds.world import ALICE, Files, World, unavailable
from polyshare.errors import (
    Conflict,
    Erased,
    Invalid,
    Unavailable,
)
from polyshare.registry.catalogue.tables import assets, metadata, uploads
from polyshare.registry.operations.reading.status import status
from polyshare.registry.ports import Bucket, Signed
from polyshare.verify.ledger.record import revocation_digest


def test_revocation_is_anchored_and_blocks_use_unless_allowed(world: World) -> None:
    dataset = world.dataset()
    world.govern("revoke", dataset.id, {"reason": "mislabelled"})
    world.settle()
    row = world.row(assets, dataset.id)
    held = world.ledger.asset(bytes.fromhex(row.address[2:])).revocation
    assert held == revocation_digest("mislabelled", int(row.revoked))
    assert world.govern("revoke", dataset.id, {"reason": "mislabelled"}).id == dataset.id
    with pytest.raises(Conflict, match="already"):
        world.govern("revoke", dataset.id, {"reason": "another"})
    with pytest.raises(Conflict, match="revoked"):
        world.model(dataset.id)
    world.model(dataset.id, allow_revoked=True)


def test_erasure_deletes_files_not_used_by_other_assets(world: World) -> None:
    shared, own = b"in both", b"in one"
    first = world.dataset({"shared": shared, "own": own})
    second = world.dataset({"shared": shared})
    world.settle()
    with pytest.raises(Invalid, match="confirm"):
        world.govern("erase", first.id, {"confirm": "yes"})
    world.govern("erase", first.id, {"confirm": first.id})
    world.settle(sweeps=2)
    held = [world.store.get(Bucket.BLOBS, item.key) for item in world.store.list(Bucket.BLOBS)]
    assert held == [shared]
    url = world.post("fetch_asset", f"/{second.id}/urls", {"paths": ["shared"]}).urls[0]
    assert world.store.read(Signed(url.url, url.headers)) == (200, shared)
    with pytest.raises(Erased):
        world.get("fetch_asset", f"/{first.id}")
    row = world.row(assets, first.id)
    assert (row.salt, row.metadata, row.content_root) == (None, None, None)
    journal = b"".join(world.store.get(Bucket.JOURNAL, i.key) for i in world.store.list(Bucket.JOURNAL, first.id))
    assert b"salt" not in journal
    assert world.ledger.asset(bytes.fromhex(row.address[2:])).code


def test_database_forgets_file_names_and_reasons_of_erased_assets(world: World) -> None:
    dataset = world.dataset({"hush.csv": b"1"})
    model = world.model(dataset.id, parameters={"fail": "hush"}, source={"train.py": b"", "hush.py": b""})
    world.settle(sweeps=2)
    for asset in (model.id, dataset.id):
        world.govern("erase", asset, {"confirm": asset})
    world.settle(sweeps=1)
    for table in metadata.sorted_tables:
        assert "hush" not in repr(world.rows(sa.select(table))), table.name


def test_failed_upload_can_be_erased(world: World) -> None:
    body = {"files": Files({"hush.csv": b"1"}).listed(), "metadata": {"note": "hush"}}
    upload = world.post("register_dataset", "/", body).id
    world.govern("cancel", upload, {})
    world.govern("erase", upload, {"confirm": upload})
    world.settle(sweeps=2)
    assert status(world.ports, ALICE, upload).erased
    assert "hush" not in repr(world.rows(sa.select(assets))) + repr(world.rows(sa.select(uploads)))
    assert list(world.store.list(Bucket.JOURNAL)) == []


def test_late_writes_for_an_erased_asset_are_deleted(world: World) -> None:
    files = Files({"a": b"1"})
    late: list[tuple[Any, ...]] = []
    put = world.store.put

    def put_and_keep(*arguments: Any, **options: Any) -> bool:
        late.append(arguments)
        return put(*arguments, **options)

    world.store.put = put_and_keep
    registered = world.post("register_dataset", "/", {"files": files.listed(inline=True)})
    world.settle()
    world.govern("erase", registered.id, {"confirm": registered.id})
    put(*late[0])  # as if the process had been suspended
    world.settle(sweeps=2)
    assert list(world.store.list(Bucket.BLOBS)) != []
    world.clock.time += 3600
    world.settle(sweeps=1)
    assert list(world.store.list(Bucket.BLOBS)) == []
    assert world.row(assets, registered.id).erase_again is None


def test_interrupted_erasure_of_an_asset_without_files_is_finished(world: World) -> None:
    model = world.model(world.dataset().id, parameters={"fail": "on purpose"})
    world.settle(sweeps=2)
    assert world.row(assets, model.id).state == "failed"
    delete, world.store.delete = world.store.delete, unavailable
    with pytest.raises(Unavailable):
        world.govern("erase", model.id, {"confirm": model.id})
    world.store.delete = delete
    world.settle(sweeps=1)
    kept = b"".join(world.store.get(Bucket.JOURNAL, i.key) for i in world.store.list(Bucket.JOURNAL, model.id))
    assert b"salt" not in kept


def test_translation_fails_if_its_model_was_erased_and_the_result_lost(world: World) -> None:
    model = world.model(world.dataset().id, parameters={"framework": "sklearn"}, translate=False)
    world.settle(sweeps=2)
    translation = world.post("translate", "/", {"model": model.id})
    world.govern("erase", model.id, {"confirm": model.id})
    with world.catalogue.transaction() as connection:  # the result was not anchored yet and is lost
        connection.execute(assets.update().where(assets.c.id == model.id).values(result_anchored=None))
    world.settle(sweeps=2)
    row = world.row(assets, translation.id)
    assert row.state == "failed"
    assert row.erased is not None


def test_job_fails_if_its_dataset_was_erased(world: World) -> None:
    dataset = world.dataset()
    model = world.model(dataset.id)
    world.govern("erase", dataset.id, {"confirm": dataset.id})
    world.settle(sweeps=3)
    row = world.row(assets, model.id)
    assert row.state == "failed"
    assert "erased" in row.reason


@pytest.mark.parametrize("descendants", [False, True])
@pytest.mark.parametrize("working_writes", range(3))
def test_an_error_of_revoke_says_if_the_revocation_holds(world, monkeypatch, working_writes, descendants):
    model = add_model(world)
    evaluate(world, model, add_rows(world))
    writes = iter([world.store.put] * working_writes)
    monkeypatch.setattr(world.store, "put", lambda *args, **options: next(writes, unavailable)(*args, **options))
    body = {"reason": "wrong", "descendants": descendants}
    try:
        is_reported = bool(world.govern("revoke", model.id, body))
    except Unavailable as error:
        is_reported = "is revoked. Repeat the request" in error.message
    assert is_reported == status(world.ports, ALICE, model.id).revoked == (working_writes == 2)
    monkeypatch.undo()
    assert [found.revoked for found in world.govern("revoke", model.id, body).descendants] == [True, descendants]


@pytest.mark.parametrize("allow_revoked", [False, True])
@pytest.mark.parametrize("is_with_runner", [False, True])
def test_waiting_job_fails_after_a_recall(world: World, is_with_runner: bool, allow_revoked: bool) -> None:
    source = world.dataset()
    base = world.imported(trained_on=[source.id])
    model = world.model(world.dataset().id, inputs={"base": base.id}, allow_revoked=allow_revoked)
    if is_with_runner:
        world.deliver()
    world.govern("revoke", source.id, {"reason": "poisoned"})
    world.settle()
    found = status(world.ports, ALICE, model.id)
    assert found.state == ("trained" if allow_revoked else "failed")
    assert allow_revoked or "was made from a revoked source" in (found.reason or "")


@pytest.mark.parametrize("allow_revoked", [False, True])
def test_model_that_is_recalled_before_its_translation_gets_none(world: World, allow_revoked: bool) -> None:
    dataset = world.dataset()
    model = world.model(dataset.id, parameters={"framework": "scikit-learn"}, allow_revoked=allow_revoked)
    world.deliver()
    world.runner.run_next()
    world.govern("revoke", dataset.id, {"reason": "poisoned"})
    world.settle()
    found = status(world.ports, ALICE, model.id)
    assert (found.state, found.translation is not None) == ("trained", allow_revoked)


def test_translation_with_a_revoked_example_is_replaced(world: World) -> None:
    model, example = world.imported(metadata={"framework": "onnx"}), add_rows(world)
    first = world.post("translate", "/", {"model": model.id, "example": example.id})
    world.settle()
    world.govern("revoke", example.id, {"reason": "wrong answers"})
    second = world.post("translate", "/", {"model": model.id})
    world.settle()
    assert status(world.ports, ALICE, model.id).translation == second.id != first.id
