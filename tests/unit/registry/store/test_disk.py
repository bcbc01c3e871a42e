"""Which files of the embedded object store are flushed to the disk."""

from __future__ import annotations

import os
import threading
import time
from pathlib import Path

import pytest

from harness.fakes.ledger import FakeLedger
from harness.machines.small_disk import mounted
from harness.worlds.world import settings_for
from polyshare.errors import Unavailable
from polyshare.registry.bootstrap import open_store
from polyshare.registry.ports import Bucket
from polyshare.registry.store.disk import Disk, free_bytes, remote_free_bytes
from polyshare.registry.store.sync import server


def test_only_what_changed_in_the_bucket_is_flushed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    flushed: list[str] = []
    monkeypatch.setattr(os, "fsync", lambda file: flushed.append(Path(os.readlink(f"/proc/self/fd/{file}")).name))
    (tmp_path / "index").mkdir()
    for name in ("blobs_1.dat", "other_2.dat", "index/1.log"):
        (tmp_path / name).write_bytes(b"1")
    disk = Disk(str(tmp_path), "blobs")
    disk.flush()
    assert sorted(flushed) == sorted([tmp_path.name, "index", "blobs_1.dat", "1.log"])
    for path in (tmp_path, tmp_path / "index", tmp_path / "blobs_1.dat"):
        os.utime(path, (time.time() - 60,) * 2)
    flushed.clear()
    disk.flush()
    assert flushed == []
    log = tmp_path / "index/1.log"
    before = log.stat().st_mtime_ns
    log.write_bytes(b"12")
    os.utime(log, ns=(before, before))  # within one tick of the file system's clock
    disk.flush()
    assert flushed == ["1.log"]


def test_a_store_in_another_pod_is_flushed_or_the_write_fails(tmp_path, monkeypatch):
    flushed = []
    monkeypatch.setattr(os, "fsync", lambda file: flushed.append(Path(os.readlink(f"/proc/self/fd/{file}")).name))
    (tmp_path / "polyshare-journal_1.dat").write_bytes(b"1")
    with server(str(tmp_path), "127.0.0.1", 0) as beside:
        threading.Thread(target=beside.serve_forever, args=(0.01,), daemon=True).start()
        urls = {"s3_endpoint": "http://127.0.0.1:9", "s3_sync_url": f"http://127.0.0.1:{beside.server_port}"}
        store = open_store(settings_for(FakeLedger(), **urls))
        store.flush(Bucket.JOURNAL)
        assert "polyshare-journal_1.dat" in flushed
        monkeypatch.setattr(os, "fsync", lambda file: os.close(-1))
        with pytest.raises(Unavailable, match="did not sync"):
            store.flush(Bucket.BLOBS)
        beside.shutdown()


def test_a_store_in_another_pod_reports_its_room_for_uploads(tmp_path):
    with mounted(tmp_path / "disk", 200) as folder, server(str(folder), "127.0.0.1", 0) as beside:
        threading.Thread(target=beside.serve_forever, args=(0.01,), daemon=True).start()
        url = f"http://127.0.0.1:{beside.server_port}"
        assert remote_free_bytes(url) == free_bytes(str(folder)) > 0
        beside.shutdown()
    assert remote_free_bytes(url) is None


def test_files_are_synced_at_once(tmp_path, monkeypatch):
    for name in ("blobs_1.dat", "blobs_1.idx"):
        (tmp_path / name).write_bytes(b"1")
    both_files_and_their_folder = threading.Barrier(3, timeout=10)
    arrivals = []
    monkeypatch.setattr(os, "fsync", lambda file: arrivals.append(both_files_and_their_folder.wait()))
    Disk(str(tmp_path), "blobs").flush()
    assert len(arrivals) == 3


def test_files_are_synced_again_after_a_failure(tmp_path, monkeypatch):
    for name in ("blobs_1.dat", "blobs_1.idx"):
        (tmp_path / name).write_bytes(b"1")
    disk, synced = Disk(str(tmp_path), "blobs"), []
    monkeypatch.setattr(os, "fsync", lambda file: os.close(-1))
    with pytest.raises(OSError, match="Bad file descriptor"):
        disk.flush()
    monkeypatch.setattr(os, "fsync", synced.append)
    disk.flush()
    assert len(synced) == 3
