"""The disk of SeaweedFS: its free space, and syncing files to it, which SeaweedFS never does itself."""

from __future__ import annotations

import os
import shutil
import threading
import time
from contextlib import suppress

from polyshare.disk.private_files import sync
from polyshare.errors import Unavailable

_COARSE = 1.0  # seconds by which a file's time can lag behind
_SECONDS = 60.0  # a sync can write gigabytes
_RESERVE = 0.01  # SeaweedFS stops writing when less than this share of its disk is free


def free_bytes(folder: str) -> int:
    """The bytes that a store in this folder can still write."""
    disk = shutil.disk_usage(folder)
    return max(disk.free - int(disk.total * _RESERVE), 0)


class Disk:
    """The files of a bucket: its volumes, and the store's index.

    Only these are synced, because other programs can write gigabytes to the same disk.
    """

    def __init__(self, folder: str, bucket: str) -> None:
        self._folder, self._volumes, self._lock, self._flushed = folder, f"{bucket}_", threading.Lock(), 0.0
        self._synced: dict[str, tuple[int, int, int]] = {}  # recently changed files, as they were before their sync

    def flush(self) -> None:
        """Earlier writes survive a power failure after this."""
        with self._lock:
            began, synced = time.time(), {}
            for folder, _, names in os.walk(self._folder):
                if folder == self._folder:
                    names = [name for name in names if name.startswith(self._volumes)]
                for path in (folder, *(f"{folder}/{name}" for name in names)):
                    with suppress(FileNotFoundError):  # the store tidies up
                        if (status := os.stat(path)).st_mtime >= self._flushed:
                            synced[path] = status.st_ino, status.st_size, status.st_mtime_ns
                            # SeaweedFS only appends, so a write changes a file's size, even if not its time.
                            if path == folder or synced[path] != self._synced.get(path):
                                sync(path)
            self._flushed, self._synced = began - _COARSE, synced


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
