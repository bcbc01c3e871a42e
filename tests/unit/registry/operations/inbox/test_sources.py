"""Single files and Spark's folders in the inbox: each is registered, or its status file says why not."""

from __future__ import annotations

import json
from typing import Any

import pytest
import sqlalchemy as sa

from harness.worlds.world import ADMIN, World
from polyshare.registry.catalogue.stages import ERASURE_COMPLETE
from polyshare.registry.catalogue.tables import assets, files, stages
from polyshare.registry.operations.inbox.sources import name_of, status_key
from polyshare.registry.operations.recovery.rebuild import rebuild
from polyshare.registry.ports import Bucket

VERSIONS = sa.select(assets).where(assets.c.version.is_not(None))


@pytest.fixture
def world() -> World:
    world = World()
    world.sweep()
    return world


def put(world: World, contents: dict[str, bytes]) -> None:
    world.clock.time += 1
    world.drop("acme/", contents, None)
    world.settle(sweeps=2)


def status(world: World, source: str) -> Any:
    return json.loads(world.store.get(Bucket.INBOX, status_key(f"acme/{source}")))


def paths(world: World, source: str) -> list[str]:
    return sorted(row.path for row in world.rows(sa.select(files).where(files.c.asset == status(world, source)["id"])))


def inbox(world: World) -> list[str]:
    return [item.key.removeprefix("acme/") for item in world.store.list(Bucket.INBOX, "acme/")]


@pytest.mark.parametrize(
    ("file", "name"),
    [
        ("My Data (1).csv", "my-data-1"),
        ("a.tar.gz", "a"),
        ("sales.2026.CSV.GZ", "sales.2026"),
        ("data.v2.snappy.parquet", "data.v2"),
        ("Größe - März.xlsx", "grosse-marz"),
        ("plain", "plain"),
    ],
)
def test_name_of_a_single_file(file: str, name: str) -> None:
    assert name_of(file) == name


def test_single_file_gets_a_version_for_each_change(database: str) -> None:
    world, versions = World(settings={"database": database}), []
    world.sweep()
    for data in (b"1", b"1", b"2", b"1", b"1"):
        put(world, {"lone.csv": data})
        versions.append(status(world, "lone.csv")["version"])
    assert versions == [1, 1, 2, 3, 3]
    assert paths(world, "lone.csv") == ["lone.csv"]
    assert {(row.name, row.visibility) for row in world.rows(sa.select(assets))} == {("lone", "organisation")}
    assert inbox(world) == ["lone.csv", "lone.csv.polyshare.status.json"]


@pytest.mark.parametrize("first", [{"lone.csv": b"1"}, {"lone/a": b"1", "lone/_SUCCESS": b""}])
def test_single_file_is_no_version_of_another_source(world: World, first: dict[str, bytes]) -> None:
    put(world, first)
    put(world, {"lone.json": b"{}"})
    assert "comes from acme/lone" in status(world, "lone.json")["reason"]
    assert len(world.rows(VERSIONS)) == 1


@pytest.mark.parametrize(
    ("file", "data", "state"),
    [
        ("数据1.csv", b"1", "refused"),
        ("x" * 250, b"1", "refused"),
        ("dataset.json", b"{}", "refused"),
        ("0199f3a1-5c3e-7b02-9c55-0d8f6f2f1a11.csv", b"1", "refused"),
        ("empty.csv", b"", "waiting"),
        ("_SUCCESS", b"", "ignored"),
    ],
)
def test_single_file_that_is_no_dataset_gets_a_reason(world: World, file: str, data: bytes, state: str) -> None:
    put(world, {file: data})
    assert status(world, file)["state"] == state
    assert (len(inbox(world)), world.rows(VERSIONS)) == (2, [])


@pytest.mark.parametrize("file", ["a.csv._COPYING_", "a.csv.3f2a9c1b.partial", ".a.csv.Xy12ab"])
def test_temporary_file_leaves_nothing_behind(world: World, file: str) -> None:
    put(world, {file: b"1"})
    assert status(world, file)["state"] == "ignored"
    world.store.delete(Bucket.INBOX, [f"acme/{file}"])
    put(world, {"a.csv": b"1"})
    assert inbox(world) == ["a.csv", "a.csv.polyshare.status.json"]


