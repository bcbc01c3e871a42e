"""Datasets from the inbox follow the rules of names, and their erasure reaches the inbox."""

from __future__ import annotations

import json

import pytest
import sqlalchemy as sa

from harness.worlds.world import ADMIN, World
from polyshare.registry.catalogue.stages import ERASURE_COMPLETE
from polyshare.registry.catalogue.tables import assets, stages
from polyshare.registry.ports import Bucket


def drop(world: World, path: str, marker: bytes = b"{}") -> dict[str, str]:
    world.drop("acme/d/", {path: b"1"}, marker)
    world.settle(sweeps=2)
    return dict(json.loads(world.store.get(Bucket.INBOX, "acme/d/polyshare.status.json")))


def erase(world: World, asset: str) -> list[str]:
    """Returns the files that stay in the inbox."""
    world.govern("erase", asset, {"confirm": asset}, ADMIN)
    return [item.key.removeprefix("acme/d/") for item in world.store.list(Bucket.INBOX, "acme/")]


@pytest.mark.parametrize("marker", [b"{}", b'{"visibility": "organisation"}'])
def test_private_name_takes_no_drop(marker: bytes) -> None:
    world = World()
    world.dataset(name="d", visibility="private")
    assert drop(world, "a", marker)["state"] == "refused"


def test_drop_after_a_private_version_must_state_its_visibility(database: str) -> None:
    world = World(settings={"database": database})
    world.dataset(name="d")
    world.dataset(name="d", visibility="private")
    assert drop(world, "a")["state"] == "refused"
    assert world.row(assets, drop(world, "a", b'{"visibility": "public"}')["id"]).visibility == "public"
    assert world.row(assets, drop(world, "b")["id"]).visibility == "organisation"


def test_erasure_deletes_only_its_own_files_in_the_inbox(database: str) -> None:
    world = World(settings={"database": database})
    first, second = drop(world, "a")["id"], drop(world, "b")["id"]
    world.drop("acme/d/", {"next": b"1"}, None)
    assert "a" in erase(world, first)  # the second version has it too
    assert erase(world, second) == ["next"]


def test_erasure_is_complete_when_nothing_can_write_any_more(database: str) -> None:
    world = World(settings={"database": database})
    asset, complete = drop(world, "a")["id"], sa.select(stages).where(stages.c.stage == ERASURE_COMPLETE)
    erase(world, asset)
    world.settle(sweeps=19)
    assert not world.rows(complete)
    world.settle(sweeps=1)
    assert len(world.rows(complete)) == 1
    erase(world, asset)
    assert len(world.rows(complete)) == 1


def test_erased_files_that_are_uploaded_again_are_refused_and_kept(database: str) -> None:
    world = World(settings={"database": database})
    asset = drop(world, "a")["id"]
    erase(world, asset)
    assert "were erased" in drop(world, "a")["reason"]
    assert "a" in erase(world, asset)
    assert drop(world, "a", b'{"metadata": {}}')["version"] == 2
