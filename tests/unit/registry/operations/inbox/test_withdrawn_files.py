"""The files of a revoked or erased version in a folder that grows: none comes back, and no other file is lost."""

from hashlib import sha256

import pytest

from harness.worlds.growing_folder import FOLDER, LICENSED, MARKERS, erase, inbox, night, revoke
from harness.worlds.world import World, rebuilt
from polyshare.registry.ports import Bucket


@pytest.fixture
def world():
    world = World()
    world.sweep()
    return world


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
