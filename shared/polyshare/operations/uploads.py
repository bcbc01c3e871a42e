"""Uploads: clients send files directly to the store with signed URLs.

Each URL is signed with the declared checksum, so the store accepts only the declared bytes. A URL for a part is only
ever signed for one checksum. Small files can be sent in the registration request, which saves two round trips.

The files of packs are checked here, before the asset is registered: see `domain.listing`.

Each upload has its own prefix. A file is reused only from an asset that the caller has read access to; any other file
is uploaded again. So a caller can't find out by its hash whether somebody else has a file.
"""

from __future__ import annotations

import json
import tempfile
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from hashlib import sha256
from typing import Any, TypeVar, cast

import sqlalchemy as sa

from polyshare.api import SignedUrl
from polyshare.catalogue.locks import lock
from polyshare.catalogue.tables import assets, files, multiparts, parts, uploads
from polyshare.context import Ports
from polyshare.domain.assets import Caller, State
from polyshare.domain.hashing import Digest, part_count, part_range
from polyshare.domain.listing import Contents, Listing
from polyshare.domain.manifest import LARGEST_PACK, LIST, Entry, Manifest, is_pack
from polyshare.errors import Conflict, Invalid, Mismatch, NotFound, PolyshareError, TooLarge
from polyshare.operations.rule import NOT_ERASED, readable
from polyshare.ports import Bucket
from polyshare.transport import packs

_PIECE = 16 * 1024 * 1024
_CHECKERS = ThreadPoolExecutor(8, thread_name_prefix="check")
_checks: dict[tuple[str, bytes], Future[Any]] = {}  # by upload and blobs, until a request gets the result
_EARLY = b""  # instead of blobs
_UNUSED = 1000  # results to keep: a client that comes back later waits for a new check
T = TypeVar("T")
_FIRST, _FIRST_BYTES = 100, 256 * 1024 * 1024  # limits for the files whose URLs are in the first answer


@dataclass(frozen=True, slots=True)
class Stored:
    """A file and the key of its blob."""

    entry: Entry
    key: str


def prefix(organisation: str, upload: str) -> str:
    return f"{organisation}/{upload}/"


def key_of(organisation: str, upload: str, path: str, size: int, sha256_hex: str) -> str:
    """The store key of an uploaded file. `sha256_hex` is its digest; it is ignored for multipart files.

    The key of a pack ends in the SHA-256 of its bytes too, so no other bytes can replace it after it was checked.
    """
    count = part_count(size)
    last = sha256_hex if count == 1 else sha256(path.encode()).hexdigest()
    return f"{prefix(organisation, upload)}{size}-{count}-{last}"


def reusable(
    connection: sa.Connection, ports: Ports, caller: Caller, organisation: str, manifest: Manifest
) -> dict[str, str]:
    """Path → key of the files that are already in an asset of the organisation readable by the caller.

    Raises TooLarge.
    """
    if manifest.size > ports.settings.most_upload_bytes:
        raise TooLarge(f"{manifest.size} bytes exceed the limit of {ports.settings.most_upload_bytes}")
    paths: dict[Digest, list[str]] = {}
    for entry in manifest.entries:
        paths.setdefault(entry.digest, []).append(entry.path)
    found: dict[str, str] = {}
    for digest, key in _shared(connection, caller, organisation, sorted(paths), ports.clock.now()):
        if key is not None:
            found |= {path: key for path in paths[digest] if is_pack(path) == _is_of_pack(key)}
    return found


def open_upload(
    connection: sa.Connection,
    ports: Ports,
    upload: str,
    organisation: str,
    manifest: Manifest,
    reused: Mapping[str, str],
) -> None:
    """Store the manifest of an upload."""
    values = {
        "id": upload,
        "organisation": organisation,
        "files": manifest.to_json(),
        "reused": reused,
        "expires": ports.clock.now() + ports.settings.upload_seconds,
    }
    connection.execute(uploads.insert(), values)


def put_inline(
    ports: Ports, organisation: str, upload: str, manifest: Manifest, files: Mapping[str, bytes]
) -> dict[str, str]:
    """Store the files in a registration request, or packs of them. Returns their blobs by `key_of`."""
    digests = {entry.path: entry.digest.sha256.hex() for entry in manifest.entries}
    stored = {}
    for path, data in files.items():
        key = key_of(organisation, upload, path, len(data), digests[path])
        stored[key] = f"{key}-{sha256(data).hexdigest()}" if is_pack(path) else key
        ports.store().put(Bucket.BLOBS, stored[key], data)
    return stored


