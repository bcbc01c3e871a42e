import os
import shutil
from types import SimpleNamespace

import pytest

from polyshare.core.disk.folder_cache import FolderCache

SIZE = 100_000


@pytest.fixture
def disk(monkeypatch):
    disk = SimpleNamespace(free=2**40)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: disk)
    return disk


@pytest.fixture
def cache(tmp_path, disk):
    return FolderCache(tmp_path / "cache", 250_000)


def is_made(cache, key, size=SIZE):
    made, target = [], cache.folder.with_name("target")
    shutil.rmtree(target, ignore_errors=True)
    for entry in cache.folder.glob("*"):  # a second passes
        os.utime(entry, (0, entry.stat().st_mtime - 1))
    cache.fill(key, target, lambda folder: made.append((folder / "file").write_text(key * size)))
    assert (target / "file").read_text() == key * size
    return bool(made)


def test_the_least_recently_used_entry_goes_and_none_is_a_copy(cache, tmp_path):
    assert "".join(key for key in "abacab" if is_made(cache, key)) == "abcb"
    assert (tmp_path / "target/file").stat().st_nlink == 2


def test_too_large_an_entry_evicts_no_other(cache):
    assert [is_made(cache, "a"), is_made(cache, "b", 3 * SIZE), is_made(cache, "a")] == [True, True, False]


def test_a_full_disk_evicts_without_harm_to_a_user(cache, disk, tmp_path):
    is_made(cache, "a")
    disk.free = 2**30
    cache.trim()
    assert list(cache.folder.iterdir()) == []
    assert (tmp_path / "target/file").stat().st_size == SIZE


def test_an_incomplete_entry_is_made_again(cache):
    is_made(cache, "a")
    next(cache.folder.glob("*/file")).unlink()
    assert [is_made(cache, "a"), is_made(cache, "a")] == [True, False]


def test_a_failure_is_not_kept(cache, tmp_path):
    with pytest.raises(ZeroDivisionError):
        cache.fill("a", tmp_path / "failed", lambda _: 1 / 0)
    assert is_made(cache, "a")
