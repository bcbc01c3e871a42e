"""The user's cache of downloaded files, by SHA-256. Each use checks the hash, so a damaged file is downloaded again."""

from __future__ import annotations

import hashlib
import os
import secrets
import shutil
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from polyshare.core.disk.folder_cache import cache_limit

_BYTES = 10 * 1024**3
_BLOCK = 1024 * 1024


@dataclass(frozen=True, slots=True)
class Cache:
    """A folder of at most `limit` bytes. If it can't be written, it keeps nothing."""

    folder: Path
    limit: int = _BYTES

    @classmethod
    def of_user(cls, environ: Mapping[str, str] = os.environ) -> Cache:
        """The cache in the user's cache folder. Raises Misconfigured for an invalid size limit."""
        home = environ.get("XDG_CACHE_HOME") or Path.home() / ".cache"
        return cls(Path(home, "polyshare", "files"), cache_limit(_BYTES, environ))

    def has(self, sha256: str) -> bool:
        return os.path.isfile(self.folder / sha256)

    def copy(self, sha256: str, target: IO[bytes]) -> bool:
        """Write a file to `target`. False if it is missing or damaged."""
        try:
            source = (self.folder / sha256).open("rb")
        except OSError:
            return False
        state = hashlib.sha256()
        with source:
            while block := source.read(_BLOCK):
                state.update(block)
                target.write(block)
        with suppress(OSError):
            if state.hexdigest() == sha256:
                os.utime(self.folder / sha256)
            else:
                (self.folder / sha256).unlink()
        return state.hexdigest() == sha256

    def add(self, sha256: str, source: IO[bytes]) -> None:
        temporary = self.folder / f"{sha256}.{secrets.token_hex(4)}"
        with suppress(OSError):
            self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            try:
                with temporary.open("xb") as target:
                    shutil.copyfileobj(source, target, _BLOCK)
                temporary.replace(self.folder / sha256)
            finally:
                temporary.unlink(missing_ok=True)

    def make_room(self, size: int) -> bool:
        """Delete the least recently used files until `size` more bytes fit. False if they never would."""
        found = []
        with suppress(OSError):
            for entry in os.scandir(self.folder):
                with suppress(FileNotFoundError):
                    found.append((entry.stat().st_mtime_ns, entry.stat().st_size, entry.path))
        fits = size <= self.limit
        total = sum(used for _, used, _ in found) + (size if fits else 0)
        for _, used, path in sorted(found):
            if total <= self.limit:
                break
            total -= used
            with suppress(OSError):
                os.unlink(path)
        return fits
