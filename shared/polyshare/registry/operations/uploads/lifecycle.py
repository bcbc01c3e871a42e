"""The files of an upload, from its declaration to its end."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from hashlib import sha256
from typing import Any

import sqlalchemy as sa

from polyshare.core.api import Part, SignedUrl
from polyshare.core.domain.assets import State
from polyshare.core.domain.manifest import Entry, Manifest, is_pack
from polyshare.errors import Conflict, Invalid, Mismatch, NotFound, Unavailable
from polyshare.registry.catalogue.tables import assets, files, multiparts, uploads
from polyshare.registry.catalogue.uploads import delete_upload_if_expired, extend_upload
from polyshare.registry.context import Ports
from polyshare.registry.operations.uploads.blobs import Stored, below, key_of, parts_key, prefix, stored_keys
from polyshare.registry.operations.uploads.checks import check_early
from polyshare.registry.operations.uploads.earlier_parts import EarlierParts
from polyshare.registry.operations.uploads.parts import (
    WantedPart,
    complete_multipart,
    forget_parts,
    sign_parts,
    take_uploads,
)
from polyshare.registry.ports import Bucket, Intake

_FIRST, _FIRST_BYTES = 100, 256 * 1024 * 1024  # limits for the files whose URLs are in the first answer


class StillChecking(Unavailable):
    """The uploaded files take longer to check than one request can wait. A repeated request continues."""


def put_inline(
    ports: Ports, organisation: str, upload: str, manifest: Manifest, files: Mapping[str, bytes]
) -> dict[str, str]:
    """Store the files in a registration request, or packs of them. Returns their blobs by `key_of`.

    Raises Mismatch for a file that doesn't have its digest, such as one that was copied from a damaged blob.
    """
    digests = {entry.path: entry.digest.sha256.hex() for entry in manifest.entries}
    stored = {}
    for path, data in files.items():
        key, found = key_of(organisation, upload, path, len(data), digests[path]), sha256(data).hexdigest()
        if not is_pack(path) and found != digests[path]:
            raise Mismatch(f"{path[:200]!r} does not match its digest: upload it again")
        stored[key] = f"{key}-{found}" if is_pack(path) else key
        ports.store().put(Bucket.BLOBS, stored[key], data)
    return stored


def missing(ports: Ports, upload: sa.Row[Any]) -> list[str]:
    """The paths of an open upload that are not completely uploaded. The store lists large files only when complete."""
    take_uploads(ports, prefix(upload.organisation, upload.id))
    there = stored_keys(ports, upload.organisation, upload.id)
    return [
        entry.path
        for entry in Manifest.from_json(upload.files).entries
        if entry.path not in upload.reused and _key(upload, entry) not in there
    ]


def sign_first(
    ports: Ports, organisation: str, upload: str, manifest: Manifest, absent: Sequence[str]
) -> dict[str, SignedUrl]:
    """Signed PUT URLs for the first missing single-part files, which saves small uploads a request."""
    declared = {entry.path: entry for entry in manifest.entries}
    signed: dict[str, SignedUrl] = {}
    total = 0
    for path in absent:
        digest = declared[path].digest
        if is_pack(path):  # the client makes it when it is missing
            continue
        total += digest.size
        if len(signed) == _FIRST or total > _FIRST_BYTES:
            break
        if digest.parts == 1:
            key = key_of(organisation, upload, path, digest.size, digest.sha256.hex())
            seconds = ports.settings.url_seconds
            request = ports.store().sign_put(Bucket.BLOBS, key, sha256=digest.sha256, size=digest.size, seconds=seconds)
            signed[path] = SignedUrl(request.url, dict(request.headers))
    return signed


def sign(ports: Ports, upload: str, wanted: Sequence[Part], earlier: EarlierParts) -> list[SignedUrl | None]:
    """Signed PUT URLs for parts of an upload; None for those that are there, or were made from `earlier` ones.

    Raises NotFound, Conflict if the upload is closed, Invalid for a path or part that was not declared.
    """
    with ports.catalogue.reading() as connection:
        row = _open(connection, upload)
    declared = {item["path"]: item for item in row.files}
    unsigned: list[WantedPart | None] = []
    for asked in wanted:
        path, part, digest = asked.path, asked.part, bytes.fromhex(asked.sha256)
        if path not in declared:
            raise Invalid(f"{path[:200]!r} is not a file of this upload")
        entry = Entry.from_json(declared[path])
        key = _key(row, entry)
        if is_pack(path):
            key += f"-{digest.hex()}"
        elif entry.parts[part - 1 : part] != (digest,):
            raise Invalid(f"part {part} of {path[:200]!r} was not declared with this digest")
        is_there = path in row.reused or (
            is_pack(path) and asked.patch is not None and earlier.assemble(key, entry.size, digest, asked.patch)
        )
        unsigned.append(None if is_there else WantedPart(key, entry.size, part, digest, path))
    if any(is_pack(asked.path) for asked in wanted):
        check_early(ports, row)
    _keep_open(ports, row)
    return sign_parts(ports, upload, unsigned, earlier)


def _keep_open(ports: Ports, upload: sa.Row[Any]) -> None:
    """Postpone an upload's expiry, so that it expires only if its client has stopped. Large uploads take days."""
    later = ports.clock.now() + ports.settings.upload_seconds
    if upload.expires < later - ports.settings.upload_seconds / 2:
        with ports.catalogue.transaction() as connection:
            extend_upload(connection, upload.id, later, only_from=upload.expires)