def missing(ports: Ports, upload: sa.Row[Any]) -> list[str]:
    """The paths of an open upload that are not completely uploaded. The store lists large files only when complete."""
    there = _stored(ports, upload.organisation, upload.id)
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
            request = ports.store().sign_put(Bucket.BLOBS, key, sha256=digest.sha256, seconds=seconds)
            signed[path] = SignedUrl(request.url, dict(request.headers))
    return signed


def sign(ports: Ports, upload: str, wanted: Sequence[tuple[str, int, bytes]]) -> list[SignedUrl | None]:
    """Signed PUT URLs for (path, part, sha256) of an upload; None for parts of large files that are already uploaded.

    Raises NotFound, Conflict if the upload is closed, Invalid for a path or part that was not declared.
    """
    with ports.catalogue.reading() as connection:
        row = _open(connection, upload)
    declared = {item["path"]: item for item in row.files}
    unsigned: list[Wanted | None] = []
    for path, part, digest in wanted:
        if path not in declared:
            raise Invalid(f"{path[:200]!r} is not a file of this upload")
        entry = Entry.from_json(declared[path])
        key = _key(row, entry)
        if is_pack(path):
            key += f"-{digest.hex()}"
        elif entry.parts[part - 1 : part] != (digest,):
            raise Invalid(f"part {part} of {path[:200]!r} was not declared with this digest")
        unsigned.append(None if path in row.reused else Wanted(key, entry.size, part, digest))
    if any(is_pack(path) for path, _, _ in wanted):
        _check_early(ports, row)
    _keep_open(ports, row)
    return sign_parts(ports, upload, unsigned)


def _keep_open(ports: Ports, upload: sa.Row[Any]) -> None:
    """An upload expires only if its client has stopped: large ones take days."""
    later = ports.clock.now() + ports.settings.upload_seconds
    if upload.expires < later - ports.settings.upload_seconds / 2:
        same = uploads.c.id == upload.id, uploads.c.expires == upload.expires
        with ports.catalogue.transaction() as connection:
            connection.execute(uploads.update().where(*same).values(expires=later))


@dataclass(frozen=True, slots=True)
class Wanted:
    """A part to upload, of a file of `size` bytes."""

    key: str
    size: int
    part: int
    sha256: bytes


def sign_parts(ports: Ports, upload: str, wanted: Sequence[Wanted | None]) -> list[SignedUrl | None]:
    """Signed PUT URLs; None for None and for parts that are already uploaded.

    Raises Conflict if a part was signed for another digest before.
    """
    store, seconds = ports.store(), ports.settings.url_seconds
    multipart = [w for w in wanted if w is not None and part_count(w.size) > 1]
    completed: set[str] = set()
    if multipart:
        with ports.catalogue.reading() as connection:
            completed = _completed(connection, upload)
        multipart = [w for w in multipart if w.key not in completed]
    started = start_multiparts(ports, upload, {w.key for w in multipart})
    _fix_parts(ports, upload, multipart)
    sizes = {key: store.list_parts(Bucket.BLOBS, key, name) for key, name in started.items()}
    signed: list[SignedUrl | None] = []
    for w in wanted:
        if (
            w is None
            or w.key in completed
            or (w.key in sizes and sizes[w.key].get(w.part) == part_range(w.size, w.part)[1])
        ):
            signed.append(None)
            continue
        if w.key in started:
            request = store.sign_part(Bucket.BLOBS, w.key, started[w.key], w.part, sha256=w.sha256, seconds=seconds)
        else:
            request = store.sign_put(Bucket.BLOBS, w.key, sha256=w.sha256, seconds=seconds)
        signed.append(SignedUrl(request.url, dict(request.headers)))
    return signed


