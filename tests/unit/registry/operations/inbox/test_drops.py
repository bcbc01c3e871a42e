"""Datasets dropped in the inbox bucket are registered exactly once, and pending events are not lost."""

from __future__ import annotations

import time

import msgspec
import pytest
import sqlalchemy as sa

from harness.worlds.world import ADMIN, World, rebuilt_on
from polyshare.core.events import JOB_READY
from polyshare.errors import Misconfigured, NotFound, PolyshareError, Unavailable
from polyshare.registry.catalogue.outbox import append, deliver
from polyshare.registry.catalogue.tables import assets, files, outbox
from polyshare.registry.operations.inbox.drops import look
from polyshare.registry.operations.recovery.rebuild import rebuild
from polyshare.registry.ports import Bucket


def dropped(world: World) -> list[tuple[str, int | None]]:
    rows = world.rows(sa.select(assets).where(assets.c.owner == "inbox:acme").order_by(assets.c.version))
    return [(row.state, row.version) for row in rows]


def status(world: World) -> dict[str, object]:
    document: dict[str, object] = msgspec.json.decode(world.store.get(Bucket.INBOX, "acme/iris/polyshare.status.json"))
    return document


def test_drop_creates_one_dataset_despite_repeated_sweeps(world: World) -> None:
    world.drop("acme/iris/", {"train/a.csv": b"1", "notes.txt": b"2"})
    world.settle(sweeps=3)
    assert dropped(world) == [("registered", 1)]
    assert status(world)["state"] == "registered"


def test_empty_objects_that_s3_consoles_create_for_folders_are_ignored(world: World) -> None:
    world.drop("acme/iris/", {"": b"", "train/": b"", "train/a.csv": b"1"})
    world.settle(sweeps=3)
    assert dropped(world) == [("registered", 1)]


def test_marker_written_twice_creates_one_dataset(world: World) -> None:
    world.drop("acme/iris/", {"a.csv": b"1"})
    world.settle(sweeps=2)
    world.drop("acme/iris/", {})
    world.settle(sweeps=2)
    assert dropped(world) == [("registered", 1)]


def test_changed_files_become_a_new_version_when_the_marker_is_rewritten(world: World) -> None:
    world.drop("acme/iris/", {"a.csv": b"1"})
    world.settle(sweeps=2)
    world.clock.time += 1
    world.drop("acme/iris/", {"a.csv": b"2"}, marker=None)
    world.settle(sweeps=2)
    assert dropped(world) == [("registered", 1)]
    assert status(world)["state"] == "waiting"
    world.drop("acme/iris/", {})
    world.settle(sweeps=2)
    assert dropped(world) == [("registered", 1), ("registered", 2)]


@pytest.mark.parametrize("path", ["a.csv", "large.bin"])
def test_a_file_that_is_dated_before_the_marker_but_appears_after_it_is_reported(world: World, path: str) -> None:
    """S3 dates a multipart upload by its start."""
    began = world.clock.time
    world.drop("acme/iris/", {"a.csv": b"1"})
    world.settle(sweeps=2)
    now, world.clock.time = world.clock.time, began
    world.drop("acme/iris/", {path: b"late"}, marker=None)
    world.clock.time = now
    world.settle(sweeps=2)
    assert status(world)["state"] == "waiting"
    assert "later files" in world.stages_of(status(world)["id"])
    world.drop("acme/iris/", {})
    world.settle(sweeps=2)
    assert (status(world)["state"], status(world)["version"]) == ("registered", 2)


def test_deleted_and_hidden_files_are_no_later_files(world: World) -> None:
    world.drop("acme/iris/", {"a.csv": b"1", "b.csv": b"2"}, marker=None)
    world.store.put(Bucket.INBOX, "acme/iris/dataset.json", b"{}")
    world.settle(sweeps=2)
    world.store.delete(Bucket.INBOX, ["acme/iris/b.csv"])
    world.drop("acme/iris/", {".DS_Store": b""}, marker=None)
    world.settle(sweeps=2)
    assert status(world)["state"] == "registered"


def test_a_marker_that_follows_another_at_once_makes_a_version(world: World) -> None:
    for only, path in (("", "a.csv"), ("acme/iris/", "b.csv")):  # a sweep, and then a notification
        world.clock.time = time.time() // 1  # as a store dates its objects
        world.drop("acme/iris/", {path: b"1", "dataset.json": b"{}"}, marker=None)
        assert look(world.ports, only) == 1


def test_older_drop_never_becomes_the_newest_version(world: World) -> None:
    world.drop("acme/iris/", {"a.csv": b"1"})
    world.sweep()
    world.deliver()
    world.clock.time += 1
    world.drop("acme/iris/", {"forgotten.csv": b"2"})
    world.sweep()
    world.deliver()
    waiting = list(world.runner.queue.items())
    world.runner.queue.clear()
    world.runner.queue.update(reversed(waiting))
    world.settle(sweeps=2)
    assert dropped(world) == [("failed", None), ("registered", 1)]
    assert (status(world)["state"], status(world)["version"]) == ("registered", 1)
    assert world.rows(sa.select(files).where(files.c.path == "forgotten.csv")), "it is in version 1"


