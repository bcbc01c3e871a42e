"""The reserve on SeaweedFS's disk, which keeps reads, revocations, erasures and vacuums working on a full disk.

The reserve is a file, so that neither uploads nor other programs can take its space. It shrinks when the registry needs
the space, and grows again when space is free. Uploads must leave room for the whole file, and for the *working space*
of the database, the journal, the ledger and the logs.

A *vacuum* frees the space of deleted objects by copying one of SeaweedFS's volume files without them.
"""

from __future__ import annotations

import os
import shutil
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from polyshare.core.disk.full import NO_SPACE
from polyshare.core.disk.private_files import sync
from polyshare.core.waiting import polls
from polyshare.registry.store.volumes import list_volumes

_MIB = 1024 * 1024
_BLOCK = 512  # bytes, in st_blocks
_MEASURING_SECONDS = 0.3
_FILE = "reserve"
_VACUUM_COPY = ".cpd"
_STORE_SHARE = 0.01  # `weed mini` refuses all writes, also to the journal, when less of its disk is free
_VOLUME_SHARE, _VOLUME_SIZES = 0.01, [size * _MIB for size in (64, 128, 256, 512, 1024)]  # as `weed mini` chooses
_WORKING_SHARE, _LEAST_WORKING, _MOST_WORKING = 0.05, 16 * _MIB, 256 * _MIB
# If the room for uploads exceeds _ROOMY, no writer can fill it between two checks of `guard`. The file then shrinks to
# _FOR_RECALLS, which is enough for revocations and erasures after a program has claimed all space at once. That keeps
# copies of the folder small, and leaves the disk to other registries.
_ROOMY = 4 * 1024 * _MIB
_FOR_RECALLS = 32 * _MIB
_STARVED = 2 * _MIB  # with less free space, writes may have failed


@dataclass(frozen=True, slots=True)
class Space:
    """The state of the store's disk, in bytes."""

    total: int
    free: int
    held: int = 0  # the bytes of the reserve's file
    copied: int = 0  # the bytes that a running vacuum has copied
    largest_volume: int = 0

    @classmethod
    def of(cls, folder: Path) -> Space:
        """Measure the disk of the store's folder. Raises OSError."""
        largest = max((volume.size for volume in list_volumes(folder)), default=0)
        # While the reserve or a vacuum's copy changes, its bytes could count twice or not at all. So repeat the
        # measurement until their sizes are stable.
        for _ in polls(_MEASURING_SECONDS, pause=0.01):
            held, copied = _taken(folder)
            disk = shutil.disk_usage(folder)
            if abs(sum(_taken(folder)) - held - copied) < _MIB:
                break
        return cls(disk.total, disk.free, held, copied, largest)

    @property
    def store_minimum(self) -> int:
        """The free space below which `weed mini` writes nothing."""
        return int(self.total * _STORE_SHARE)

    @property
    def working(self) -> int:
        """The space for the database, the journal, the ledger and the logs."""
        return min(max(int(self.total * _WORKING_SHARE), _LEAST_WORKING), _MOST_WORKING)

    @property
    def kept_free(self) -> int:
        return self.store_minimum + self.working

    @property
    def whole_reserve(self) -> int:
        """The reserve's full size: enough to keep working, and to vacuum a volume, on an otherwise full disk."""
        fitting = (size for size in _VOLUME_SIZES if size >= self.total * _VOLUME_SHARE)
        volume_limit = next(fitting, _VOLUME_SIZES[-1])
        return self.kept_free + max(volume_limit, self.largest_volume) + self.working

    @property
    def for_uploads(self) -> int:
        return max(self.free + self.held + self.copied - self.whole_reserve - self.kept_free, 0)

    @property
    def is_tight(self) -> bool:
        """Whether half of the working space is used up."""
        return self.free < self.store_minimum + self.working // 2

    @property
    def is_starved(self) -> bool:
        return self.free < _STARVED


class Reserve:
    """The reserve's file in the folder of the volumes. Thread-safe; the methods raise OSError."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.file = folder / _FILE
        self._lock = threading.Lock()
        self._is_lent = False

    def refill(self) -> None:
        """Grow or shrink the file to the size that it should have, as far as the working space stays free."""
        with self._lock:
            if self._is_lent:
                return
            space = Space.of(self.folder)
            has_grown = space.held > _FOR_RECALLS + _MIB
            roomy = 2 * _ROOMY if has_grown else _ROOMY  # the gap keeps the file from growing and shrinking in turn
            wanted = _FOR_RECALLS if space.for_uploads > roomy else space.whole_reserve
            affordable = min(wanted, space.held + space.free - space.kept_free)
            if space.held > wanted + _MIB:
                self._shrink(wanted)
            elif affordable > space.held + _MIB:
                self._grow(affordable)

    def release(self, size: int = 0) -> None:
        """Shrink the file until the working space and `size` more bytes are free, or the file is empty."""
        with self._lock:
            space = Space.of(self.folder)
            missing = space.kept_free + size - space.free
            if missing > 0 and space.held:
                self._shrink(max(space.held - missing, 0))

    @contextmanager
    def lend(self, size: int) -> Iterator[None]:
        """Shrink the reserve so that up to `size` more bytes are free, and don't refill it during the `with` block."""
        had_file = self.file.exists()
        self._is_lent = True
        try:
            self.release(size)
            yield
        finally:
            self._is_lent = False
            if had_file:
                self.refill()

    def _shrink(self, size: int) -> None:
        os.truncate(self.file, size)
        sync(self.file)  # ext4 frees the blocks only with its next commit

    def _grow(self, size: int) -> None:
        if sys.platform == "win32":  # the store does not run there
            return
        self.file.touch(mode=0o600)
        with self.file.open("r+b") as file:
            try:
                os.posix_fallocate(file.fileno(), 0, size)
            except OSError as error:
                if error.errno not in NO_SPACE:  # another writer was faster
                    raise


def _taken(folder: Path) -> tuple[int, int]:
    """The bytes of the reserve's file, and of a vacuum's copy. A copied file can be sparse, so its blocks count."""
    if sys.platform == "win32":
        return 0, 0
    copied = sum(copy.size for copy in list_volumes(folder, _VACUUM_COPY))
    try:
        return (folder / _FILE).stat().st_blocks * _BLOCK, copied
    except FileNotFoundError:
        return 0, copied