def collect(
    ports: Ports,
    organisation: str,
    upload: str,
    manifest: Manifest,
    reused: Mapping[str, str],
    inline: Mapping[str, str] = {},
) -> list[Stored]:
    """The stored files of a manifest. Completes multipart uploads; raises Conflict naming the missing files.

    Files are not read again: the store has checked them against the checksum in the signed URL. `inline` are those that
    `put_inline` has just stored.
    """
    store = ports.store()
    there = inline if len(inline) + len(reused) == len(manifest.entries) else _stored(ports, organisation, upload)
    names: dict[str, sa.Row[Any]] = {}
    if any(entry.digest.parts > 1 for entry in manifest.entries):
        with ports.catalogue.reading() as connection:
            names = {r.key: r for r in connection.execute(sa.select(multiparts).where(multiparts.c.upload == upload))}
    stored, absent = [], []
    for entry in manifest.entries:
        key = reused.get(entry.path) or key_of(organisation, upload, entry.path, entry.size, entry.digest.sha256.hex())
        stored.append(Stored(entry, key))
        if entry.path in reused:
            continue
        if entry.digest.parts == 1:
            if key in there:
                stored[-1] = Stored(entry, there[key])
            else:
                absent.append(entry.path)
        elif key not in names or not (names[key].completed or _complete(ports, names[key], entry)):
            absent.append(entry.path)
    if absent:
        raise Conflict(f"{len(absent)} files are not uploaded yet, including {absent[0][:200]!r}", missing=absent[:100])
    for item in stored:
        if item.entry.path not in reused and item.entry.digest.parts > 1:
            store.put(Bucket.BLOBS, parts_key(item.key), json.dumps([p.hex() for p in item.entry.parts]).encode())
    store.flush(Bucket.BLOBS)  # before the catalogue says that they are there
    return stored


def check_contents(
    ports: Ports, upload: str, stored: Sequence[Stored], checked: Container[str] = (), seconds: float | None = None
) -> Contents | None:
    """The contents of an upload, or None if the check takes longer than `seconds`: it continues, so call this again.

    The packs in `checked` were checked before. Raises Invalid or Mismatch if a pack or the list is wrong.
    """
    manifest = Manifest.of(item.entry for item in stored)
    if not manifest.is_packed:
        return Contents(manifest.content_root, len(manifest.entries), manifest.size)
    keys = {item.entry.path: item.key for item in stored}
    work = partial(_check_packs, ports, upload, manifest, keys, checked)
    same = sha256(json.dumps([manifest.content_root.hex(), keys]).encode())  # the client can upload a pack again
    return in_background((upload, same.digest()), work, seconds)


def in_background(name: tuple[str, bytes], work: Callable[[], T], seconds: float | None = None) -> T | None:
    """The result of `work`, or None if it takes longer than `seconds`: it continues, so call this again."""
    check = _checks.get(name) or _begin(name, work)
    if not wait([check], seconds).done:
        return None
    _checks.pop(name, None)
    return cast("T", check.result())


def _begin(name: tuple[str, bytes], work: Callable[[], Any]) -> Future[Any]:
    done = [other for other, check in list(_checks.items()) if check.done()]
    for other in done[:-_UNUSED]:
        _checks.pop(other, None)
    check = _checks[name] = _CHECKERS.submit(work)
    return check


def _check_packs(
    ports: Ports, upload: str, manifest: Manifest, keys: Mapping[str, str], checked: Container[str]
) -> Contents:
    early = _checks.pop((upload, _EARLY), None)
    right = () if early is None or early.cancel() else early.result()  # waiting for one in the queue could take forever
    with opened_list(ports, keys[LIST]) as listing:
        contents = Contents.of(manifest, listing)
    for entry in manifest.entries:
        key = keys[entry.path]
        if is_pack(entry.path) and entry.path not in checked and key not in right:
            try:
                _check_pack(ports, key, entry.digest.sha256)
            except Mismatch:
                ports.store().delete(Bucket.BLOBS, [key])  # so that the client can upload it again
                raise
    return contents


def _check_early(ports: Ports, upload: sa.Row[Any]) -> None:
    """Check packs while the client uploads others. `_check_packs` uses the result if it is in the same process."""
    before = _checks.get((upload.id, _EARLY))
    if before is None or before.done():
        known = before.result() if before and not before.cancelled() else set()
        _begin((upload.id, _EARLY), partial(_right_packs, ports, prefix(upload.organisation, upload.id), known))


def _right_packs(ports: Ports, start: str, known: set[str]) -> set[str]:
    """The keys of the packs below `start` that are right. Those in `known` are not checked again."""
    with suppress(PolyshareError):
        for key in [blob.key for blob in ports.store().list(Bucket.BLOBS, start) if _is_of_pack(blob.key)]:
            if key not in known and not ports.ending():
                with suppress(Mismatch):
                    _check_pack(ports, key, bytes.fromhex(key.split("-")[-2]))
                    known.add(key)
    return known


def _check_pack(ports: Ports, key: str, digest: bytes) -> None:
    packs.check(ports.store().get_range(Bucket.BLOBS, key, 0, LARGEST_PACK), digest)


def _is_of_pack(key: str) -> bool:
    """Whether `key_of` made this key for a pack. Its digest is then not that of its bytes."""
    return key.rpartition("/")[2].count("-") == 3


