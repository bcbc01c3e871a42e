"""Who can read, govern and register."""

from __future__ import annotations

import pytest

from harness.worlds.world import ADMIN, ANONYMOUS, BOB, CAROL, READER, World
from polyshare.errors import (
    Forbidden,
    Invalid,
    NotFound,
    PolyshareError,
    Unauthenticated,
)

READERS = {
    "private": {"alice"},
    "organisation": {"alice", "bob", "rita", "ada"},
    "public": {"alice", "bob", "rita", "ada", "carol", "dave", ""},
}


@pytest.mark.parametrize("visibility", READERS)
def test_visibility_and_grants_control_read_access(world: World, visibility: str) -> None:
    dataset = world.dataset(visibility=visibility)
    assert world.readers(dataset.id) == READERS[visibility]
    world.govern("share", dataset.id, {"organisation": "other"})
    assert world.readers(dataset.id) == READERS[visibility] | {"carol"}
    world.govern("unshare", dataset.id, {"organisation": "other"})
    assert world.readers(dataset.id) == READERS[visibility]


def test_grant_expires(world: World) -> None:
    dataset = world.dataset(visibility="private")
    world.govern("share", dataset.id, {"organisation": "other", "expires": world.clock.now() + 60})
    assert "carol" in world.readers(dataset.id)
    world.clock.time += 61
    assert "carol" not in world.readers(dataset.id)
    with pytest.raises(Invalid, match="future"):
        world.govern("share", dataset.id, {"organisation": "other", "expires": world.clock.now() - 1})


@pytest.mark.parametrize(
    ("caller", "error"), [(BOB, Forbidden), (READER, Forbidden), (CAROL, NotFound), (ANONYMOUS, Unauthenticated)]
)
def test_only_the_registrant_and_admins_can_govern(world: World, caller: object, error: type[PolyshareError]) -> None:
    dataset = world.dataset()
    for what, body in (
        ("share", {"organisation": "other"}),
        ("visibility", {"visibility": "public"}),
        ("revoke", {"reason": "no"}),
        ("erase", {"confirm": dataset.id}),
    ):
        with pytest.raises(error):
            world.govern(what, dataset.id, body, caller)  # type: ignore[arg-type]
    world.govern("visibility", dataset.id, {"visibility": "public"}, ADMIN)


def test_unreadable_and_missing_assets_raise_the_same_error(world: World) -> None:
    foreign, none = world.dataset(visibility="private").id, "018bcfe5-0000-7000-8000-000000000000"
    for name, path in (("fetch_asset", "/{}"), ("catalogue", "/{}/lineage"), ("prove", "/{}")):
        answers = []
        for asset in (foreign, none):
            with pytest.raises(NotFound) as caught:
                world.get(name, path.format(asset), CAROL)
            answers.append(caught.value.message.replace(asset, "X"))
        assert answers[0] == answers[1]


def test_readers_cannot_register(world: World) -> None:
    with pytest.raises((Forbidden, Invalid)):
        world.dataset(caller=READER)
