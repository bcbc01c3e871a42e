"""A restore gives the inbox's objects new times. An erasure still deletes exactly the erased version's files."""

import pytest
import sqlalchemy as sa

from harness.worlds.growing_folder import FOLDER, LICENSED, MARKERS, STATUS, erase, inbox, night
from harness.worlds.world import ADMIN, World, rebuilt_on
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.operations.inbox.restored import mark_as_ingested
from polyshare.registry.operations.recovery.rebuild import rebuild
from polyshare.registry.ports import Bucket
from polyshare.stack.backup.folder import Backup, Index
from polyshare.stack.backup.objects import Copier
from polyshare.stack.backup.restore_inbox import restore_inbox


def restore(world, folder):
    """Restore the inbox and the catalogue as `polyshare restore` does. A backup has no fingerprints."""
    copies = Copier(world.store, folder, {}).copy_bucket(Bucket.INBOX)
    backup = Backup(folder, Index("", 0.0, "", [], {Bucket.INBOX: copies}))
    world.clock.time += 1000
    world.store.delete(Bucket.INBOX, [item.key for item in world.store.list(Bucket.INBOX)])
    world.store.delete(Bucket.BLOBS, [item.key for item in world.store.list(Bucket.BLOBS) if "/finger" in item.key])

    def pause(seconds):
        world.clock.time += seconds

    drops = restore_inbox(world.store, backup, pause)
    database = folder / "catalogue.sqlite"
    world.catalogue = SqlCatalogue(f"sqlite:///{database}")
    world.ports = rebuilt_on(world.ports, world.catalogue)
    rebuild(world.ports)
    mark_as_ingested(database, drops)
    world.clock.time += 1
    world.settle(sweeps=2)


@pytest.mark.parametrize("marker", MARKERS)
@pytest.mark.parametrize("order", ["restore first", "erase first"])
def test_an_erasure_and_a_restore_keep_exactly_the_files_of_the_remaining_version(tmp_path, marker, order):
    world = World()
    world.sweep()
    first = night(world, {"dataset.json": LICENSED, "a.csv": b"1", "b.csv": b"2"}, marker)
    second = night(world, {"b.csv": b"X", "mistake.csv": b"3"}, marker)
    if order == "restore first":
        restore(world, tmp_path)
    before, announced = inbox(world), world.get("govern", f"/{second['id']}/impact", ADMIN).inbox
    erase(world, second)
    assert {key.removeprefix(FOLDER) for key in announced.keys} - {STATUS} == before - inbox(world)
    if order == "erase first":
        restore(world, tmp_path)
    world.settle(sweeps=25)
    assert inbox(world) == {"dataset.json", "a.csv"}
    assert len(world.rows(sa.select(assets))) == 2
    erase(world, first)
    assert inbox(world) == set()
