"""Signed URLs for the parts of files, and the store's multipart uploads."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any

import sqlalchemy as sa

from polyshare.core.api import SignedUrl
from polyshare.core.domain.hashing import part_count, part_range
from polyshare.core.domain.manifest import Entry
from polyshare.errors import Conflict, NotFound
from polyshare.registry.catalogue.locks import lock
from polyshare.registry.catalogue.tables import multiparts, parts
from polyshare.registry.context import Ports
from polyshare.registry.operations.signing import sign_each
from polyshare.registry.operations.uploads.blobs import prefix_of
from polyshare.registry.operations.uploads.earlier_parts import EarlierParts
from polyshare.registry.ports import Bucket, Intake

_INTAKE_SECONDS = 10.0


@dataclass(frozen=True, slots=True)
class WantedPart:
    """A part to upload, of a file of `size` bytes."""

    key: str
    size: int
    part: int
    sha256: bytes
    path: str = ""


def take_uploads(ports: Ports, prefix: str) -> Intake:
    """Let the store check what was uploaded below a prefix, for as long as one request can wait."""
    return ports.store().take_uploads(Bucket.BLOBS, prefix, seconds=_INTAKE_SECONDS)


def sign_parts(
    ports: Ports, upload: str, wanted: Sequence[WantedPart | None], earlier: EarlierParts | None = None
) -> list[SignedUrl | None]:
    """A signed PUT URL for each wanted part. An entry is None if the wanted one is, or if the part needs no upload.

    A part needs none if it is stored already, or can be copied from `earlier`.

    Raises Conflict if a part was signed for another digest before.
    """
    store, seconds = ports.store(), ports.settings.url_seconds
    for prefix in {prefix_of(w.key) for w in wanted if w is not None}:
        take_uploads(ports, prefix)  # while the client sends other parts, so that little is left for the end
    multipart = [w for w in wanted if w is not None and part_count(w.size) > 1]
    completed: set[str] = set()
    if multipart:
        with ports.catalogue.reading() as connection:
            completed = completed_keys(connection, upload)
        multipart = [w for w in multipart if w.key not in completed]
    started = start_multiparts(ports, upload, {w.key for w in multipart})
    fix_parts(ports, upload, multipart)
    sizes = {key: store.list_parts(Bucket.BLOBS, key, name) for key, name in started.items()}

    def is_stored(w: WantedPart) -> bool:
        """Whether the store has the part, if need be after copying it from an earlier upload."""
        if w.key in completed:
            return True
        if w.key not in started:
            return False
        if sizes[w.key].get(w.part) == part_range(w.size, w.part)[1]:
            return True
        return earlier is not None and earlier.copy(w.path, w.key, started[w.key], w.part, w.sha256)

    def sign(w: WantedPart) -> SignedUrl:
        if w.key in started:
            name, (_, size) = started[w.key], part_range(w.size, w.part)
            request = store.sign_part(Bucket.BLOBS, w.key, name, w.part, sha256=w.sha256, size=size, seconds=seconds)
        else:
            request = store.sign_put(Bucket.BLOBS, w.key, sha256=w.sha256, size=w.size, seconds=seconds)
        return SignedUrl(request.url, dict(request.headers))

    missing = [None if w is None or is_stored(w) else w for w in wanted]
    return sign_each(ports, lambda w: None if w is None else sign(w), missing)


def forget_parts(connection: sa.Connection, upload: str) -> None:
    """Delete the digests of an upload's parts."""
    keys = sa.select(multiparts.c.key).where(multiparts.c.upload == upload)
    connection.execute(parts.delete().where(parts.c.key.in_(keys)))
    connection.execute(multiparts.delete().where(multiparts.c.upload == upload))


def start_multiparts(ports: Ports, upload: str, keys: set[str], *, checked: bool = True) -> dict[str, str]:
    """Key → the store's id of its multipart upload. Concurrent callers get the same id."""
    if not keys:
        return {}
    known = sa.select(multiparts.c.key, multiparts.c.multipart).where(multiparts.c.key.in_(keys))
    with ports.catalogue.reading() as connection:
        names: dict[str, str] = {row.key: row.multipart for row in connection.execute(known)}
    for key in sorted(keys - names.keys()):
        name = ports.store().start_multipart(Bucket.BLOBS, key, checked=checked)
        with ports.catalogue.transaction() as connection:
            lock(connection, f"upload {upload}")
            other = connection.scalar(sa.select(multiparts.c.multipart).where(multiparts.c.key == key))
            if other is None:
                connection.execute(multiparts.insert().values(key=key, upload=upload, multipart=name))
        if other is not None:
            ports.store().abort_multipart(Bucket.BLOBS, key, name)
        names[key] = other or name
    return names


def fix_parts(ports: Ports, upload: str, wanted: Iterable[WantedPart]) -> None:
    """Record the digest of each part. Raises Conflict if a part already has another one."""
    rows = [{"key": w.key, "number": w.part, "sha256": w.sha256} for w in wanted]
    if not rows:
        return
    with ports.catalogue.transaction() as connection:
        lock(connection, f"upload {upload}")
        for row in rows:
            fixed = connection.scalar(
                sa.select(parts.c.sha256).where(parts.c.key == row["key"], parts.c.number == row["number"])
            )
            if fixed is None:
                connection.execute(parts.insert().values(**row))
            elif fixed != row["sha256"]:
                raise Conflict(f"part {row['number']} is being uploaded with another digest: start a new upload")


def complete_multipart(ports: Ports, row: sa.Row[Any], entry: Entry) -> bool:
    """Complete a multipart upload; False if parts are missing."""
    with ports.catalogue.reading() as connection:
        fixed: dict[int, bytes] = {
            r.number: r.sha256 for r in connection.execute(sa.select(parts).where(parts.c.key == row.key))
        }
    digests = [fixed.get(number, b"") for number in range(1, entry.digest.parts + 1)]
    if digests != list(entry.parts):
        return False
    store = ports.store()
    try:
        sizes = store.list_parts(Bucket.BLOBS, row.key, row.multipart)
    except NotFound:  # completed before, but a crash prevented the database update
        head = store.head(Bucket.BLOBS, row.key)
        if head is None or head.size != entry.size:
            return False
    else:
        expected = {n: part_range(entry.size, n)[1] for n in range(1, entry.digest.parts + 1)}
        if any(sizes.get(n) != size for n, size in expected.items()):
            return False
        store.complete_multipart(Bucket.BLOBS, row.key, row.multipart, entry.parts)
    with ports.catalogue.transaction() as connection:
        connection.execute(multiparts.update().where(multiparts.c.key == row.key).values(completed=True))
    return True


def completed_keys(connection: sa.Connection, upload: str) -> set[str]:
    done = sa.select(multiparts.c.key).where(multiparts.c.upload == upload, multiparts.c.completed)
    return set(connection.scalars(done))
