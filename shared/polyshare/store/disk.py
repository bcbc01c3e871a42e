"""Syncs the files of the embedded object store to disk. SeaweedFS never does."""

from __future__ import annotations

import os
import threading
import time
from contextlib import suppress

from polyshare.private_files import sync

_COARSE = 1.0  # seconds by which a file's time can lag behind


class Disk:
    """The files of a bucket: its volumes, and the store's index.

    Only these are synced, because other programs can write gigabytes to the same disk.
    """

    def __init__(self, folder: str, bucket: str) -> None:
        self._folder, self._volumes, self._lock, self._flushed = folder, f"{bucket}_", threading.Lock(), 0.0

    def flush(self) -> None:
        """Earlier writes survive a power failure after this."""
        with self._lock:
            began = time.time()
            for folder, _, names in os.walk(self._folder):
                if folder == self._folder:
                    names = [name for name in names if name.startswith(self._volumes)]
                for path in (folder, *(f"{folder}/{name}" for name in names)):
                    with suppress(FileNotFoundError):  # the store tidies up
                        if os.stat(path).st_mtime >= self._flushed:
                            sync(path)
            self._flushed = began - _COARSE
