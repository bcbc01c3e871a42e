"""A bounded cache of folders: resolved requirements, installed wheels, and the verified inputs of jobs.

The caller gets hard links to an entry's files. So the files need no second copy, and any process can evict the entry at
any time.
"""

from __future__ import annotations

import hashlib
import json
import os
import secrets
import shutil
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from polyshare.errors import Misconfigured

_GIB = 1024**3
_RUNNER_BYTES = 100 * _GIB
_LEFT_FREE = 4 * _GIB  # the disk keeps this much free space, plus as much as the cache occupies
_BLOCK = 4096  # bytes that a file takes at least


def cache_limit(default: int, environ: Mapping[str, str] = os.environ) -> int:
    """Returns the cache's size limit in bytes: POLYSHARE_CACHE_BYTES, or else `default`. Raises Misconfigured."""
    limit = environ.get("POLYSHARE_CACHE_BYTES") or str(default)
    if not limit.isdecimal():
        raise Misconfigured(f"POLYSHARE_CACHE_BYTES is {limit[:50]!r}: set it to a number of bytes, or to 0")
    return int(limit)


@dataclass(frozen=True, slots=True)
class FolderCache:
    """A cache whose entries are folders named `<digest of the key>.<size in bytes>`.

    If the cache can't be written, it keeps nothing.
    """

    folder: Path
    limit: int  # bytes

    @classmethod
    def of_runner(cls, spool: Path) -> FolderCache:
        return cls(spool / "cache", cache_limit(_RUNNER_BYTES))

    def fill(self, key: object, target: Path, make: Callable[[Path], None]) -> None:
        """Create the folder `target` from the entry for `key`. If there is no such entry, `make` fills the folder.

        Nobody may change the folder's files, because the cache shares them.

        `key` is JSON, and must cover everything that decides the content.
        """
        digest = hashlib.sha256(json.dumps(key).encode()).hexdigest()
        if self._take(digest, target):
            return
        target.mkdir(parents=True)
        make(target)
        if self.limit:
            self._keep(digest, target)

    def size(self) -> int:
        return sum(map(_size, self._entries()))

    def trim(self) -> None:
        """Evict the least recently used entries, until the rest fit the limit and leave room on the disk."""
        with suppress(OSError):
            entries = sorted(self._entries(), key=os.path.getmtime)
            while entries and not self._fits(sum(map(_size, entries))):
                self._evict(entries.pop(0))

    def clear(self) -> None:
        """Evict all entries, and remove the temporary folders that a killed process has left."""
        for entry in self.folder.glob("*"):
            self._evict(entry)

    def _entries(self) -> list[Path]:
        return list(self.folder.glob("*.*"))

    def _fits(self, size: int) -> bool:
        return size <= min(self.limit, shutil.disk_usage(self.folder).free - _LEFT_FREE)

    def _take(self, digest: str, target: Path) -> bool:
        for entry in self.folder.glob(f"{digest}.*"):
            with suppress(OSError):
                os.utime(entry)
                if self.limit and _link_tree(entry, target) == _size(entry):  # else it is damaged, or being evicted
                    return True
            shutil.rmtree(target, ignore_errors=True)
            self._evict(entry)
        return False

    def _keep(self, digest: str, made: Path) -> None:
        draft = self.folder / secrets.token_hex(8)
        with suppress(OSError):
            self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            size = _link_tree(made, draft)
            if self._fits(size):
                draft.rename(self.folder / f"{digest}.{size}")
        shutil.rmtree(draft, ignore_errors=True)
        self.trim()

    def _evict(self, entry: Path) -> None:
        with suppress(OSError):
            shutil.rmtree(entry.rename(self.folder / secrets.token_hex(8)))


def _size(entry: Path) -> int:
    size = entry.suffix[1:]
    return int(size) if size.isdecimal() else 0


def _link_tree(source: str | Path, target: str | Path) -> int:
    """Recreates a folder with hard links, and returns its size.

    Files are copied if they can't be linked, as between two disks.
    """
    size = _BLOCK
    os.mkdir(target)
    with os.scandir(source) as entries:
        for entry in entries:
            new = f"{target}/{entry.name}"
            if entry.is_dir(follow_symlinks=False):
                size += _link_tree(entry.path, new)
            elif entry.is_file(follow_symlinks=False):
                size += _BLOCK + entry.stat().st_size
                try:
                    os.link(entry.path, new)
                except OSError:
                    shutil.copy(entry.path, new)
    return size
