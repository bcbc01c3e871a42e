"""Measures the deleted data in SeaweedFS's volumes: the files to which it appends the chunks of objects.

A deleted chunk stays in its volume until a *vacuum* copies the volume without it.
"""

from __future__ import annotations

import json
import os
import struct
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

_HEADER, _CHUNK_FRAME = 8, 28  # bytes, in version 3 of the volume format
_ENTRIES = {4: struct.Struct(">Q4xi"), 5: struct.Struct(">Q5xi")}  # key, offset and size, by the bytes of the offset


@dataclass(frozen=True, slots=True)
class Volume:
    """A volume as it was when it was listed. Its methods raise OSError."""

    path: Path
    size: int
    changed: int  # in nanoseconds

    @property
    def number(self) -> str:
        return self.path.stem.rpartition("_")[2]

    def revision(self) -> bytes:
        """The header, which counts the vacuums."""
        with self.path.open("rb") as file:
            return file.read(_HEADER)

    def deleted_bytes(self) -> int:
        """The size of the deleted chunks. Unlike `is_clean`, this is reliable while the store writes."""
        written, live = self._chunk_bytes()
        return written - live

    def is_clean(self) -> bool:
        """Whether the file has nothing but live chunks."""
        _, live = self._chunk_bytes()
        return self.size == _HEADER + live

    def _chunk_bytes(self) -> tuple[int, int]:
        """The size of all chunks that were written, and of the live ones."""
        written, live = 0, {}
        for key, size in self._entries():
            live[key] = _stored_size(size)
            written += live[key]
        return written, sum(live.values())

    def _entries(self) -> Iterable[tuple[int, int]]:
        """The key and the size of each chunk that was written. A negative size deletes its key."""
        index = self.path.with_suffix(".idx").read_bytes()
        if not index:
            return []
        description = json.loads(self.path.with_suffix(".vif").read_bytes())
        entry = _ENTRIES[description["bytesOffset"]]
        whole = len(index) - len(index) % entry.size
        return entry.iter_unpack(index[:whole])


def list_volumes(folder: Path, suffix: str = ".dat") -> list[Volume]:
    found = []
    for entry in os.scandir(folder):
        if entry.name.endswith(suffix):
            with suppress(FileNotFoundError):  # a vacuum has replaced it
                status = entry.stat()
                found.append(Volume(Path(entry.path), status.st_size, status.st_mtime_ns))
    return found


def _stored_size(size: int) -> int:
    return (size + _CHUNK_FRAME) // 8 * 8 + 8 if size >= 0 else 0
