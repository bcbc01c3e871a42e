"""The inbox recognises files by their content, in a store that gives each upload a new ETag."""

import json
from unittest.mock import ANY

import pytest
import sqlalchemy as sa

from harness.worlds.real_ingest import RealIngest
from harness.worlds.world import ADMIN, World, rebuilt
from polyshare.registry.catalogue.tables import assets, jobs
from polyshare.registry.ports import Bucket

SECRET = b"name,illness\nada,gout\n"
PUBLIC = {"d/dataset.json": b'{"visibility": "public"}'}
DATED = {"d/dataset.json": b'{"metadata": {"night": 2}}'}
SUCCESS = {"d/_SUCCESS": b""}
FILE = {"d/a.csv": SECRET}
FOLDER = FILE | PUBLIC
SOURCES = {
    "single file": {"d.tar.gz": SECRET},
    "folder": FOLDER,
    "packs": {f"d/{number}.csv": SECRET for number in range(100)} | SUCCESS,
}


def new_world(**settings):
    world = World(settings=settings)
    world.store.has_random_etags = True
    world.runner = RealIngest(world)
    world.sweep()
    return world


@pytest.fixture
def world():
    return new_world()


def upload(world, contents):
    """Upload the files one after another, and return the status."""
    for path, data in contents.items():
        world.clock.time += 1
        world.store.put(Bucket.INBOX, f"acme/{path}", data)
    world.settle(sweeps=2)
    keys = [key for key in world.store.all_keys(Bucket.INBOX, "acme/") if key.endswith("status.json")]
    return json.loads(world.store.get(Bucket.INBOX, keys[0])) if keys else None


def withdraw(world, action, asset):
    world.govern(action, asset, {"reason": "wrong"} if action == "revoke" else {"confirm": asset}, ADMIN)


def blobs(world):
    return world.store.all_keys(Bucket.BLOBS, "")


def versions(world):
    return [row.version for row in world.rows(sa.select(assets).order_by(assets.c.created))]


def forget_receipts(world):
    """Release 0.6.0 wrote none."""
    world.store.delete(Bucket.JOURNAL, world.store.all_keys(Bucket.JOURNAL, "0-inbox/"))


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("action", ["erase", "revoke"])
def test_withdrawn_files_are_refused_and_not_stored_even_after_a_rebuild(world, source, action):
    withdraw(world, action, upload(world, SOURCES[source])["id"])
    before = blobs(world)
    for _ in range(2):
        status = upload(world, SOURCES[source])
        assert status["state"] == "refused"
        assert f"were {action}d" in status["reason"]
        assert blobs(world) == before
        rebuilt(world)


@pytest.mark.parametrize("source", SOURCES)
def test_a_repeated_upload_adds_nothing_even_after_a_rebuild(world, source):
    first = upload(world, SOURCES[source])
    before = blobs(world)
    second, third = (upload(world, SOURCES[source]) for _ in range(2))
    assert third == first | {"repeated": ANY}
    assert second["repeated"] < third["repeated"]  # a script that waits for a change of the status sees each upload
    assert len(world.rows(sa.select(jobs))) == 1
    assert upload(rebuilt(world), {}) == third
    assert (versions(world), blobs(world)) == ([1], before)


def test_only_a_changed_dataset_json_registers_erased_files_again(database):
    world = new_world(database=database)
    withdraw(world, "erase", upload(world, FOLDER | SUCCESS)["id"])
    assert upload(world, FOLDER)["state"] == "refused"
    assert [upload(world, FILE | DATED)["version"] for _ in range(2)] == [2, 2]


def test_other_metadata_other_paths_and_a_return_are_new_versions(world):
    uploads = FOLDER, FOLDER, DATED, {"d/a.csv": b"other"} | DATED, FILE | DATED, {"d/b.csv": SECRET} | DATED
    assert [upload(world, contents)["version"] for contents in uploads] == [1, 1, 2, 3, 4, 5]


def test_a_repetition_replaces_a_version_from_elsewhere_only_if_it_is_later(world):
    upload(world, FOLDER)
    upload(world, FOLDER)
    world.dataset(name="d")
    assert upload(rebuilt(world), {})["version"] == 1
    assert upload(world, FOLDER)["version"] == 3


def test_a_growing_folder_builds_on_a_repeated_upload_and_refuses_an_erased_night(world):
    night = {"d/b.csv": b"mistake"} | SUCCESS
    upload(world, FILE | SUCCESS)
    upload(world, FILE | SUCCESS)
    world.runner.read.clear()
    withdraw(world, "erase", upload(world, night)["id"])
    assert world.runner.read == ["acme/d/b.csv"]
    assert upload(world, night)["state"] == "refused"


@pytest.mark.parametrize("visibility", ["organisation", "private"])
def test_a_return_to_restricted_files_does_not_publish_them(world, visibility):
    first = upload(world, FOLDER)["id"]
    upload(world, {"d/a.csv": b"other"} | PUBLIC)
    world.govern("visibility", first, {"visibility": visibility}, ADMIN)
    assert f"its visibility is {visibility}, because d@1" in upload(world, FOLDER)["notice"]
    assert len(world.rows(sa.select(assets).where(assets.c.visibility == "public"))) == 1


def test_an_erasure_reaches_a_repetition_that_is_being_ingested(world):
    first = upload(world, FOLDER)["id"]
    world.runner.before_completion = lambda: withdraw(world, "erase", first)
    upload(world, FOLDER)
    assert (versions(world), blobs(world), world.store.all_keys(Bucket.INBOX, "acme/")) == ([1], set(), set())


@pytest.mark.parametrize("action", ["erase", "revoke"])
def test_a_version_of_an_earlier_release_is_recognised(world, action):
    first = upload(world, FOLDER)
    forget_receipts(world)
    assert upload(world, FOLDER) == first | {"repeated": ANY}
    withdraw(world, action, first["id"])
    assert upload(world, FOLDER)["state"] == "refused"
    assert upload(world, DATED)["version"] == 2


def test_a_version_that_an_earlier_release_erased_is_recognised_by_its_etags(world):
    world.store.has_random_etags = False
    withdraw(world, "erase", upload(world, FOLDER)["id"])
    forget_receipts(world)
    assert upload(world, FOLDER)["state"] == "refused"


def test_an_erasure_leaves_no_content_root_in_the_journal(world):
    first = upload(world, FOLDER)["id"]
    root = world.row(assets, first).content_root.hex()
    withdraw(world, "erase", first)
    for key in world.store.all_keys(Bucket.JOURNAL, ""):
        assert root not in key + world.store.get(Bucket.JOURNAL, key).decode()


def test_a_marker_without_new_files_changes_the_status(world):
    world.store.has_random_etags = False
    first = upload(world, FILE | SUCCESS)
    assert "repeated" not in first
    marked = world.clock.time + 1
    assert upload(world, SUCCESS) == first | {"repeated": marked}
    assert "repeated" not in upload(world, {"d/b.csv": b"1,2\n"} | SUCCESS)
