"""Which translation a request gets, and when a new one starts."""

from __future__ import annotations

import pytest
import sqlalchemy as sa

from harness.worlds.world import ALICE, BOB, CAROL, World
from polyshare.errors import (
    Forbidden,
    Invalid,
)
from polyshare.registry.catalogue.tables import assets, parents
from polyshare.registry.operations.jobs.cancel import cancel
from polyshare.registry.operations.reading.status import status


def test_translation_is_listed_with_its_model(world: World) -> None:
    world.model(world.dataset().id, name="reader", parameters={"framework": "sklearn"})
    world.settle(sweeps=2)
    (listed,) = world.get("catalogue", "/?kind=translation").assets
    assert listed.translation_of == f"{listed.organisation}/reader@1"


def test_model_of_an_unsupported_framework_is_not_translated(world: World) -> None:
    model = world.model(world.dataset().id)
    world.settle(sweeps=1)
    assert "not translated" in world.stages_of(model.id)
    assert world.row(assets, model.id).state == "trained"


def test_translation_is_compared_on_the_example_of_its_request(world: World) -> None:
    model, example = world.imported(metadata={"framework": "sklearn"}), world.dataset()
    world.settle()
    alone = world.post("translate", "/", {"model": model.id})
    request = {"model": model.id, "example": example.id}
    translation = world.post("translate", "/", request)
    assert world.post("translate", "/", request).id == translation.id
    roles = world.rows(sa.select(parents).where(parents.c.asset == translation.id).order_by(parents.c.position))
    assert [(one.parent, one.role) for one in roles] == [(model.id, "model"), (example.id, "dataset")]
    assert alone.id != translation.id
    with pytest.raises(Invalid, match="is a model, not a dataset"):
        world.post("translate", "/", {"model": model.id, "example": model.id})


def test_model_s_translation_is_the_newest_that_is_finished(world: World) -> None:
    model = world.imported(metadata={"framework": "sklearn"})
    world.settle()
    first = world.post("translate", "/", {"model": model.id})
    world.settle()
    narrow = world.post("translate", "/", {"model": model.id, "dtype": "float32"})
    assert world.row(assets, narrow.id).request["dtype"] == "float32"
    assert status(world.ports, ALICE, model.id).translation == first.id
    world.settle()
    assert status(world.ports, ALICE, model.id).translation == narrow.id
    world.govern("revoke", narrow.id, {"reason": "wrong"})
    assert status(world.ports, ALICE, model.id).translation == first.id


def test_repeated_translation_request_returns_the_same_asset(world: World) -> None:
    model = world.imported(metadata={"framework": "sklearn"}, visibility="organisation")
    world.settle()
    first = world.post("translate", "/", {"model": model.id}, ALICE)
    assert world.post("translate", "/", {"model": model.id}, BOB).id == first.id


def test_going_back_to_an_earlier_description_moves_the_name_back(world: World) -> None:
    model = world.imported(metadata={"framework": "sklearn"})
    world.settle()
    ids = []
    for target in "abaa":
        ids.append(world.post("translate", "/", {"model": model.id, "signature": {"target": target}}).id)
        world.settle(sweeps=1)
        assert status(world.ports, ALICE, model.id).translation == ids[-1]
    assert ids[2] == ids[3]


def test_translation_that_the_caller_cannot_read_is_not_returned(world: World) -> None:
    model = world.imported(metadata={"framework": "sklearn"}, visibility="private")
    first = world.post("translate", "/", {"model": model.id}, ALICE)
    world.govern("visibility", model.id, {"visibility": "public"})
    world.govern("visibility", first.id, {"visibility": "private"})
    with pytest.raises(Forbidden, match="role publisher in acme"):
        world.post("translate", "/", {"model": model.id}, CAROL)
    second = world.post("translate", "/", {"model": model.id}, BOB)
    assert second.id != first.id
    assert status(world.ports, BOB, second.id).state == "queued"


def test_automatic_translation_is_reused_and_repeated_after_a_failure(world: World) -> None:
    model = world.model(world.dataset().id, parameters={"framework": "sklearn"})
    while not (found := world.rows(sa.select(assets.c.id).where(assets.c.kind == 4))):
        assert world.deliver() or world.runner.run_next()
    assert world.post("translate", "/", {"model": model.id}).id == found[0].id
    world.post("govern", f"/{found[0].id}/cancel", {})
    assert world.post("translate", "/", {"model": model.id}).id != found[0].id


def test_erased_translation_is_repeated(world: World) -> None:
    model = world.imported(metadata={"framework": "sklearn"})
    world.settle()
    first = world.post("translate", "/", {"model": model.id})
    world.settle()
    world.govern("erase", first.id, {"confirm": first.id})
    again = world.post("translate", "/", {"model": model.id})
    assert again.id != first.id
    assert world.post("translate", "/", {"model": model.id}).id == again.id


def test_failed_translation_is_repeated_with_the_gate_of_a_new_release(world: World) -> None:
    model = world.imported(metadata={"framework": "sklearn"})
    world.settle()
    first = world.post("translate", "/", {"model": model.id})
    cancel(world.ports, ALICE, first.id)
    older = {**world.row(assets, first.id).request, "gate": f"uv:gate@sha256:{'0' * 64}"}
    with world.catalogue.transaction() as connection:
        connection.execute(assets.update().where(assets.c.id == first.id).values(request=older))
    assert world.post("translate", "/", {"model": model.id}).id != first.id


def test_unsupported_opset_is_refused(world: World) -> None:
    model = world.imported(metadata={"framework": "sklearn"})
    world.settle()
    with pytest.raises(Invalid, match="use 22 or less"):
        world.post("translate", "/", {"model": model.id, "opset": 26})
    translations = [world.post("translate", "/", {"model": model.id, "opset": opset}).id for opset in (None, 22, 15)]
    assert translations[0] == translations[1] != translations[2]
