"""Which files of the embedded object store are flushed to the disk."""

from __future__ import annotations

import os
import time
from pathlib import Path

import pytest

from polyshare.store.disk import Disk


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
    assert flushed == ["1.log"]
