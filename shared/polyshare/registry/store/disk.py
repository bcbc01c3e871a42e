"""The disk of SeaweedFS: its free space, and syncing files to it, which SeaweedFS never does itself."""

from __future__ import annotations

import os
import stat
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from pathlib import Path

from polyshare.core.disk.private_files import sync
from polyshare.errors import Unavailable
from polyshare.registry.store.reserve import Space

DISK_IS_FULL = (
    "the registry's disk is full, so it refuses uploads: prune or erase old versions (see polyshare usage), or free"
    " other space on that disk"
)
FREE_PATH = "/free_bytes"  # the route at which `store.sync` reports the free space
_COARSE = 1.0  # seconds by which a file's time can lag behind
_SECONDS = 60.0  # a sync can write gigabytes
_FREE_SECONDS = 0.5  # a readiness probe waits for this answer
_SYNCS_AT_ONCE = 8  # one object changes about five files, and the disk commits concurrent syncs together
_Version = tuple[int, int, int]  # of a file: inode, size, and time of modification


def free_bytes(folder: str) -> int:
    """The free space for uploads to a store in this folder, without the space that `store.reserve` keeps back."""
    return Space.of(Path(folder)).for_uploads


def is_starved(folder: str) -> bool:
    """Whether the disk is so full that a store in this folder writes nothing."""
    return Space.of(Path(folder)).is_starved


def remote_free_bytes(url: str) -> int | None:
    """The `free_bytes` of a store in another pod, where store.sync runs; None if that doesn't answer."""
    import httpx

    try:
        answer = httpx.get(url + FREE_PATH, timeout=_FREE_SECONDS, trust_env=False, verify=url.startswith("https:"))
        return int(answer.raise_for_status().text)
    except (httpx.HTTPError, ValueError):
        return None


class Disk:
    """Syncs the files of one bucket to disk: the bucket's volumes, and the store's index.

    Only these are synced, because other programs can write gigabytes to the same disk.
    """

    def __init__(self, folder: str, bucket: str) -> None:
        self._folder, self._volumes, self._lock, self._flushed = folder, f"{bucket}_", threading.Lock(), 0.0
        self._synced: dict[str, _Version] = {}  # recently changed files, as they were before their sync
        self._threads = ThreadPoolExecutor(_SYNCS_AT_ONCE, thread_name_prefix="sync")

    def flush(self) -> None:
        """Sync the files that have changed, so that earlier writes survive a power failure."""
        with self._lock:
            began = time.time()
            recent, due = {}, []
            for path in self._paths():
                with suppress(FileNotFoundError):  # the store may have deleted the file since it was listed
                    status = os.stat(path)
                    if status.st_mtime < self._flushed:
                        continue
                    recent[path] = status.st_ino, status.st_size, status.st_mtime_ns
                    # SeaweedFS only appends, so a write changes a file's size, even if not its time.
                    if stat.S_ISDIR(status.st_mode) or recent[path] != self._synced.get(path):
                        due.append(path)
            syncs, _ = wait([self._threads.submit(_sync_if_present, path) for path in due])
            for finished in syncs:
                finished.result()  # raises its error
            self._flushed, self._synced = began - _COARSE, recent

    def _paths(self) -> Iterator[str]:
        """The store's folder, the bucket's volumes in it, and everything in its subfolders."""
        yield self._folder
        for entry in _entries(self._folder):
            if entry.is_dir(follow_symlinks=False) or entry.name.startswith(self._volumes):
                yield from _tree(entry)


def _tree(entry: os.DirEntry[str]) -> Iterator[str]:
    """The paths of a file, or of a folder and its contents. os.walk takes twice as long."""
    yield entry.path
    if entry.is_dir(follow_symlinks=False):
        for inner in _entries(entry.path):
            yield from _tree(inner)


def _entries(folder: str) -> list[os.DirEntry[str]]:
    try:
        return list(os.scandir(folder))
    except FileNotFoundError:
        return []


def _sync_if_present(path: str) -> None:
    with suppress(FileNotFoundError):
        sync(path)


class RemoteDisk:
    """The `Disk` of a store in another pod, where store.sync runs."""

    def __init__(self, url: str, bucket: str) -> None:
        self._url = f"{url}/{bucket}"

    def flush(self) -> None:
        """Raises Unavailable."""
        import httpx

        is_tls = self._url.startswith("https:")  # loading certificates takes longer than a sync
        try:
            httpx.post(self._url, timeout=_SECONDS, trust_env=False, verify=is_tls).raise_for_status()
        except httpx.HTTPError as error:
            raise Unavailable(f"the object store did not sync its files to disk: {error}") from error
