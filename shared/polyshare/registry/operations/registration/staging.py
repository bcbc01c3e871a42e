"""Stores the files that arrive in the body of a request, before their digests are known.

They go to the store below the prefix of a reserved id. So `sweep` deletes them after a crash, and erasure finds them.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from hashlib import sha256
from io import BytesIO
from typing import Self

import msgspec
import sqlalchemy as sa

from polyshare.core.api import File
from polyshare.core.domain.assets import Caller, Kind, Visibility
from polyshare.core.domain.hashing import SMALLEST_PART
from polyshare.errors import Conflict, PolyshareError
from polyshare.registry.catalogue.locks import lock_asset
from polyshare.registry.catalogue.tables import multiparts, uploads
from polyshare.registry.context import Ports
from polyshare.registry.operations.reading.content import read
from polyshare.registry.operations.registration.register import uploading
from polyshare.registry.operations.registration.reserve import is_reserved, redeem, reserve
from polyshare.registry.operations.storage.room import check_room
from polyshare.registry.operations.tallies import counting_refusal
from polyshare.registry.operations.uploads.blobs import is_of_pack, parts_key, prefix
from polyshare.registry.operations.uploads.parts import start_multiparts
from polyshare.registry.ports import Bucket


class Staging:
    """Register an asset with `id` and `stored` inside the `with` block. At its end, unused blobs are deleted."""

    def __init__(
        self, ports: Ports, caller: Caller, kind: Kind, organisation: str, reserved: str = "", *, announced: int = 0
    ) -> None:
        """`announced` is the length of the request, if it is known. Raises TooLarge if that does not fit."""
        with counting_refusal(ports):
            check_room(ports, organisation, announced)
        self._announced, self._received = announced, 0
        self._ports, self._caller, self._kind, self._organisation = ports, caller, kind, organisation
        self.id, self._is_own = reserved, not reserved  # reserved with the first blob
        self.stored: dict[str, str] = {}  # path → key
        self._keys: list[str] = []
        self._block = BytesIO()  # of `keep`
        self._blocks: list[str] = []

    @property
    def organisation(self) -> str:
        return self._organisation

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        try:
            if self.id:
                self._clean()
        except PolyshareError as error:
            logging.getLogger("polyshare").warning("unused files of %s remain: %s", self.id, error.message)

    def add(self, path: str, content: Iterable[bytes], name: str = "") -> File:
        """Store a file, with one part in memory at a time. Raises TooLarge, and Conflict after a cancellation."""
        store, key, multipart = self._ports.store(), self._new_key(name), ""
        size, whole, digests = 0, sha256(), list[bytes]()
        for data, is_last in _parts(content):
            self._check_reserved()
            self._check_room(len(data))
            size += len(data)
            whole.update(data)
            if is_last and not multipart:
                store.put(Bucket.BLOBS, key, data)
            else:
                multipart = multipart or start_multiparts(self._ports, self.id, {key})[key]
                digests.append(sha256(data).digest())
                store.put_part(Bucket.BLOBS, key, multipart, len(digests), data)
            del data
        parts = [digest.hex() for digest in digests]
        if multipart:
            store.complete_multipart(Bucket.BLOBS, key, multipart, digests)
            store.put(Bucket.BLOBS, parts_key(key), msgspec.json.encode(parts))
            with self._ports.catalogue.transaction(flushed=False) as connection:
                connection.execute(multiparts.delete().where(multiparts.c.key == key))
        self.stored[path] = key
        return File(path=path, size=size, digest=f"sha256:{whole.hexdigest()}", parts=parts)

    def copy(self, path: str, key: str, size: int) -> None:
        """Store a copy of a blob. A pack keeps the end of its key, which has the digests of its files and its bytes."""
        self.add(path, read(self._ports, key, size), key.rpartition("/")[2] if is_of_pack(key) else "")

    def keep(self, data: bytes) -> Callable[[], bytes]:
        """Set a small file aside, and return a function that reads it back.

        Such files go to the store together, when they fill a part.
        """
        if self._block.tell() + len(data) > SMALLEST_PART:
            self._blocks.append(self._new_key())
            self._ports.store().put(Bucket.BLOBS, self._blocks[-1], self._block.getvalue())
            self._block = BytesIO()
        return partial(self._read, len(self._blocks), self._block.tell(), self._block.write(data))

    def _read(self, block: int, start: int, size: int) -> bytes:
        if size and block < len(self._blocks):
            return self._ports.store().get_range(Bucket.BLOBS, self._blocks[block], start, size)
        return bytes(self._block.getbuffer()[start : start + size])

    def _new_key(self, name: str = "") -> str:
        """A key for a new blob, under the reserved id.

        No URL is ever signed for a random key, so nobody can replace its bytes.
        """
        ports, seconds = self._ports, self._ports.settings.upload_seconds
        self.id = self.id or reserve(
            ports, self._caller, self._kind, self._organisation, visibility=Visibility.PRIVATE, seconds=seconds
        )
        name = name or f"sent-{ports.random.bytes(16).hex()}"
        self._keys.append(prefix(self._organisation, self.id) + name)
        return self._keys[-1]

    def _check_room(self, size: int) -> None:
        """Raises TooLarge if the next part doesn't fit.

        Only bytes beyond the request's announced length need this check.
        """
        stored, self._received = self._received, self._received + size
        if self._received > self._announced:
            with counting_refusal(self._ports):
                check_room(self._ports, self._organisation, self._received, stored=stored)

    def _check_reserved(self) -> None:
        with self._ports.catalogue.reading() as connection:
            if not is_reserved(uploading(connection, self._caller, self.id)):
                raise Conflict(f"{self.id} is no longer reserved: see its status")

    def _clean(self) -> None:
        store, mine = self._ports.store(), multiparts.c.key.in_(self._keys)
        with self._ports.catalogue.reading() as connection:
            used = connection.scalar(sa.select(uploads.c.reused).where(uploads.c.id == self.id)) or {}
            unfinished = connection.execute(sa.select(multiparts).where(mine)).all()
        unused = sorted(set(self._keys) - set(used.values()))
        if not unused:
            return
        for row in unfinished:
            store.abort_multipart(Bucket.BLOBS, row.key, row.multipart)
        store.delete(Bucket.BLOBS, [*unused, *map(parts_key, unused)])
        with self._ports.catalogue.transaction() as connection:
            connection.execute(multiparts.delete().where(mine))
            if self._is_own and (asset := lock_asset(connection, self.id)) and is_reserved(asset):
                redeem(connection, self.id)


def _parts(content: Iterable[bytes]) -> Iterator[tuple[bytes, bool]]:
    """The parts of a file, and whether each is the last."""
    part = BytesIO()
    for piece in content:
        while (room := SMALLEST_PART - part.tell()) < len(piece):
            part.write(piece[:room])
            yield part.getvalue(), False
            part, piece = BytesIO(), piece[room:]
        part.write(piece)
    yield part.getvalue(), True
