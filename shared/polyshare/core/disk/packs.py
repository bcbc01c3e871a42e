"""Packs: many small files travel together in ordinary tar files. `domain.listing` says how they are listed.

The files' digests decide where a pack ends, as in content-defined chunking. So the same files give the same packs, and
a new version of a dataset has new packs only where files changed.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import TypeVar

from polyshare.core.disk import tar
from polyshare.core.domain.hashing import Digest
from polyshare.core.domain.listing import ListedFile, member
from polyshare.core.domain.manifest import LARGEST_PACK, Entry, check_path, leaf, pack_path
from polyshare.errors import Invalid, Mismatch

LARGEST_FILE = 1024 * 1024  # larger files are objects of their own
FEWEST = 100  # with fewer small files than this, nothing is packed
_READ, _GAP = 16 * 1024 * 1024, 16 * 1024  # bytes read at once; unwanted bytes that are cheaper than a request
T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Pack:
    """A finished pack: its entry in the manifest, and the index of its first file among the packed ones."""

    entry: Entry
    first: int


class Packer:
    """Assigns small files, in the order of their paths, to packs."""

    def __init__(self, total: int) -> None:
        """`total` is the size of all these files: large datasets have larger packs."""
        self.packs: list[Pack] = []
        self._typical = 128 * 1024
        while total >= 512 * self._typical and self._typical < LARGEST_PACK // 2:
            self._typical *= 4
        self._count = self._first = self._size = 0
        self._members = hashlib.sha256()

    def add(self, path: str, size: int, sha256: bytes) -> ListedFile:
        header = tar.header_size(path, size)
        needed = header + size + -size % tar.BLOCK
        if self._size and self._size + needed + len(tar.END) > LARGEST_PACK:
            self.close()
        file = ListedFile(path, size, sha256.hex(), pack=len(self.packs), offset=self._size + header)
        self._members.update(member(file.leaf, file.offset))
        self._count, self._size = self._count + 1, self._size + needed
        if int.from_bytes(sha256[-8:], "big") % self._typical < header + size:
            self.close()
        return file

    def close(self) -> None:
        """Finish the last pack."""
        if self._size:
            digest = Digest(self._size + len(tar.END), self._members.digest())
            self.packs.append(Pack(Entry(pack_path(len(self.packs)), digest), self._first))
            self._first, self._size, self._members = self._count, 0, hashlib.sha256()


def check(data: bytes, digest: bytes) -> None:
    """Raises Mismatch unless `data` is a tar file of exactly the files that the manifest's `digest` covers."""
    position, members = 0, hashlib.sha256()
    try:
        while len(data) - position > len(tar.END):
            path, size, start = tar.parse(data, position)
            found = hashlib.sha256(data[start : start + size]).hexdigest()
            members.update(member(leaf(check_path(path), size, found), start))
            position = start + size + -size % tar.BLOCK
    except (ValueError, Invalid) as error:
        raise Mismatch(f"a pack is not a tar file in polyshare's form: {error}") from error
    if data[position:] != tar.END or members.digest() != digest:
        raise Mismatch("a pack has other files than the list: did a file change?")


def runs(files: Iterable[tuple[int, int, T]]) -> Iterator[tuple[int, int, list[tuple[int, T]]]]:
    """Group parts of an object (offset, size, item) into ranges to read at once.

    Yields (start, length, [(position in the range, item)]).
    """
    run: list[tuple[int, T]] = []
    start = end = 0
    for offset, size, item in files:
        if run and (offset - end > _GAP or offset + size - start > _READ):
            yield start, end - start, run
            run = []
        if not run:
            start = offset
        run.append((offset - start, item))
        end = offset + size
    if run:
        yield start, end - start, run
