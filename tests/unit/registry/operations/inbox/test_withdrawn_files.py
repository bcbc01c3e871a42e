"""The files of a revoked or erased version in a folder that grows: none comes back, and no other file is lost."""

import json
from hashlib import sha256

import pytest
import sqlalchemy as sa

from harness.worlds.world import ADMIN, World, rebuilt, rebuilt_on
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.operations.inbox.restored import mark_as_ingested
from polyshare.registry.operations.recovery.rebuild import rebuild
from polyshare.registry.ports import Bucket
from polyshare.stack.backup.folder import Backup, Index
from polyshare.stack.backup.objects import Copier
from polyshare.stack.backup.restore_inbox import restore_inbox

FOLDER = "acme/meters/"
STATUS = "polyshare.status.json"
LICENSED = b'{"metadata": {"licence": "MIT"}}'
MARKERS = [{"_SUCCESS": b""}, {"dataset.json": LICENSED}]


@pytest.fixture
def world():
    world = World()
    world.sweep()
    return world


def night(world, contents, marker=MARKERS[0]):
    for step in (contents, marker):
        world.clock.time += 2
        world.drop(FOLDER, step, None)
    world.settle(sweeps=2)
    return json.loads(world.store.get(Bucket.INBOX, FOLDER + STATUS))


def inbox(world):
    return {item.key.removeprefix(FOLDER) for item in world.store.list(Bucket.INBOX, FOLDER)} - {STATUS}


def revoke(world, version):
    world.govern("revoke", version["id"], {"reason": "poisoned"}, ADMIN)


def erase(world, version):
    world.govern("erase", version["id"], {"confirm": version["id"]}, ADMIN)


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


def upload_in_parts(world, path, data):
    """Upload a file so that it gets another ETag."""
    world.clock.time += 2
    upload = world.store.start_multipart(Bucket.INBOX, FOLDER + path)
    world.store.put_part(Bucket.INBOX, FOLDER + path, upload, 1, data)
    world.store.complete_multipart(Bucket.INBOX, FOLDER + path, upload, [sha256(data).digest()])


@pytest.mark.parametrize("marker", MARKERS)
def test_a_revoked_version_does_not_come_back_with_further_files(world, marker):
    night(world, {"a.csv": b"1"}, marker)
    revoke(world, night(world, {"bad.csv": b"2"}, marker))
    rebuilt(world)
    assert "all files of acme/meters@2, which was revoked" in night(world, {"c.csv": b"3"}, marker)["reason"]
    world.store.delete(Bucket.INBOX, [FOLDER + "bad.csv"])
    assert night(world, {}, marker)["version"] == 3
    assert night(world, {"bad.csv": b"2"}, marker)["state"] == "refused"
    assert night(world, {"bad.csv": b"4"}, marker)["version"] == 4


def test_a_changed_dataset_json_accepts_the_revoked_files_once_and_for_all(world):
    revoke(world, night(world, {"a.csv": b"1"}))
    assert night(world, {"b.csv": b"2"}, {"dataset.json": LICENSED})["version"] == 2
    assert night(world, {"c.csv": b"3"})["version"] == 3


def test_a_folder_grows_on_if_its_newest_usable_version_has_the_revoked_files(world):
    incomplete = night(world, {"a.csv": b"1"})
    night(world, {"b.csv": b"2"})
    revoke(world, incomplete)
    assert night(world, {"c.csv": b"3"})["version"] == 3


@pytest.mark.parametrize("marker", MARKERS)
@pytest.mark.parametrize("order", ["restore first", "erase first"])
def test_an_erasure_and_a_restore_keep_exactly_the_files_of_the_remaining_version(world, tmp_path, marker, order):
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


def test_an_erasure_recognises_an_unchanged_file_with_a_new_etag(world):
    first = night(world, {"a.csv": b"1"})
    upload_in_parts(world, "a.csv", b"1")
    erase(world, night(world, {"mistake.csv": b"2"}))
    world.settle(sweeps=25)
    assert inbox(world) == {"a.csv"}
    erase(world, first)
    assert inbox(world) == set()


def test_erasing_all_versions_leaves_no_file_that_was_uploaded_twice(world):
    first = night(world, {"a.csv": b"1"})
    erase(world, night(world, {"a.csv": b"1", "b.csv": b"2"}))
    world.settle(sweeps=25)
    erase(world, first)
    assert inbox(world) == set()


def test_an_erasure_deletes_the_dataset_json_of_the_erased_version(world):
    night(world, {"a.csv": b"1"}, {"dataset.json": LICENSED})
    erase(world, night(world, {"b.csv": b"2"}, {"dataset.json": b'{"metadata": {"customer": "Meier"}}'}))
    assert inbox(world) == {"a.csv"}
