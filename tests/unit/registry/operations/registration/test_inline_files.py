"""Small files that are part of the first request."""

from __future__ import annotations

import sqlite3
from base64 import b64encode
from typing import Any

import pytest
import sqlalchemy as sa

from harness.worlds.world import IMAGE, Files, World, file_json, unavailable
from polyshare.core.api import Uploading
from polyshare.errors import (
    Mismatch,
    PolyshareError,
    TooLarge,
    Unavailable,
)
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.catalogue.tables import files as files_table
from polyshare.registry.ports import Bucket


def test_inline_files_need_no_upload(world: World) -> None:
    files = Files({"train/a.csv": b"1,2\n", "empty": b""})
    registered = world.post("register_dataset", "/", {"files": files.listed(inline=True)}, key="k")
    assert registered.address
    world.settle()
    held = {row.path: row.key for row in world.rows(sa.select(files_table))}
    assert {path: world.store.get(Bucket.BLOBS, key) for path, key in held.items()} == files.contents
    assert world.stages_of(registered.id) == ["uploading", "registered", "anchored"]
    again = world.post("register_dataset", "/", {"files": files.listed()}, key="k")
    assert again.id == registered.id


def test_training_code_may_be_inline(world: World) -> None:
    body = {"dataset": world.dataset().id, "image": IMAGE, "source": Files({"train.py": b"x"}).listed(inline=True)}
    model = world.post("register_model", "/", body)
    world.settle(sweeps=1)
    assert world.row(assets, model.id).state == "trained"


def test_repeated_request_stores_inline_files_after_a_store_outage(world: World) -> None:
    files = Files({"a": b"1"})
    put, world.store.put = world.store.put, unavailable
    with pytest.raises(Unavailable):
        world.post("register_dataset", "/", {"files": files.listed(inline=True)}, key="k")
    world.store.put = put
    assert world.post("register_dataset", "/", {"files": files.listed(inline=True)}, key="k").address
    assert len(world.rows(sa.select(assets))) == 1


def test_registration_lost_in_a_power_failure_is_recovered(world: World) -> None:
    frozen = sqlite3.connect(":memory:")
    put = world.store.put

    def put_and_remember(bucket: Bucket, *arguments: Any, **options: Any) -> bool:
        if bucket is Bucket.JOURNAL:  # the last state on disk before the power failure
            with world.catalogue.reading() as connection:
                connection.connection.driver_connection.backup(frozen)
        return put(bucket, *arguments, **options)

    world.store.put = put_and_remember  # type: ignore[method-assign]
    answered = world.dataset({"a": b"1"}, name="digits", inline=True)
    world.store.put = put  # type: ignore[method-assign]
    with world.catalogue.reading() as connection:
        live = connection.connection.driver_connection
    frozen.backup(live)  # after `deserialize`, SQLite can crash in a statement that it has prepared before
    frozen.close()
    assert world.row(assets, answered.id).state == "registering"
    world.settle(sweeps=1)
    row = world.row(assets, answered.id)
    assert (row.state, row.address, row.anchored is not None) == ("registered", answered.address, True)


def test_files_without_inline_data_must_be_uploaded(world: World) -> None:
    files = Files({"a": b"1", "b": b"2"})
    listed = files.listed(inline=True)
    del listed[0]["data"]
    answer = world.post("register_dataset", "/", {"files": listed})
    assert isinstance(answer, Uploading)
    assert answer.missing == ["a"]


@pytest.mark.parametrize(
    ("data", "error", "message"),
    [
        (b"other", Mismatch, "the data of 'a'"),
        (b"", Mismatch, "the data of 'a'"),
        (bytes(65 * 1024), TooLarge, "upload the files"),
    ],
)
def test_wrong_or_oversized_inline_data_is_refused(
    world: World, data: bytes, error: type[PolyshareError], message: str
) -> None:
    listed = [{**file_json("a", b"1"), "data": b64encode(data).decode()}]
    with pytest.raises(error, match=message):
        world.post("register_dataset", "/", {"files": listed})
    assert world.rows(sa.select(assets)) == []


def test_too_many_inline_files_are_refused(world: World) -> None:
    files = Files({f"{number}": b"1" for number in range(9)})
    with pytest.raises(TooLarge, match="at most 8 files"):
        world.post("register_dataset", "/", {"files": files.listed(inline=True)})
