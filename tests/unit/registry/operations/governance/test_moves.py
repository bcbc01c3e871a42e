"""The moves of an alias form one chain on the ledger, whatever happens to the catalogue."""

from __future__ import annotations

from dataclasses import replace

import pytest
import sqlalchemy as sa

from harness.worlds.world import World, rebuilt_on
from polyshare.core.disk.progress import Silent
from polyshare.registry.catalogue.assets import get_asset
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.catalogue.tables import aliases, writes
from polyshare.registry.operations import journal
from polyshare.registry.operations.journal.changes import AliasMoved
from polyshare.registry.operations.recovery.check import CheckTally, check_registry
from polyshare.registry.operations.recovery.rebuild import rebuild
from polyshare.verify import LocalFiles, verify_document
from polyshare.verify.ledger.moves import move_record


@pytest.fixture
def world(tmp_path):
    world = World(settings={"database": f"sqlite:///{tmp_path}/catalogue"})  # a file, because `check` has threads
    world.versions = [world.dataset({"a": bytes([number])}, name="late").id for number in range(3)]
    world.settle()
    return world


def move(world, version, alias="production"):
    world.govern("alias", f"acme/late@{version}", {"alias": alias})


def move_as_earlier_release(world, version, alias="production", removed=False):
    world.clock.time += 1
    change = AliasMoved(alias=alias, removed=removed, by="alice", by_rule=False, at=world.clock.time)
    with world.catalogue.transaction() as connection:
        journal.record(connection, world.ports, get_asset(connection, world.versions[version - 1]), change)


def rebuilt(world):
    world.lose_database()
    world.catalogue = SqlCatalogue(f"{world.ports.settings.database}-rebuilt")
    world.ports = rebuilt_on(world.ports, world.catalogue)
    counts = rebuild(world.ports)
    world.settle(sweeps=1)
    return counts


def resolved(world):
    return world.get("fetch_asset", "/acme%2Flate@production")


def claim(world, document):
    root = replace(world.ledger.trust_root(), finality=world.ledger.finality())
    document.proof = world.get("prove", f"/proof/{document.address}")
    return verify_document(LocalFiles(document, ()), root).claims[-1]


def proven(world):
    """The version and the number of the alias's move. The registry must have no damage."""
    document = resolved(world)
    assert (claim(world, document).name, claim(world, document).outcome) == ("alias", "proven")
    assert check_registry(world.ports, CheckTally(), Silent()) == []
    assert len(world.get("prove", "/records").records) == world.ledger.count
    return document.version, document.alias.move.number


def test_moves_are_no_assets_and_show_nothing(world):
    def shown():
        family = world.get("catalogue", f"/{world.versions[1]}/lineage")
        return world.get("catalogue", "/"), world.get("catalogue", "/usage"), family.assets, family.children

    before, stages = shown(), world.stages_of(world.versions[1])
    move(world, 2)
    world.settle()
    assert proven(world) == (2, 1)
    assert (shown(), world.stages_of(world.versions[1])) == (before, stages)
    assert bytes.fromhex(resolved(world).address[2:]) not in move_record(resolved(world).alias.move).encode()


@pytest.mark.parametrize("anchored", [True, False])
def test_chain_survives_a_rebuild_and_an_erasure(world, anchored):
    for version in (1, 3, 1, 2):
        move(world, version)
    world.govern("erase", world.versions[0], {"confirm": world.versions[0]})
    if anchored:
        world.settle()
    assert rebuilt(world).requeued == (0 if anchored else 4)
    assert proven(world) == (2, 4)
    move(world, 3)
    world.settle()
    assert proven(world) == (3, 5)


def test_move_whose_commit_failed_forks_no_chain(world):
    move(world, 1)
    move(world, 2)
    with world.catalogue.transaction() as connection:  # only the journal has the second move
        lost = connection.scalar(sa.select(aliases.c.id).where(aliases.c.asset == world.versions[1]))
        connection.execute(aliases.delete().where(aliases.c.id == lost))
        connection.execute(writes.delete().where(writes.c.asset == lost))
    move(world, 3)
    rebuilt(world)
    assert proven(world) == (3, 2)


def test_sweep_records_the_aliases_of_an_earlier_release(world):
    for version in (1, 2):
        move_as_earlier_release(world, version)
    move_as_earlier_release(world, 1, "gone")
    move_as_earlier_release(world, 1, "gone", removed=True)
    assert resolved(world).alias is None
    world.settle(sweeps=2)
    first = resolved(world)
    assert (proven(world), world.ledger.count) == ((2, 1), 4)
    rebuilt(world)
    assert resolved(world).alias == first.alias
    move_as_earlier_release(world, 2, removed=True)  # while a cluster runs both releases
    world.settle(sweeps=1)
    assert claim(world, first).outcome == "refuted"


def test_move_that_the_ledger_rejects_can_be_repeated(world):
    move(world, 1)
    move(world, 2)
    world.ledger.poisoned.add(move_record(resolved(world).alias.move).id)
    world.settle()
    assert not resolved(world).alias.anchored
    move(world, 2)
    world.settle()
    assert proven(world) == (2, 2)
