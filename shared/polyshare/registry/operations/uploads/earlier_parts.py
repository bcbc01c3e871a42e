"""Parts of large files and of packs that need no upload, because an earlier version has them."""

from __future__ import annotations

import json
import zlib
from collections.abc import Sequence
from contextlib import suppress
from hashlib import sha256
from itertools import groupby
from threading import Semaphore
from typing import Any

import sqlalchemy as sa

from polyshare.core.api import PackPatch
from polyshare.core.domain.assets import Caller
from polyshare.core.domain.hashing import SMALLEST_PART, part_range
from polyshare.core.domain.manifest import LARGEST_PACK, pack_path
from polyshare.errors import NotFound, Unavailable
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.tables import assets, files
from polyshare.registry.context import Ports
from polyshare.registry.operations.rule import NOT_ERASED, READABLE, caller_values
from polyshare.registry.operations.uploads.blobs import parts_key
from polyshare.registry.operations.uploads.damage import IS_MARKED
from polyshare.registry.ports import Bucket

_LARGEST_PART = 2 * SMALLEST_PART  # a part is in memory while it is copied
_COPIES = Semaphore(4)  # at a time in a process
_SECONDS = 20.0  # of copying for one request; the client uploads the other parts
_RENAMED = 3  # files to compare with one whose path is new


class EarlierParts:
    """Copies parts for one request.

    Each part passes through this process, so the store checks it like an uploaded one.
    """

    def __init__(self, ports: Ports, caller: Caller, asset: Asset) -> None:
        self._ports, self._caller, self._asset = ports, caller, asset
        self._until = ports.clock.now() + _SECONDS
        self._places: dict[str, dict[str, tuple[str, int, int]]] = {}  # path → digest → key, start, length

    def copy(self, path: str, key: str, multipart: str, part: int, digest: bytes) -> bool:
        """Store a part of a file's upload from the previous version. Returns False if that version lacks the part."""
        if self._asset.name is None or self._ports.clock.now() > self._until:
            return False
        if path not in self._places:
            self._places[path] = self._find(path)
        if (place := self._places[path].get(digest.hex())) is None:
            return False
        store = self._ports.store()
        with _COPIES, suppress(NotFound, Unavailable):  # erased meanwhile, or damaged
            data = store.get_range(Bucket.BLOBS, *place)
            if sha256(data).digest() == digest:
                store.put_part(Bucket.BLOBS, key, multipart, part, data)
                return True
        return False

    def assemble(self, key: str, size: int, digest: bytes, patch: PackPatch) -> bool:
        """Store a pack that is made from a patch. False if that does not give the digest."""
        store = self._ports.store()
        packs = sa.select(files.c.path, files.c.key).where(
            files.c.asset == self._earlier().where(assets.c.id == patch.asset).scalar_subquery(),
            files.c.part == "content",
            ~IS_MARKED,
            files.c.path.in_({pack_path(one.pack) for one in patch.ranges}),
        )
        keys = {row.path: row.key for row in self._rows(packs)}
        with _COPIES, suppress(NotFound, Unavailable, zlib.error):
            data = bytearray(zlib.decompressobj().decompress(patch.data, size + 1))
            for number, ranges in groupby(patch.ranges, lambda one: one.pack):
                if pack_path(number) not in keys or self._ports.clock.now() > self._until:
                    return False
                old = store.get_range(Bucket.BLOBS, keys[pack_path(number)], 0, LARGEST_PACK)
                for one in ranges:
                    if len(data) != size or self._ports.clock.now() > self._until:
                        return False
                    data[one.at : one.at + one.length] = old[one.start : one.start + one.length]
            if len(data) == size and sha256(data).digest() == digest:
                store.put(Bucket.BLOBS, key, bytes(data))
                return True
        return False

    def _earlier(self) -> sa.Select[Any]:
        """The assets that can be copied from."""
        return sa.select(assets.c.id).where(assets.c.organisation == self._asset.organisation, NOT_ERASED, READABLE)

    def _rows(self, query: sa.Select[Any]) -> Sequence[sa.Row[Any]]:
        with self._ports.catalogue.reading() as connection:
            return connection.execute(query, caller_values(self._caller, self._ports.clock.now())).all()

    def _find(self, path: str) -> dict[str, tuple[str, int, int]]:
        """The parts of the file at this path, or else of the largest files, in the newest version that is readable."""
        newest = (
            self._earlier()
            .where(assets.c.name == self._asset.name, assets.c.version.is_not(None))
            .order_by(assets.c.version.desc())
            .limit(1)
        )
        large = (
            sa.select(files.c.path, files.c.key, files.c.size)
            .where(files.c.asset == newest.scalar_subquery(), files.c.size > SMALLEST_PART)
            .where(files.c.part.in_(("content", "source")), ~IS_MARKED)
            .order_by((files.c.path == path).desc(), files.c.size.desc())
            .limit(_RENAMED)
        )
        rows = self._rows(large)
        found = {}
        for row in [row for row in rows if row.path == path] or rows:
            with suppress(NotFound, ValueError):
                for number, digest in enumerate(
                    json.loads(self._ports.store().get(Bucket.BLOBS, parts_key(row.key))), 1
                ):
                    start, length = part_range(row.size, number)
                    if length <= _LARGEST_PART:
                        found[digest] = row.key, start, length
        return found
