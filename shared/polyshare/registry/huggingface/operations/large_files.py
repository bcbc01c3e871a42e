"""Files of more than 1 MiB, which the Hub's clients upload before the commit, for a reserved version.

Clients know a file's SHA-256 but not those of its parts, so `check` reads each uploaded file once.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial
from hashlib import sha256

import msgspec
import sqlalchemy as sa

from polyshare.core.domain.assets import Caller, State
from polyshare.core.domain.hashing import part_count, part_range
from polyshare.core.domain.listing import ListedFile
from polyshare.errors import Mismatch, NotFound, TooLarge, Unavailable
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.tables import assets, multiparts
from polyshare.registry.context import Ports
from polyshare.registry.huggingface.bodies import Object
from polyshare.registry.huggingface.operations.parts import started, tickets
from polyshare.registry.huggingface.operations.repositories import Repository
from polyshare.registry.huggingface.operations.reservations import newest, reservation
from polyshare.registry.operations.registration.reserve import reserved_name
from polyshare.registry.operations.storage.room import check_room
from polyshare.registry.operations.tallies import counting_refusal
from polyshare.registry.operations.uploads.blobs import parts_key, prefix
from polyshare.registry.operations.uploads.checks import in_background
from polyshare.registry.operations.uploads.parts import start_multiparts
from polyshare.registry.ports import Bucket

_CHECK_SECONDS = 20.0  # how long one request waits for a file's check; clients then repeat the request


def start_uploads(ports: Ports, caller: Caller, kind: str, name: str, objects: Sequence[Object]) -> Iterator[list[str]]:
    """Start the uploads of files, and yield each file's tickets: one for each part, or none if the file is stored.

    `parts` explains the tickets. The parts have the same size as in the registry's other uploads.
    """
    upload = reservation(ports, caller, kind, name, newest(ports, caller, kind, name).asset.visibility)
    size, most = sum(one.size for one in objects), ports.settings.most_upload_bytes
    if size > most or not all(one.size for one in objects):
        raise TooLarge(f"{size} bytes can't be uploaded: a file has at least 1 byte, and all together at most {most}")
    there = [one for one in objects if sent_before(ports, caller, name, one) or _is_sent(ports, upload, one)]
    new = [one for one in objects if one not in there and started(ports, _key_of(upload, one)) is None]
    with counting_refusal(ports):
        check_room(ports, upload.organisation, sum(one.size for one in new))  # the others count as open uploads
    for one in objects:
        key = _key_of(upload, one)
        if one in there:
            yield []
            continue
        start_multiparts(ports, upload.id, {key}, checked=False)
        yield tickets(ports, key, one.size)


def check(ports: Ports, caller: Caller, kind: str, name: str, uploaded: Object) -> None:
    """Compare an uploaded file with its SHA-256. Raises Mismatch, and Unavailable while it is still being read."""
    organisation, _, short = name.partition("/")
    upload = reserved_name(ports, caller, organisation, short)
    if upload is None:
        raise NotFound(f"there is no upload for {name}")
    _finish(ports, _key_of(upload, uploaded), uploaded)


def sent_before(ports: Ports, caller: Caller, name: str, one: Object) -> str | None:
    """The key of a checked file that the caller uploaded for any version of the asset.

    A client can need several commits for its files, or repeat a commit that failed.
    """
    organisation, _, short = name.partition("/")
    mine = assets.c.organisation == organisation, assets.c.name == short, assets.c.owner == caller.subject
    key = sa.literal(f"{organisation}/") + assets.c.id + f"/lfs-{one.size}-{one.oid}"
    usable = assets.c.erased.is_(None), assets.c.state != State.FAILED, multiparts.c.completed
    found = sa.select(multiparts.c.key).join(assets, multiparts.c.key == key).where(*mine, *usable)
    with ports.catalogue.reading() as connection:
        sent = connection.scalar(found.order_by(assets.c.created.desc()).limit(1))
    return sent if sent and ports.store().head(Bucket.BLOBS, sent) else None  # not if the version with it was erased


def checked_sha256(repository: Repository, file: ListedFile) -> str | None:
    """Return a file's SHA-256 if the registry has checked it, or None if it is only the registrant's claim.

    For a large file, the store checks only the digests of its parts.
    """
    is_checked = not file.parts_root or repository.contents.stored.key(file).endswith(f"/lfs-{file.size}-{file.sha256}")
    return file.sha256 if is_checked else None


def has_its_sha256(ports: Ports, base: Repository, file: ListedFile) -> bool:
    """Whether a file's stated SHA-256 is right. The file is read unless that was checked before."""
    return file.sha256 == (checked_sha256(base, file) or _hash(ports, base.contents.stored.key(file), file.size)[0])


def _key_of(upload: Asset, one: Object) -> str:
    """Return the key of an uploaded file's blob.

    Other kinds of upload never reuse such a key, as it may be unchecked.
    """
    return f"{prefix(upload.organisation, upload.id)}lfs-{one.size}-{one.oid}"


def _is_sent(ports: Ports, upload: Asset, uploaded: Object) -> bool:
    """Whether the store already has the right file, from an upload whose check was interrupted or took too long."""
    key = _key_of(upload, uploaded)
    try:
        is_there = started(ports, key) is not None and ports.store().head(Bucket.BLOBS, key) is not None
        return is_there and _finish(ports, key, uploaded)
    except (Mismatch, NotFound):
        return False


def _finish(ports: Ports, key: str, uploaded: Object) -> bool:
    """Check a file. Raises Mismatch, and Unavailable while it is still being read."""
    seconds = _CHECK_SECONDS if ports.settings.background else None
    if not in_background((key, b""), partial(_check, ports, key, uploaded), seconds):
        raise Unavailable(f"the registry is still reading the {uploaded.size} bytes: repeat the request")
    return True


def _check(ports: Ports, key: str, uploaded: Object) -> bool:
    store, count, row = ports.store(), part_count(uploaded.size), started(ports, key)
    if row is None:
        raise NotFound(f"there is no upload of {uploaded.oid}")
    if row.completed:
        return True
    store.complete_multipart(Bucket.BLOBS, key, row.multipart, [None] * count)
    whole, parts = _hash(ports, key, uploaded.size)
    head = store.head(Bucket.BLOBS, key)
    if whole != uploaded.oid or head is None or head.size != uploaded.size:
        with ports.catalogue.transaction() as connection:
            connection.execute(multiparts.delete().where(multiparts.c.key == key))
        store.delete(Bucket.BLOBS, [key])
        raise Mismatch(f"the uploaded bytes don't have the SHA-256 {uploaded.oid}: upload the file again")
    store.put(Bucket.BLOBS, parts_key(key), msgspec.json.encode(parts))
    with ports.catalogue.transaction() as connection:
        connection.execute(multiparts.update().where(multiparts.c.key == key).values(completed=True))
    return True


def _hash(ports: Ports, key: str, size: int) -> tuple[str, list[str]]:
    """Read a blob; returns its SHA-256 and those of its parts."""
    whole, parts = sha256(), list[str]()
    for number in range(1, part_count(size) + 1):
        data = ports.store().get_range(Bucket.BLOBS, key, *part_range(size, number))
        whole.update(data)
        parts.append(sha256(data).hexdigest())
    return whole.hexdigest(), parts
