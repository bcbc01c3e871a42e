"""A client that lost the response can repeat its registration, even if the database was rebuilt in between."""

from __future__ import annotations

from harness.worlds.world import ALICE, Files, World
from polyshare.core import api
from polyshare.registry.operations.reading.status import status
from polyshare.registry.operations.recovery.rebuild import rebuild


def test_repeated_request_after_a_rebuild_returns_the_same_asset() -> None:
    world = World()
    first = world.dataset(name="digits", key="mine")
    world.lose_database()
    assert rebuild(world.ports).assets == 1
    again = world.dataset(name="digits", key="mine")
    assert (again.id, again.version) == (first.id, 1)
    assert world.dataset(name="digits", key="another").version == 2


def test_upload_lost_with_the_database_restarts_with_the_same_key() -> None:
    world = World()
    files = Files({"a": b"1"})
    lost = world.post("register_dataset", "/", {"files": files.listed(), "name": "digits"}, key="mine")
    assert isinstance(lost, api.Uploading)
    world.lose_database()
    rebuild(world.ports)
    assert world.dataset({"a": b"1"}, name="digits", key="mine").version == 1


def test_key_used_again_after_a_month_does_not_prevent_a_rebuild() -> None:
    world = World()
    first = world.dataset({"a": b"1"}, name="nightly", key="nightly")
    world.clock.time += 31 * 86_400
    world.sweep()
    second = world.dataset({"a": b"2"}, name="nightly", key="nightly")
    assert second.id != first.id
    world.lose_database()
    assert rebuild(world.ports).assets == 2
    assert world.dataset({"a": b"2"}, name="nightly", key="nightly").id == second.id


def test_nobody_waits_for_a_rebuilt_erased_model() -> None:
    world = World()
    model = world.model(world.dataset().id, translate=False).id
    world.settle(sweeps=1)
    world.govern("erase", model, {"confirm": model})
    world.lose_database()
    rebuild(world.ports)
    assert status(world.ports, ALICE, model).finished
