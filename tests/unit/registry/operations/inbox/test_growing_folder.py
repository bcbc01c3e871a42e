"""A folder to which devices add files: its versions, what they read and store, their erasure, and refused nights."""

import json
from io import BytesIO
from random import Random

import pytest
import sqlalchemy as sa

from harness.seed import SEED
from harness.worlds.real_ingest import RealIngest
from harness.worlds.world import ADMIN, ALICE, CAROL, World
from polyshare.core.disk import folder
from polyshare.core.disk.progress import Silent
from polyshare.core.domain.listing import FileList
from polyshare.core.domain.manifest import LIST, check_path, pack_path
from polyshare.core.domain.portable_paths import portable_path
from polyshare.registry.catalogue.tables import assets, deliveries, files, webhooks
from polyshare.registry.operations.inbox.fingerprints import key_of
from polyshare.registry.operations.reading.status import status as status_of
from polyshare.registry.operations.recovery.rebuild import rebuild
from polyshare.registry.ports import Bucket

pytestmark = pytest.mark.slow

FOLDER = "acme/meters/"
MANY = {f"{number:04}.csv": b"%d\n" % number * 400 for number in range(300)}


@pytest.fixture
def world():
    world = World()
    world.runner = RealIngest(world)
    world.sweep()
    return world


def put(world, contents):
    world.clock.time += 1
    world.drop(FOLDER, contents, None)


def night(world, contents, **later):
    """Upload files, the marker, and then the `later` files. Returns the status."""
    for step in (contents, {"_SUCCESS": b""}, later):
        put(world, step)
    world.runner.read.clear()
    world.settle(sweeps=2)
    return status(world)


def status(world, name="polyshare.status.json"):
    return json.loads(world.store.get(Bucket.INBOX, FOLDER + name))


def inbox(world):
    return {item.key.removeprefix(FOLDER) for item in world.store.list(Bucket.INBOX, FOLDER)}


def objects_of(world, asset):
    return {row.path: row.key for row in world.rows(sa.select(files).where(files.c.asset == asset))}


def contents_of(world, asset):
    blobs = {path: world.store.get(Bucket.BLOBS, key) for path, key in objects_of(world, asset).items()}
    if LIST not in blobs:
        return blobs
    return {
        file.path: blobs[file.path if file.pack is None else pack_path(file.pack)][file.offset :][: file.size]
        for file in FileList.read(BytesIO(blobs[LIST]))
    }


def erase(world, asset):
    world.govern("erase", asset, {"confirm": asset}, ADMIN)


def uploaded_by_client(contents, path):
    """The manifest that the command line makes of the same files."""
    for name, data in contents.items():
        (path / name).parent.mkdir(parents=True, exist_ok=True)
        (path / name).write_bytes(data)
    return folder.manifest_of(folder.pack(folder.hash_sources(path, Silent())))


