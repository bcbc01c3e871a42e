"""The work of an idle registry does not grow with its finished uploads."""

from dataclasses import replace

import pytest
import sqlalchemy as sa

from harness.worlds.world import ADMIN, World
from polyshare.registry.catalogue.tables import assets


@pytest.fixture
def world():
    """Its store keeps limits for inbox keys in `world.limits`, as the embedded one does."""
    world = World()

    def limit_inbox_keys(readable):
        world.limits = readable()
        return True

    world.ports = replace(world.ports, limit_inbox_keys=limit_inbox_keys)
    world.sweep()
    return world


def upload(world, numbers):
    world.clock.time += 1
    world.drop("acme/", {f"day-{number}.csv": b"%d" % number for number in numbers}, None)
    world.settle(sweeps=2)


def idle_work(world):
    """The steps of SQLite's virtual machine in the sweep that follows a listing of the inbox."""
    world.clock.time += 3600
    world.sweep()
    world.clock.time += world.ports.settings.sweep_seconds
    with world.catalogue.reading() as connection:
        database = connection.connection.driver_connection  # the only one, in memory
    steps = []
    database.set_progress_handler(lambda: steps.append(1), 1)
    world.sweep()
    database.set_progress_handler(None, 1)
    return len(steps)


def test_idle_work_does_not_grow_with_the_files_in_the_inbox(world):
    upload(world, range(20))
    with_fewer = idle_work(world)
    upload(world, range(20, 25))
    assert idle_work(world) <= with_fewer


def test_a_change_limits_the_keys_without_waiting_for_the_next_listing(world):
    upload(world, range(2))
    world.govern("visibility", "acme%2Fday-0", {"visibility": "private"}, ADMIN)
    world.drop("acme/many/", {str(number): b"" for number in range(1000)}, None)
    world.clock.time += 3600
    world.sweep()
    assert world.limits == {"acme": ["acme/day-1.csv"]}
    ((other,),) = world.rows(sa.select(assets.c.id).where(assets.c.name == "day-1"))
    world.govern("erase", other, {"confirm": other}, ADMIN)
    world.sweep()
    assert world.limits == {"acme": []}
