"""Damaged blobs: how to find them, and the mark that keeps them from being reused.

The mark is the stage `damaged` of each asset that has the blob, so that its status shows it too.
"""

from __future__ import annotations

import hashlib
from base64 import b64encode
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from concurrent.futures import wait
from dataclasses import dataclass
from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare.core.domain import decoding
from polyshare.core.domain.hashing import SMALLEST_PART, Digest, part_range
from polyshare.errors import Mismatch, NotFound, Unavailable
from polyshare.registry.catalogue.files import WORK
from polyshare.registry.catalogue.stages import add_stage, assets_with, has_stage, remove_stage
from polyshare.registry.catalogue.tables import files
from polyshare.registry.context import Ports
from polyshare.registry.operations.uploads.blobs import is_of_pack, parts_key
from polyshare.registry.ports import Bucket, Head, Store

DAMAGED = "damaged"  # a stage; its detail is the label of the file
# All readers of a model see its stages, so a work file is labelled with its number instead of its path.
LABEL = sa.case((files.c.part == WORK, "work file " + sa.cast(files.c.position + 1, sa.Text)), else_=files.c.path)
IS_MARKED = has_stage(files.c.asset, DAMAGED, LABEL)
MISSING, CHANGED = "is missing", "does not match its digest"

_READ_SECONDS = 10.0  # in a request. SeaweedFS tries for longer than this to read a corrupt object


@dataclass(frozen=True, slots=True)
class Blob:
    """An object of the bucket of blobs, and the digest that it must have."""

    key: str
    digest: Digest

    @classmethod
    def of(cls, file: Mapping[Any, Any]) -> Blob:
        """From a row of `files`, or its document in the journal. Raises Invalid."""
        return cls(file["key"], Digest.parse(file["digest"], file["size"], file["parts_root"]))


def read_damage(store: Store, blob: Blob, on_piece: Callable[[bytes], object] = lambda piece: None) -> str | None:
    """Read a whole blob, and return what is wrong with it. Raises Unavailable if the store does not answer.

    A large blob is compared with the digests of its parts. Its own digest is only the registrant's claim, and a wrong
    claim must not stop a backup.
    """
    head = store.head(Bucket.BLOBS, blob.key)
    if problem := _size_damage(head, blob) or _parts_damage(store, blob):
        return problem
    try:
        for number, expected in enumerate(_parts(store, blob), 1):
            found = hashlib.sha256()
            for piece in pieces(store, Bucket.BLOBS, blob.key, *part_range(blob.digest.size, number)):
                found.update(piece)
                on_piece(piece)
            if found.digest() != expected:
                return CHANGED
    except NotFound:
        return MISSING
    except Unavailable:
        store.head(Bucket.BLOBS, blob.key)  # raises if it is the store that fails, and not this object
        return "can't be read"
    return None


def pieces(store: Store, bucket: Bucket, key: str, start: int, length: int) -> Iterator[bytes]:
    """A range of an object, 16 MiB at a time. Raises NotFound."""
    end = start + length
    for position in range(start, end, SMALLEST_PART):
        yield store.get_range(bucket, key, position, min(SMALLEST_PART, end - position))


def find_damaged(ports: Ports, blobs: Collection[Blob], read_bytes: int) -> set[str]:
    """The keys of blobs that are missing or changed, quickly enough for a request.

    It compares the sizes and checksums that the store has noted, and reads the smallest blobs, up to `read_bytes`.
    """
    store, threads = ports.store(), ports.threads()
    try:
        noted = threads.map(lambda blob: _noted_damage(store, blob), blobs)
        damaged = {blob.key for blob, problem in zip(blobs, noted, strict=True) if problem}
        others = (blob for blob in blobs if blob.key not in damaged)
        reads = {threads.submit(read_damage, store, blob): blob.key for blob in _smallest(others, read_bytes)}
        done, unfinished = wait(reads, _READ_SECONDS)
        damaged.update(reads[read] for read in done if read.result())
        damaged.update(reads[read] for read in unfinished if read.running())
        return damaged
    finally:
        threads.shutdown(wait=False, cancel_futures=True)


def mark(ports: Ports, keys: Iterable[str]) -> None:
    """Mark blobs as damaged, in each asset that has them."""
    for key in keys:
        with ports.catalogue.transaction() as connection:
            unmarked = sa.select(files.c.asset, LABEL).where(files.c.key == key, ~IS_MARKED)
            for asset, label in connection.execute(unmarked).all():
                add_stage(connection, asset, DAMAGED, ports.clock.now(), label)


def marked_keys(ports: Ports) -> set[str]:
    with ports.catalogue.reading() as connection:
        marked = sa.select(files.c.key).where(files.c.asset.in_(assets_with(DAMAGED)), IS_MARKED)
        return set(connection.scalars(marked))


def unmark(connection: sa.Connection, key: str) -> None:
    for asset, label in connection.execute(sa.select(files.c.asset, LABEL).where(files.c.key == key)).all():
        remove_stage(connection, asset, DAMAGED, detail=label)


def _smallest(blobs: Iterable[Blob], total: int) -> Iterator[Blob]:
    for blob in sorted(blobs, key=lambda blob: blob.digest.size):
        total -= blob.digest.size
        if total <= 0:
            return
        yield blob


def _noted_damage(store: Store, blob: Blob) -> str | None:
    """The damage of a blob according to the size and the checksum that the store has recorded, or None."""
    head = store.head(Bucket.BLOBS, blob.key)
    if problem := _size_damage(head, blob) or _parts_damage(store, blob):
        return problem
    assert head is not None
    if not head.keeps_digests:
        return None
    if head.sha256 is None:  # normal only for Hugging Face's large files, whose ETag counts their parts
        return None if "-" in head.etag else CHANGED
    parts = _parts(store, blob)
    if len(parts) == 1:
        expected = b64encode(parts[0]).decode()
    else:
        expected = f"{b64encode(hashlib.sha256(b''.join(parts)).digest()).decode()}-{len(parts)}"
    return None if head.sha256 == expected else CHANGED


def _size_damage(head: Head | None, blob: Blob) -> str | None:
    if head is None:
        return MISSING
    if head.size != blob.digest.size:
        return f"has {head.size:,} bytes instead of {blob.digest.size:,}"
    return None


def _parts_damage(store: Store, blob: Blob) -> str | None:
    """The damage of a blob's list of part digests, or None. A blob of several parts can't be downloaded without it."""
    if blob.digest.parts == 1:
        return None
    try:
        blob.digest.check_parts(_parts(store, blob))
    except NotFound:
        return "lacks the list of its parts"
    except (Mismatch, ValueError, msgspec.MsgspecError):
        return "has a damaged list of its parts"
    return None


def _parts(store: Store, blob: Blob) -> list[bytes]:
    """The SHA-256 of each part. A pack's digest is that of its files, and its key ends in that of its bytes."""
    if is_of_pack(blob.key):
        return [bytes.fromhex(blob.key.rpartition("-")[2])]
    if blob.digest.parts == 1:
        return [blob.digest.sha256]
    listed = decoding.decode(store.get(Bucket.BLOBS, parts_key(blob.key)), list[str])
    return [bytes.fromhex(digest) for digest in listed]
