"""Folders that hostile code has written to."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

import pytest

from polyshare.errors import Unavailable
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.supervision import scratch


def test_any_folder_is_removed_without_programs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    made, kept = tmp_path / "made", tmp_path / "kept"
    kept.mkdir()
    (kept / "file").touch()
    (made / "a" / "b").mkdir(parents=True)
    (made / "a" / "link").symlink_to(kept)
    (made / "a" / "b" / "file").touch()
    deep = os.open(made, os.O_RDONLY)
    for _ in range(3000):  # longer than any path may be
        os.mkdir("x" * 50, dir_fd=deep)
        inner = os.open("x" * 50, os.O_RDONLY, dir_fd=deep)
        os.close(deep)
        deep = inner
    os.close(deep)
    (made / "a" / "b").chmod(0)
    monkeypatch.setenv("PATH", "")
    scratch.remove_scratch(made)
    assert shutil.which("rm") is None
    assert not made.exists()
    assert (kept / "file").exists()
    scratch.remove_scratch(made)


def test_a_folder_that_becomes_a_link_meanwhile_is_not_followed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    made, kept, rename = tmp_path / "made", tmp_path / "kept", os.rename
    kept.mkdir()
    (kept / "file").touch()
    (made / "a" / "b").mkdir(parents=True)

    def swap(source: str, target: str, **where: int) -> None:
        (made / "a" / "b").rmdir()
        (made / "a" / "b").symlink_to(kept)
        rename(source, target, **where)

    monkeypatch.setattr(os, "rename", swap)
    with pytest.raises(Unavailable):
        scratch.remove_scratch(made)
    assert (kept / "file").exists()


def test_deleted_files_count_although_others_free_space(tmp_path):
    (tmp_path / "job").mkdir()
    (tmp_path / "other").write_bytes(b"1" * 2**25)
    meter = scratch.Meter([tmp_path / "job"], Limits(disk_bytes=2**20))
    (tmp_path / "other").unlink()
    with (tmp_path / "job/kept").open("wb", buffering=0) as file:
        os.unlink(file.name)
        file.write(b"1" * 2**21)
        assert "deleted files" in meter.check((os.getpid(),)).reason