def collect(
    ports: Ports,
    organisation: str,
    upload: str,
    manifest: Manifest,
    reused: Mapping[str, str],
    inline: Mapping[str, str] = {},
    *,
    path_prefix: str = "",
) -> list[Stored]:
    """The stored files of a manifest. Completes multipart uploads.

    Files are not read again: the store has checked them against the checksum in the signed URL. `inline` are those that
    `put_inline` has just stored. A file that was uploaded with `path_prefix` before its path takes precedence.
    Raises Conflict naming the missing files, Mismatch if one is missing because of wrong bytes, and StillChecking.
    """
    store, there, intake = ports.store(), inline, Intake()
    if len(inline) + len(reused) != len(manifest.entries):
        intake = take_uploads(ports, prefix(organisation, upload))
        if not intake.is_complete:
            raise StillChecking("the registry is still checking the uploaded files: repeat the request")
        there = stored_keys(ports, organisation, upload)
    started = _multiparts_of(ports, upload, manifest)
    stored, absent = [], []
    for entry in manifest.entries:
        if entry.path in reused:
            stored.append(Stored(entry, reused[entry.path]))
            continue
        key = key_of(organisation, upload, entry.path, entry.size, entry.digest.sha256.hex())
        if path_prefix:
            prefixed = key_of(organisation, upload, path_prefix + entry.path, entry.size, entry.digest.sha256.hex())
            key = prefixed if prefixed in started else key
        if entry.digest.parts == 1 and key in there:
            stored.append(Stored(entry, there[key]))
        elif entry.digest.parts > 1 and _complete(ports, started.get(key), entry):
            stored.append(Stored(entry, key))
        elif any(refused.startswith(key) for refused in intake.refused):  # the key of a pack has a suffix
            raise Mismatch(f"the store rejected {entry.path[:200]!r} (BadDigest): the file may have changed, try again")
        else:
            absent.append(entry.path)
    if absent:
        raise Conflict(f"not uploaded yet: {absent[0][:200]!r}, of {len(absent)} in all", missing=absent[:100])
    for item in stored:
        if item.entry.path not in reused and item.entry.digest.parts > 1:
            store.put(Bucket.BLOBS, parts_key(item.key), json.dumps([p.hex() for p in item.entry.parts]).encode())
    store.flush(Bucket.BLOBS)  # before the catalogue says that they are there
    return stored


def _multiparts_of(ports: Ports, upload: str, manifest: Manifest) -> dict[str, sa.Row[Any]]:
    """The multipart uploads that were started for a manifest, by key."""
    if not any(entry.digest.parts > 1 for entry in manifest.entries):
        return {}
    with ports.catalogue.reading() as connection:
        return {row.key: row for row in connection.execute(sa.select(multiparts).where(multiparts.c.upload == upload))}


def _complete(ports: Ports, multipart: sa.Row[Any] | None, entry: Entry) -> bool:
    """Complete a file's multipart upload, unless that is done. Returns False if it is not started or lacks parts."""
    if multipart is None:
        return False
    return bool(multipart.completed) or complete_multipart(ports, multipart, entry)


def drop(ports: Ports, organisation: str, upload: str) -> None:
    """Delete an upload, except blobs that an asset uses."""
    store = ports.store()
    listed = sorted(store.all_keys(Bucket.BLOBS, prefix(organisation, upload)))
    with ports.catalogue.reading() as connection:
        unfinished = connection.execute(
            sa.select(multiparts).where(multiparts.c.upload == upload, ~multiparts.c.completed)
        ).all()
        mine = connection.scalars(sa.select(files.c.key).where(*below(prefix(organisation, upload))))
        used = set(mine)
    for row in unfinished:
        store.abort_multipart(Bucket.BLOBS, row.key, row.multipart)
    store.delete(Bucket.BLOBS, [key for key in listed if key.removesuffix(".parts") not in used])
    with ports.catalogue.transaction() as connection:
        forget_parts(connection, upload)
        delete_upload_if_expired(connection, upload, ports.clock.now())


def _open(connection: sa.Connection, upload: str) -> sa.Row[Any]:
    its_asset = sa.select(uploads, assets.c.state, assets.c.reason).join(assets, assets.c.id == uploads.c.id)
    row = connection.execute(its_asset.where(uploads.c.id == upload)).first()
    if row is None:
        raise NotFound(f"there is no upload {upload}")
    if row.closed or row.state == State.FAILED:
        raise Conflict(f"upload {upload} is closed" + (f": {row.reason}" if row.reason else ""))
    return row


def _key(upload: sa.Row[Any], entry: Entry) -> str:
    return key_of(upload.organisation, upload.id, entry.path, entry.size, entry.digest.sha256.hex())