def test_too_many_large_files_are_refused_before_they_are_copied(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("polyshare.registry.operations.inbox.admission._MOST_LARGE", 1)
    world.drop("acme/iris/", {"a": bytes(2**20 + 1), "b": bytes(2**20 + 1), "c": b"1"})
    world.settle(sweeps=1)
    assert (status(world)["state"], "put them into archives" in str(status(world)["reason"])) == ("refused", True)


def test_object_changed_during_ingest_fails_the_drop_until_the_next_marker(world: World) -> None:
    world.drop("acme/iris/", {"a.csv": b"1"})
    world.sweep()
    world.clock.time += 1
    world.drop("acme/iris/", {"a.csv": b"changed"}, marker=None)
    world.settle(sweeps=2)
    assert dropped(world) == [("failed", None)]
    assert status(world)["state"] == "failed"
    world.drop("acme/iris/", {})
    world.settle(sweeps=2)
    assert [state for state, _ in dropped(world)] == ["failed", "registered"]


def test_unchanged_files_are_tried_again_after_a_failure_when_the_marker_is_rewritten(world: World) -> None:
    world.drop("acme/iris/", {"a.csv": b"1"})
    world.sweep()
    (begun,) = world.rows(sa.select(assets.c.id))
    world.govern("cancel", begun.id, {}, ADMIN)
    world.settle(sweeps=2)
    assert dropped(world) == [("failed", None)]
    world.drop("acme/iris/", {})
    world.settle(sweeps=2)
    assert dropped(world) == [("failed", None), ("registered", 1)]


def test_invalid_marker_is_refused_and_reported(world: World) -> None:
    world.drop("acme/iris/", {"a.csv": b"1"}, marker=b'{"colour": 1}')
    world.settle(sweeps=2)
    assert dropped(world) == [("failed", None)]
    assert status(world)["state"] == "refused"


@pytest.mark.parametrize("error", [Unavailable, Misconfigured, NotFound])
def test_marker_that_cannot_be_read_now_does_not_refuse_a_drop(
    world: World, error: type[PolyshareError], monkeypatch: pytest.MonkeyPatch
) -> None:
    world.drop("acme/iris/", {"a.csv": b"1"})

    def get(bucket: Bucket, key: str, *, limit: int = 0) -> bytes:
        raise error("the store does not answer, rejects the credentials, or has no marker any more")

    with monkeypatch.context() as patch:
        patch.setattr(world.store, "get", get)
        world.sweep()
    world.settle(sweeps=2)
    assert dropped(world) == [("registered", 1)]


def test_marker_that_cannot_be_read_holds_up_no_other_folder(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    world.drop("acme/a/", {"a.csv": b"1"})
    world.drop("acme/iris/", {"a.csv": b"1"})
    get = world.store.get

    def refuse(bucket: Bucket, key: str, **options: int) -> bytes:
        if key == "acme/a/dataset.json":
            raise ValueError("it is encrypted with a key of the client")
        return get(bucket, key, **options)

    monkeypatch.setattr(world.store, "get", refuse)
    with pytest.raises(ValueError, match="encrypted"):
        look(world.ports)
    world.settle()
    assert dropped(world) == [("registered", 1)]


def test_refusal_is_reported_after_an_outage(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    world.drop("acme/iris/", {"a.csv": b"1"}, marker=b"[]")

    def put(*_arguments: object, **_options: object) -> bool:
        raise Unavailable("the store does not answer")

    with monkeypatch.context() as patch:
        patch.setattr(world.store, "put", put)
        world.sweep()
    world.sweep()
    assert status(world)["state"] == "refused"


def test_erased_drop_stays_erased_after_a_rebuild(world: World) -> None:
    world.drop("acme/iris/", {"a.csv": b"1"})
    world.settle(sweeps=2)
    asset = world.rows(sa.select(assets.c.id))[0].id
    world.govern("erase", asset, {"confirm": asset}, ADMIN)
    world.lose_database()
    rebuild(world.ports)
    world.settle(sweeps=3)
    assert [row.id for row in world.rows(sa.select(assets.c.id).where(assets.c.erased.is_not(None)))] == [asset]
    assert len(dropped(world)) == 1


def test_slow_sender_deletes_only_events_that_it_sent(world: World) -> None:
    """SQLite reuses the row number of a deleted last row."""

    class SlowBus:
        def publish(self, sent: list[object]) -> list[bool]:
            with world.catalogue.transaction() as connection:  # another sender finishes first
                connection.execute(outbox.delete())
                append(connection, JOB_READY, subject="the next", ports=world.ports)
            return [True] * len(sent)

    with world.catalogue.transaction() as connection:
        append(connection, JOB_READY, subject="the first", ports=world.ports)
    deliver(rebuilt_on(world.ports, world.catalogue, bus=SlowBus()))
    assert [row.subject for row in world.rows(sa.select(outbox))] == ["the next"]


def test_event_that_was_refused_for_days_delays_no_others(world: World) -> None:
    with world.catalogue.transaction() as connection:
        append(connection, JOB_READY, subject="refused", ports=world.ports)
        connection.execute(outbox.update().values(attempts=1024))
    assert deliver(world.ports) == 1
