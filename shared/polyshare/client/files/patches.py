"""Uploads only the changes of a pack, a tar file of small files, if most of its files are in the previous version.

A patch lists the byte ranges that the registry copies from the previous version's packs, and has the remaining bytes.
"""

from __future__ import annotations

import zlib
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import cached_property

from polyshare.core.api import PackPatch, PackRange
from polyshare.core.disk import tar
from polyshare.core.disk.folder import LocalSource
from polyshare.core.domain.listing import ListedFile
from polyshare.errors import PolyshareError

Previous = Callable[[], tuple[str, Iterator[ListedFile]]]  # an asset's id and its files; raises if there is none


class Patcher:
    """Compares packs, in their order, with the files of the previous version."""

    def __init__(self, previous: Previous | None) -> None:
        self._read = previous
        self._old: ListedFile | None = None

    def ranges(self, pack: LocalSource) -> list[PackRange]:
        """The byte ranges of a pack that the previous version has too. Empty if they are under three quarters of it."""
        found: list[PackRange] = []
        at = 0
        for file in pack.files:
            header = tar.header_size(file.path, file.size)
            length, old = header + file.size + -file.size % tar.BLOCK, self._find(file.path)
            if old is not None and old.pack is not None and old.sha256 == file.hashed.digest.sha256.hex():
                last, start = found[-1] if found else None, old.offset - header
                if last and (last.pack, last.start + last.length, last.at + last.length) == (old.pack, start, at):
                    last.length += length
                else:
                    found.append(PackRange(at=at, pack=old.pack, start=start, length=length))
            at += length
        return found if 4 * sum(one.length for one in found) >= 3 * at else []

    def patch(self, data: bytes, ranges: list[PackRange]) -> PackPatch | None:
        """The patch for a pack with these bytes."""
        if not ranges:
            return None
        rest = bytearray(data)
        for one in ranges:
            rest[one.at : one.at + one.length] = bytes(one.length)
        return PackPatch(asset=self._previous[0], ranges=ranges, data=zlib.compress(rest))

    def _find(self, path: str) -> ListedFile | None:
        while self._old is None or self._old.path < path:
            self._old = next(self._previous[1], None)
            if self._old is None:
                return None
        return self._old if self._old.path == path else None

    @cached_property
    def _previous(self) -> tuple[str, Iterator[ListedFile]]:
        with suppress(PolyshareError):
            if self._read is not None:
                return self._read()
        return "", iter(())