@contextmanager
def opened_list(ports: Ports, key: str) -> Iterator[Listing]:
    """The list of an asset's files, from its object in the store."""
    with tempfile.TemporaryFile(prefix="polyshare-") as file:
        while piece := ports.store().get_range(Bucket.BLOBS, key, file.tell(), _PIECE):
            file.write(piece)
            if len(piece) < _PIECE:
                break
        yield Listing.read(file)


def parts_key(key: str) -> str:
    """The store key of the part digests of a multipart blob."""
    return f"{key}.parts"


def close(connection: sa.Connection, upload: str) -> None:
    """Close an upload to further files."""
    connection.execute(uploads.update().where(uploads.c.id == upload).values(closed=True))


def drop(ports: Ports, organisation: str, upload: str) -> None:
    """Delete an upload, except blobs that an asset uses."""
    store = ports.store()
    listed = [item.key for item in store.list(Bucket.BLOBS, prefix(organisation, upload))]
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
        connection.execute(uploads.delete().where(uploads.c.id == upload, uploads.c.expires < ports.clock.now()))


def forget_parts(connection: sa.Connection, upload: str) -> None:
    """Delete the digests of an upload's parts."""
    keys = sa.select(multiparts.c.key).where(multiparts.c.upload == upload)
    connection.execute(parts.delete().where(parts.c.key.in_(keys)))
    connection.execute(multiparts.delete().where(multiparts.c.upload == upload))


def _shared(
    connection: sa.Connection, caller: Caller, organisation: str, wanted: Sequence[Digest], now: float
) -> Iterable[tuple[Digest, str | None]]:
    """For each digest the key of one matching blob: many assets may contain the same file.

    The parts must be the same too. So nobody can claim the digest of a file for other bytes that others then reuse.
    """
    listed = {
        str(number): (str(digest), str(digest.size), digest.parts_root.hex()) for number, digest in enumerate(wanted)
    }
    columns = sa.column("key", sa.String), sa.column("value", sa.JSON)
    row = sa.func.json_each(sa.bindparam("wanted", listed, sa.JSON)).table_valued(*columns, name="wanted").c
    digest, size, parts_root = (row.value[position].as_string() for position in range(3))
    blob = (
        sa.select(files.c.key)
        .join(assets, assets.c.id == files.c.asset)
        .where(files.c.digest == digest, files.c.size == sa.cast(size, sa.BigInteger), *below(f"{organisation}/"))
        .where(files.c.parts_root == parts_root)
        .where(assets.c.organisation == organisation, NOT_ERASED, readable(caller, now))
        .order_by(files.c.key)
        .limit(1)
    )
    return [
        (wanted[int(number)], key) for number, key in connection.execute(sa.select(row.key, blob.scalar_subquery()))
    ]


def below(prefix: str) -> tuple[sa.ColumnElement[bool], ...]:
    """SQL conditions: a blob's key starts with this prefix, which ends in a slash. Unlike LIKE, they use the index."""
    return files.c.key >= prefix, files.c.key < prefix[:-1] + "0"  # "0" follows "/" in ASCII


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


def _fix_parts(ports: Ports, upload: str, wanted: Iterable[Wanted]) -> None:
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


def _complete(ports: Ports, row: sa.Row[Any], entry: Entry) -> bool:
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


def _open(connection: sa.Connection, upload: str) -> sa.Row[Any]:
    its_asset = sa.select(uploads, assets.c.state, assets.c.reason).join(assets, assets.c.id == uploads.c.id)
    row = connection.execute(its_asset.where(uploads.c.id == upload)).first()
    if row is None:
        raise NotFound(f"there is no upload {upload}")
    if row.closed or row.state == State.FAILED:
        raise Conflict(f"upload {upload} is closed" + (f": {row.reason}" if row.reason else ""))
    return row


def _stored(ports: Ports, organisation: str, upload: str) -> dict[str, str]:
    """The blobs of an upload by `key_of`. Those that don't have the declared size are left out."""
    start = prefix(organisation, upload)
    found = {}
    for item in ports.store().list(Bucket.BLOBS, start):
        size, *more = item.key.removeprefix(start).split("-")
        if size == str(item.size):
            found[start + "-".join([size, *more[:2]])] = item.key
    return found


def _completed(connection: sa.Connection, upload: str) -> set[str]:
    done = sa.select(multiparts.c.key).where(multiparts.c.upload == upload, multiparts.c.completed)
    return set(connection.scalars(done))


def _key(upload: sa.Row[Any], entry: Entry) -> str:
    return key_of(upload.organisation, upload.id, entry.path, entry.size, entry.digest.sha256.hex())
