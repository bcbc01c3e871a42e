"""Copying objects between a store and a folder. tests/e2e/test_backup.py copies a whole registry."""

from __future__ import annotations

from hashlib import sha256
from pathlib import Path

import pytest
import sqlalchemy as sa

from harness.fakes.store import MemoryStore
from harness.worlds.world import ADMIN, World, rebuilt_on
from polyshare.core.domain.hashing import digest_bytes
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.operations.inbox.restored import mark_as_ingested
from polyshare.registry.operations.inbox.sources import status_key
from polyshare.registry.operations.recovery.rebuild import rebuild
from polyshare.registry.operations.uploads.damage import Blob
from polyshare.registry.ports import Bucket
from polyshare.stack.backup.folder import Backup, Index
from polyshare.stack.backup.objects import Copier
from polyshare.stack.backup.restore_inbox import restore_inbox


class Vanishing(MemoryStore):
    """An object is deleted just before the backup reads it."""

    def get_range(self, bucket: Bucket, key: str, start: int, length: int) -> bytes:
        self.delete(bucket, ["acme/deleted.csv"])
        return super().get_range(bucket, key, start, length)


def copy_inbox(store, folder):
    copies = Copier(store, folder, {}).copy_bucket(Bucket.INBOX)
    return Backup(folder, Index("", 0.0, "", [], {Bucket.INBOX: copies}))


def test_inbox_objects_of_any_name_are_restored(tmp_path: Path) -> None:
    store, restored = Vanishing(), MemoryStore()
    keys = {"acme/" + "x" * 300, "acme/folder", "acme/folder/file", "acme/../../outside", "acme/table.csv"}
    for key in (*keys, "acme/deleted.csv"):
        store.put(Bucket.INBOX, key, key.encode())
    restore_inbox(restored, copy_inbox(store, tmp_path / "backup"), lambda seconds: None)
    assert {one.key: restored.get(Bucket.INBOX, one.key).decode() for one in restored.list(Bucket.INBOX)} == {
        key: key for key in keys
    }
    assert [path.name for path in tmp_path.iterdir()] == ["backup"]


def test_a_full_disk_stops_a_backup(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    store = MemoryStore()
    store.put(Bucket.INBOX, "acme/table.csv", b"1,2")
    monkeypatch.setattr(store, "get_range", lambda *_: Path("/dev/full").write_bytes(b"1,2"))
    with pytest.raises(OSError, match="No space"):
        copy_inbox(store, tmp_path)
    assert not any(path.is_file() for path in tmp_path.rglob("*"))


def test_intact_copy_of_a_blob_wins_whichever_side_has_it(tmp_path: Path) -> None:
    store, blob = MemoryStore(), Blob("acme/upload/blob", digest_bytes(b"right"))
    copy = tmp_path / "objects/blobs" / blob.key

    def back_up(known):
        copier = Copier(store, tmp_path, {Bucket.BLOBS: known})
        return *copier.copy_blobs([blob]), copier.copied_bytes

    store.put(Bucket.BLOBS, blob.key, b"wrong")
    assert back_up({}) == ({}, {blob.key: "does not match its digest"}, 0)
    store.put(Bucket.BLOBS, blob.key, b"right")
    known, _, _ = back_up({})
    copy.write_bytes(b"rotten")
    assert back_up(known)[1:] == ({}, 5)
    store.put(Bucket.BLOBS, blob.key, b"wrong")
    assert back_up(known)[1:] == ({}, 0)
    assert copy.read_bytes() == b"right"


@pytest.mark.parametrize("erased", [False, True])
@pytest.mark.parametrize("kind", ["dataset.json", "_SUCCESS", "single"])
def test_datasets_of_the_inbox_are_not_ingested_again_after_a_restore(tmp_path: Path, erased: bool, kind: str) -> None:
    world, database = World(), tmp_path / "new.sqlite"
    world.drop("acme/", {"old.csv": b"1", "old/a.csv": b"1", "old/_SUCCESS": b""}, None)  # before the upgrade
    world.settle(sweeps=1)
    source = "acme/large.csv" if kind == "single" else "acme/iris/"
    key = source if kind == "single" else source + "large.csv"
    upload = world.store.start_multipart(Bucket.INBOX, key)  # its ETag is not that of the copy
    world.store.put_part(Bucket.INBOX, key, upload, 1, b"3,4")
    digest = sha256(b"3,4").digest()
    world.store.complete_multipart(Bucket.INBOX, key, upload, [digest])
    if kind != "single":
        world.drop(source, {kind: b""}, None)
    world.settle(sweeps=3)
    (asset,) = world.rows(sa.select(assets))
    if erased:
        world.govern("erase", asset.id, {"confirm": asset.id}, ADMIN)
    backup = copy_inbox(world.store, tmp_path)
    world.clock.time += 1000
    world.store.delete(Bucket.INBOX, [item.key for item in world.store.list(Bucket.INBOX)])

    def pause(seconds: float) -> None:
        world.clock.time += seconds

    found = restore_inbox(world.store, backup, pause)
    world.catalogue = SqlCatalogue(f"sqlite:///{database}")
    world.ports = rebuilt_on(world.ports, world.catalogue)
    rebuild(world.ports)
    mark_as_ingested(database, found)
    world.settle(sweeps=3)
    assert len(world.rows(sa.select(assets))) == 1
    assert erased or b'"registered"' in world.store.get(Bucket.INBOX, status_key(source))