def test_upgrade_registers_nothing_until_it_is_uploaded_again() -> None:
    world = World()
    world.drop("acme/public/", {"a": b"1"}, b'{"visibility": "public"}')
    old = {"lone.csv": b"1", "spark/a": b"1", "spark/_SUCCESS": b"", "public/b": b"1", "public/_SUCCESS": b""}
    put(world, old)
    world.lose_database()
    rebuild(world.ports)
    world.settle(sweeps=2)
    assert not world.rows(sa.select(assets))
    assert all("upload it again" in status(world, source)["reason"] for source in ("lone.csv", "spark/", "public/"))
    put(world, old)
    world.lose_database()
    rebuild(world.ports)
    world.settle(sweeps=2)
    found = sorted((row.name, row.visibility) for row in world.rows(sa.select(assets)))
    assert found == [("lone", "organisation"), ("public", "public"), ("spark", "organisation")]


def test_spark_writes_and_overwrites_a_folder(world: World) -> None:
    for version in (1, 2, 2):
        world.store.delete(Bucket.INBOX, [f"acme/{key}" for key in inbox(world)])
        put(world, {"d/_temporary/0/task/part": b"half", "d_$folder$": b""})
        assert "_SUCCESS" in status(world, "d/")["reason"]
        part = f"k=v/part-{version}.csv"
        put(world, {f"d/{part}": b"1", "d/k=v/.part.csv.crc": b"c", "d/k=v_$folder$": b"", "d/_SUCCESS": b""})
        put(world, {"d/._SUCCESS.crc": b"c"})
        assert (status(world, "d/")["version"], paths(world, "d/")) == (version, [part])
        assert "checksum" in status(world, "d/")["skipped"]


def test_success_in_subfolders_completes_nothing(world: World) -> None:
    put(world, {"d/train/a": b"1", "d/train/_SUCCESS": b""})
    assert "not to a subfolder" in status(world, "d/")["reason"]
    put(world, {"d/test/a": b"1", "d/test/_SUCCESS": b"", "d/_SUCCESS": b""})
    assert paths(world, "d/") == ["test/a", "train/a"]


@pytest.mark.parametrize("left", [{"d/_started_1": b""}, {"d/_committed_3": b'{"removed": ["part-0-tid-1-x"]}'}])
def test_leftovers_of_databricks_are_refused(world: World, left: dict[str, bytes]) -> None:
    job = {"d/_started_2": b"", "d/part-0-tid-2-x": b"2", "d/_committed_2": b'{"added": []}', "d/_SUCCESS": b""}
    put(world, {"d/part-0-tid-1-x": b"1", **left, **job})
    assert "VACUUM" in status(world, "d/")["reason"]
    world.store.delete(Bucket.INBOX, ["acme/d/part-0-tid-1-x"])
    put(world, {"d/_SUCCESS": b""})
    assert paths(world, "d/") == ["part-0-tid-2-x"]


def test_file_in_the_second_of_its_marker_is_not_missed(world: World) -> None:
    world.drop("acme/d/", {"a": b"1", "_SUCCESS": b""}, None)
    world.sweep()
    world.drop("acme/d/", {"b": b"1"}, None)
    world.settle(sweeps=3)
    assert "upload _SUCCESS again" in status(world, "d/")["reason"]


def test_overtaken_status_is_corrected_and_a_right_one_is_left_alone(world: World) -> None:
    put(world, {"d/a": b"1", "d/_SUCCESS": b"", "waits/a": b"1", "empty": b"", "X!": b"1"})
    put(world, {"d/polyshare.status.json": b'{"state": "waiting"}'})
    assert status(world, "d/")["state"] == "registered"
    before = list(world.store.list(Bucket.INBOX))
    world.settle(sweeps=2)
    assert list(world.store.list(Bucket.INBOX)) == before


def test_erasure_deletes_a_single_file_but_not_its_neighbours(world: World) -> None:
    put(world, {"lone": b"1", "lone2.csv": b"2", "lone-b/a": b"3"})
    asset, before = status(world, "lone")["id"], inbox(world)
    world.govern("erase", asset, {"confirm": asset}, ADMIN)
    assert set(before) - set(inbox(world)) == {"lone", "lone.polyshare.status.json"}
    put(world, {"lone": b"1"})
    assert "were erased" in status(world, "lone")["reason"]
    put(world, {"lone": b"new"})
    world.settle(sweeps=20)
    assert status(world, "lone")["version"] == 2
    assert world.rows(sa.select(stages).where(stages.c.stage == ERASURE_COMPLETE))


def test_sweep_lists_a_large_inbox_less_often(world: World) -> None:
    world.drop("acme/many/", {str(number): b"" for number in range(1000)}, None)
    world.sweep()
    world.drop("acme/", {"lone.csv": b"1"}, None)
    world.sweep()
    assert not world.rows(sa.select(assets))
    world.settle(sweeps=1)
    assert len(world.rows(sa.select(assets))) == 1
