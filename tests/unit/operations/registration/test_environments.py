"""An environment of an earlier release can be used by its digest in organisations that have used it."""

from __future__ import annotations

import pytest

from polyshare.catalogue.tables import assets
from polyshare.domain.assets import Kind
from polyshare.errors import NotFound
from polyshare.operations.registration.environments import pin
from polyshare.operations.registration.reserve import reserve
from polyshare.sandbox.environment import resolve
from tests.support.world import ALICE, CAROL, World

EARLIER = "uv:sklearn@sha256:" + "0" * 64


def test_organisation_can_pin_an_environment_that_it_used_before() -> None:
    world = World(seed="environments")
    model = world.model(world.dataset().id)
    with pytest.raises(NotFound, match="it has uv:sklearn"):
        pin(world.ports, ALICE, EARLIER)
    with world.ports.catalogue.transaction() as connection:  # as if written by an earlier release
        connection.execute(
            assets.update().where(assets.c.id == model.id).values(request={"environment": EARLIER, "inputs": {}})
        )
    assert pin(world.ports, ALICE, EARLIER) == EARLIER
    assert pin(world.ports, ALICE, "uv:sklearn") == resolve("uv:sklearn")
    with pytest.raises(NotFound):
        pin(world.ports, CAROL, EARLIER)


def test_reserved_model_can_pin_the_environment_of_its_reservation() -> None:
    world = World(seed="reserved environments")
    details = {"dataset": world.dataset().id, "image": EARLIER}  # as if reserved before an upgrade
    reserve(world.ports, ALICE, Kind.MODEL, "acme", details, {})
    assert pin(world.ports, ALICE, EARLIER) == EARLIER
    with pytest.raises(NotFound):
        pin(world.ports, CAROL, EARLIER)