@pytest.mark.parametrize("seed", range(SEED, SEED + 4))
def test_any_history_reads_only_changes_and_stores_what_the_command_line_would(world, seed, tmp_path):
    random, contents, digests = Random(seed), {}, set()
    for number in range(6):
        sizes = random.choices((0, 50, 9000, 2**20 + 1), (1, 60, 30, 1), k=random.choice((1, 20, 150)))
        changed = {f"{random.randrange(3)}/{random.randrange(200)}.bin": random.randbytes(size) for size in sizes}
        changed = {path: data for path, data in changed.items() if contents.get(path) != data} | {"n": b"%d" % number}
        deleted = random.sample(sorted(contents), random.choice((0, 0, len(contents) * 3 // 4)))
        world.store.delete(Bucket.INBOX, [FOLDER + path for path in deleted])
        was_packed = len(contents) >= 100
        contents = {path: data for path, data in contents.items() if path not in deleted} | changed

        asset = night(world, changed)["id"]

        expected = uploaded_by_client(contents, tmp_path / str(number))
        digests |= {entry.digest for entry in expected.entries}
        assert contents_of(world, asset) == contents
        assert list(objects_of(world, asset)) == [entry.path for entry in expected.entries]
        assert expected.is_packed < was_packed or set(world.runner.read) == {FOLDER + path for path in changed}
        blobs = [item for item in world.store.list(Bucket.BLOBS) if not item.key.endswith("/fingerprints")]
        assert sum(item.size for item in blobs) == sum(digest.size for digest in digests)


def test_a_large_file_is_neither_read_nor_stored_again(world):
    video = Random(0).randbytes(17 * 2**20)
    first, second = night(world, {"a.mp4": video})["id"], night(world, {"b.csv": b"1"})["id"]
    assert world.runner.read == [f"{FOLDER}b.csv"]
    assert objects_of(world, first)["a.mp4"] == objects_of(world, second)["a.mp4"]
    erase(world, first)
    assert contents_of(world, second)["a.mp4"] == video


def test_a_version_of_an_earlier_release_is_read_again_but_not_stored_again(world):
    first = night(world, {"a.csv": b"1"})["id"]
    world.store.delete(Bucket.BLOBS, [key_of("acme", first)])
    second = night(world, {"b.csv": b"2"})["id"]
    assert len(world.runner.read) == 2
    assert objects_of(world, first)["a.csv"] == objects_of(world, second)["a.csv"]


def test_a_rebuilt_registry_still_reads_only_changes(world):
    night(world, MANY)
    world.lose_database()
    rebuild(world.ports)
    assert night(world, {"new.csv": b"2"})["version"] == 2
    assert world.runner.read == [f"{FOLDER}new.csv"]


def test_lost_blobs_of_the_earlier_version_are_read_from_the_inbox_and_repaired(world):
    first = night(world, MANY)["id"]
    world.store.delete(Bucket.BLOBS, [key for path, key in objects_of(world, first).items() if path != LIST])
    night(world, {"new.csv": b"2"})
    world.settle(sweeps=3)
    assert contents_of(world, status(world)["id"]) == MANY | {"new.csv": b"2"}
    assert world.store.head(Bucket.BLOBS, objects_of(world, first)[pack_path(0)])


def test_an_ingest_survives_the_erasure_of_the_version_that_it_builds_on(world):
    first = night(world, MANY)["id"]
    world.runner.before_completion = lambda: erase(world, first)
    night(world, {"new.csv": b"2"})
    world.settle(sweeps=3)
    assert contents_of(world, status(world)["id"]) == MANY | {"new.csv": b"2"}


def test_only_new_bytes_count_against_the_quota():
    world = World(settings={"quota": "1500"})
    world.runner = RealIngest(world)
    world.sweep()
    night(world, {"a": bytes(1000)})
    assert night(world, {"b": bytes(400)})["version"] == 2
    assert night(world, {"c": bytes(200)})["state"] == "refused"


def test_a_marker_means_the_files_before_it_and_says_that_more_have_come(world):
    first = night(world, {"a.csv": b"1"}, late=b"2")
    assert (first["state"], first["version"], contents_of(world, first["id"])) == ("waiting", 1, {"a.csv": b"1"})
    assert "are in no version yet: upload _SUCCESS again" in first["reason"]
    assert world.stages_of(first["id"]).count("later files") == 1
    second = night(world, {})
    assert (second["state"], sorted(contents_of(world, second["id"]))) == ("registered", ["a.csv", "late"])


def test_a_marker_before_all_files_makes_no_version(world):
    assert night(world, {}, late=b"2")["state"] == "waiting"
    assert not world.rows(sa.select(assets))


def test_a_file_that_is_overwritten_after_the_marker_is_not_dropped_in_silence(world):
    night(world, {"log": b"1", "a": b"1"})
    assert "log was overwritten after _SUCCESS" in night(world, {"b": b"2"}, log=b"12")["reason"]
    assert contents_of(world, night(world, {})["id"]) == {"log": b"12", "a": b"1", "b": b"2"}


def test_an_old_marker_makes_no_version_while_spark_overwrites_the_folder(world):
    put(world, {"README": b"text", "dataset.json": b"{}"})
    night(world, {"part-1": b"1"})
    world.store.delete(Bucket.INBOX, [f"{FOLDER}_SUCCESS", f"{FOLDER}part-1"])
    put(world, {"part-2": b"2"})
    world.settle(sweeps=2)
    assert (status(world)["state"], len(world.rows(sa.select(assets)))) == ("waiting", 1)


@pytest.mark.parametrize("is_uploaded_again", [False, True])
def test_erasing_the_newest_version_keeps_the_files_of_a_live_one(world, is_uploaded_again):
    good = {"dataset.json": b'{"metadata": {"licence": "MIT"}}', "a.csv": b"1", "b.csv": b"2"}
    night(world, good)
    bad = night(world, {**(good if is_uploaded_again else {}), "b.csv": b"wrong", "mistake.csv": b"3"})["id"]
    before, announced = inbox(world), world.get("govern", f"/{bad}/impact", ADMIN).inbox
    erase(world, bad)
    assert inbox(world) == {"dataset.json", "a.csv"}
    assert (announced.objects, set(announced.keys)) == (4, {FOLDER + path for path in before - inbox(world)})
    world.settle(sweeps=25)
    third = night(world, {"c.csv": b"4"})["id"]
    assert (sorted(contents_of(world, third)), world.row(assets, third).fields) == (
        ["a.csv", "c.csv"],
        {"licence": "MIT"},
    )
    assert not any(b"wrong" in world.store.get(Bucket.BLOBS, item.key) for item in world.store.list(Bucket.BLOBS))
    assert not world.store.head(Bucket.BLOBS, key_of("acme", bad))


def test_a_refused_night_has_an_event_a_log_line_and_a_warning_for_members(world, caplog):
    with world.catalogue.transaction() as connection:
        hook = {"id": world.ports.new_id(), "organisation": "acme", "subject": "alice", "url": "", "secret": ""}
        connection.execute(webhooks.insert().values(at=world.clock.time, paused=2e9, events=["failed"], **hook))
    first = night(world, {"dataset.json": b'{"visibility": "public"}', "a.csv": b"1"})["id"]
    assert night(world, {"b.csv": b"2", "B.csv": b"3"})["state"] == "refused"
    (event,) = world.rows(sa.select(deliveries))
    assert "'b.csv'" in status_of(world.ports, ALICE, event.asset).reason
    assert caplog.text.count("acme/meters/ was refused") == 1
    assert "'b.csv'" in status_of(world.ports, ALICE, "acme/meters").inbox_failure
    assert status_of(world.ports, CAROL, "acme/meters").inbox_failure is None
    world.store.delete(Bucket.INBOX, [f"{FOLDER}B.csv"])
    assert night(world, {})["version"] == 2
    assert status_of(world.ports, ALICE, first).inbox_failure is None


def test_names_that_some_system_forbids_are_escaped(world):
    found = night(world, {"aa:bb/12:30.csv": b"1", "aux.csv": b"2"})
    assert contents_of(world, found["id"]) == {"aa%3Abb/12%3A30.csv": b"1", "%61ux.csv": b"2"}
    night(world, {"new": b"3"})
    assert world.runner.read == [f"{FOLDER}new"]


def test_any_name_becomes_a_valid_path_and_a_valid_one_stays():
    random = Random(SEED)
    pieces = [*'<>:"|?*\\. %\x00\x1f\x85\u2028é', "e\u0301", "a", "con", "COM1", "polyshare.json", "/x"]
    for _ in range(3000):
        name = "".join(random.choices(pieces, k=random.randint(1, 4))).removeprefix("/")
        if {".", ".."}.isdisjoint(name.split("/")):
            escaped = check_path(portable_path(name))
            assert portable_path(escaped) == escaped


def test_hidden_and_half_written_files_are_left_out_as_by_the_command_line(world, tmp_path):
    kept = {"a.csv": b"1", ".zarray": b"{}", "oven.temp": b"2", "_metadata": b"3"}
    left_out = dict.fromkeys((".env", ".git/config", "b.csv.part", "x/c.partial", "~$d.xlsx", "e.tmp"), b"0")
    found = night(world, kept | left_out)
    assert contents_of(world, found["id"]) == kept
    assert {entry.path for entry in uploaded_by_client(kept | left_out, tmp_path).entries} == kept.keys()
    assert found["left_out"] == "hidden or half-written files: 6, such as .env"


def test_a_folder_of_parquet_files_gets_a_status_that_their_readers_skip(world):
    put(world, {"k=1/a.parquet": b"1", "_SUCCESS": b""})
    world.settle(sweeps=2)
    assert inbox(world) == {"k=1/a.parquet", "_SUCCESS", "_polyshare.status.json"}
    assert status(world, "_polyshare.status.json")["state"] == "registered"
    assert night(world, {"k=2/a.parquet": b"2", "polyshare.status.json": b""})["version"] == 2  # as it was before
    assert status(world, "_polyshare.status.json")["version"] == 2
