"""Uploads by clients of the Hugging Face Hub: a commit registers the next version of an asset.

Files of up to 1 MiB are in the commit itself. Clients send larger ones before (`hub_parts`), for a reserved version.
They know a file's SHA-256 but not those of its parts, so `check` reads each uploaded file once.
"""

from __future__ import annotations

import binascii
from collections.abc import Callable, Iterator, Sequence
from functools import cache, partial
from hashlib import sha256
from typing import Annotated, Any

import msgspec
import sqlalchemy as sa
from msgspec import Meta, Struct

from polyshare.api import Hex32, Registration, Size, Uploading, decode
from polyshare.catalogue.assets import Asset, read_asset
from polyshare.catalogue.tables import assets, multiparts
from polyshare.context import Ports
from polyshare.disk import folder
from polyshare.disk.packs import LARGEST_FILE
from polyshare.domain import inheritance
from polyshare.domain.assets import Caller, Kind, State, Visibility, check_name
from polyshare.domain.card import CARD_NAMES, Card
from polyshare.domain.hashing import Hashed, hash_bytes, part_count, part_range
from polyshare.domain.listing import Listed
from polyshare.domain.manifest import LIST, check_path
from polyshare.domain.selection import is_hidden
from polyshare.errors import Conflict, Invalid, Mismatch, NotFound, TooLarge, Unavailable
from polyshare.operations.access import organisation_of
from polyshare.operations.hub.parts import started, tickets
from polyshare.operations.hub.repositories import Contents, EntryNotFound, Repository, RevisionNotFound, find, kinds
from polyshare.operations.jobs.requests import part_digests
from polyshare.operations.registration.declare import Declaration, declare
from polyshare.operations.registration.register import acknowledge, confirm, last_version
from polyshare.operations.registration.reserve import looks_like_an_id, reserve, reserved_name
from polyshare.operations.registration.staging import Staging
from polyshare.operations.storage.room import check_room
from polyshare.operations.uploads.blobs import parts_key, prefix
from polyshare.operations.uploads.checks import in_background
from polyshare.operations.uploads.lifecycle import put_inline
from polyshare.operations.uploads.parts import start_multiparts
from polyshare.ports import Bucket
from polyshare.verify.document import DOCUMENT

_CHECK_SECONDS = 20.0  # in one request; clients repeat it
_LONGEST_LINE = 2 * LARGEST_FILE
_MOST_OPERATIONS, _LARGEST_OPERATIONS = 100_000, 128 * 1024 * 1024
_MOST_COMPARISONS = 50_000_000  # characters of a .gitignore, times names in paths
_LONGEST_MESSAGE = 2000  # characters; they always fit into a metadata field
_REGISTERED_AS = {"models": Kind.IMPORTED_MODEL, "datasets": Kind.DATASET}


class Object(Struct):
    """A file to upload, as Git LFS describes it."""

    oid: Hex32
    size: Size


class Create(Struct):
    """A new repository."""

    name: str
    organization: str | None = None
    type: str | None = None
    visibility: str | None = None
    private: bool | None = None


class Planned(Struct):
    """A file that a client wants to commit."""

    path: Annotated[str, Meta(max_length=1024)]
    size: Size


class Preupload(Struct):
    files: list[Planned]
    gitIgnore: Annotated[str, Meta(max_length=65_536)] | None = None

    def __post_init__(self) -> None:
        if len(self.gitIgnore or "") * sum(1 + file.path.count("/") for file in self.files) > _MOST_COMPARISONS:
            raise ValueError("too many files for a .gitignore of this size: shorten it")


class Batch(Struct):
    objects: Annotated[list[Object], Meta(max_length=1000)]


class Change(Struct):
    """The fields of all operations together."""

    path: Annotated[str, Meta(max_length=1024)] = ""
    content: str = ""
    oid: str = ""
    size: Size = 0
    parentCommit: str | None = None
    summary: str | None = None
    description: str | None = None


class Operation(Struct):
    """A line of a commit."""

    key: str
    value: Change


class _Stored(folder.Source, frozen=True):
    """A file that is in the store. `key` is that of a blob uploaded for this version."""

    fetch: Callable[[], bytes] = bytes
    key: str = ""
    blob: str = ""  # its key, unless it is in a pack

    def read(self) -> bytes:
        return self.fetch()


def create(
    ports: Ports, caller: Caller, kind: str, organisation: str | None, name: str, visibility: Visibility
) -> tuple[str, bool]:
    """Reserve a name for the first commit. Returns the name with its organisation, and False if it exists.

    Raises Invalid if it is the name of another kind of asset: to these clients, a conflict means that it exists.
    """
    kinds(kind)
    organisation = organisation_of(caller, organisation)
    full = f"{organisation}/{check_name(name)}"
    try:
        find(ports, caller, kind, full)
    except RevisionNotFound:
        pass
    except NotFound:
        try:
            reserve(ports, caller, _REGISTERED_AS[kind], organisation, name=name, visibility=visibility)
        except Conflict as error:
            raise Invalid(error.message) from error
        return full, True
    return full, False


def newest(ports: Ports, caller: Caller, kind: str, name: str) -> Repository:
    """The version that a commit changes. It has no files if the name is only reserved, or no version is usable.

    Raises NotFound, and Forbidden if the caller can't register a version.
    """
    organisation, _, short = name.partition("/")
    organisation_of(caller, organisation)
    if looks_like_an_id(short):
        raise Invalid(f"{name} is a single version, which can't change: commit to {organisation}/NAME instead")
    try:
        return find(ports, caller, kind, name)
    except RevisionNotFound:
        reserved = _reserved(ports, caller, kind, name, None)
        return Repository(reserved, Contents(reserved.id))


def is_left_out(path: str) -> bool:
    """Whether a file is hidden, or one that `polyshare fetch` adds. Paths such as ../a are invalid instead."""
    return path in (DOCUMENT, LIST) or (is_hidden(path) and {".", ".."}.isdisjoint(path.split("/")))


def checked_sha256(repository: Repository, file: Listed) -> str | None:
    """A file's SHA-256, unless it is only its registrant's claim: of large files, the store checks only the parts."""
    is_checked = not file.parts_root or repository.contents.key(file).endswith(f"/lfs-{file.size}-{file.sha256}")
    return file.sha256 if is_checked else None


def start_uploads(ports: Ports, caller: Caller, kind: str, name: str, objects: Sequence[Object]) -> Iterator[list[str]]:
    """For each object the tickets for its parts, which have the same size as in other uploads; none if it is there."""
    upload = _reserved(ports, caller, kind, name, newest(ports, caller, kind, name).asset.visibility)
    size, most = sum(one.size for one in objects), ports.settings.most_upload_bytes
    if size > most or not all(one.size for one in objects):
        raise TooLarge(f"{size} bytes can't be uploaded: a file has at least 1 byte, and all together at most {most}")
    there = [one for one in objects if _sent_before(ports, caller, name, one) or _is_sent(ports, upload, one)]
    new = [one for one in objects if one not in there and started(ports, _key_of(upload, one)) is None]
    check_room(ports, upload.organisation, sum(one.size for one in new))  # the others count as open uploads already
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


def commit(ports: Ports, caller: Caller, kind: str, name: str, body: Iterator[bytes]) -> tuple[str, list[str]]:
    """Register the next version: the newest one's files with the changes in `body`.

    Returns its commit, or without a change that of the newest version, and the paths that were left out.
    Raises NotFound, Forbidden, Invalid, Conflict.
    """
    kinds(kind)
    left_out: list[str] = []
    with Staging(ports, caller, _REGISTERED_AS[kind], name.partition("/")[0]) as staging:
        return _commit(ports, caller, kind, name, list(_read(body, staging, left_out))), left_out


def _commit(ports: Ports, caller: Caller, kind: str, name: str, operations: Sequence[Operation | _Stored]) -> str:
    organisation, _, short = name.partition("/")
    with ports.catalogue.reading() as connection:
        last = last_version(connection, organisation, short)
    if last is not None and last.state == State.REGISTERING:
        acknowledge(ports, read_asset(last))
    base = newest(ports, caller, kind, name)
    reserved = reserved_name(ports, caller, organisation, short)
    visibility = base.asset.visibility
    if last is not None and visibility.exceeds(last.visibility):  # the base is older if the last one can't be used
        visibility = Visibility(last.visibility)
    changed = _changed(ports, base, partial(_sent_before, ports, caller, name), operations)
    if not changed:
        raise Invalid(f"{name} would have no files left: an asset has at least one")
    if {one.path: one.hashed.digest for one in changed} == {p: f.entry.digest for p, f in base.files.items()}:
        return base.commit
    sources = folder.pack(changed)
    manifest = folder.manifest_of(sources)
    inherited = _inherited(ports, base, changed) if base.files and base.asset.kind == _REGISTERED_AS[kind] else {}
    metadata = inherited | _message(operations)
    declaration = Declaration(
        _REGISTERED_AS[kind],
        Registration(organisation=organisation, name=short, visibility=visibility, metadata=metadata),
        manifest,
        fields=_model_fields(ports, changed) if kind == "models" else {},
        reserved=reserved.id if reserved else None,
        supersedes=last.id if last else "",  # else it would undo a commit at the same time
        stored={one.path: one.key for one in sources if isinstance(one, _Stored) and one.key},
    )
    answer = declare(ports, caller, declaration, None)
    missing = set(answer.missing) if isinstance(answer, Uploading) else set()
    for source in sources:
        if source.path in missing:
            put_inline(ports, organisation, answer.id, manifest, {source.path: source.read()})
    while isinstance(answer, Uploading):
        answer = confirm(ports, answer.id)
    return answer.address.removeprefix("0x")


def _inherited(ports: Ports, base: Repository, changed: Sequence[folder.Source]) -> dict[str, Any]:
    """The metadata that a commit keeps of the version that it changes."""
    old = next((base.read(ports, base.files[name]) for name in CARD_NAMES if _is_card(base.files.get(name))), b"")
    new = next((one.read() for one in changed if one.path in CARD_NAMES and _is_card(one)), b"")
    return inheritance.after_card_change(inheritance.lasting(base.asset.fields), Card.read(old), Card.read(new))


def _is_card(file: Listed | folder.Source | None) -> bool:
    """Whether a README.md exists, and is small enough to be read at once."""
    return file is not None and file.size <= LARGEST_FILE


def _message(operations: Sequence[Operation | _Stored]) -> dict[str, Any]:
    """A commit's message as metadata."""
    header = next((one.value for one in operations if isinstance(one, Operation) and one.key == "header"), Change())
    texts = {"commit_message": header.summary, "commit_description": header.description}
    return {name: text[:_LONGEST_MESSAGE] for name, text in texts.items() if text}


def _model_fields(ports: Ports, sources: Sequence[folder.Source]) -> dict[str, Any]:
    from polyshare.operations.registration.frameworks import detect

    by_path = {one.path: one for one in sources}

    def read(path: str, offset: int, length: int) -> bytes:
        source = by_path[path]
        if isinstance(source, _Stored) and source.blob:
            return ports.store().get_range(Bucket.BLOBS, source.blob, offset, length)
        return source.read()[offset : offset + length]

    framework = detect({one.path: one.entry.size for one in sources}, read)
    return {"trained_by_platform": False, **({"framework": framework} if framework else {})}


def _changed(
    ports: Ports,
    base: Repository,
    sent_before: Callable[[Object], str | None],
    operations: Sequence[Operation | _Stored],
) -> list[folder.Source]:
    """The files of the next version. Deletions are of the newest one's files."""
    known = {file.sha256: file for file in base.files.values()}  # clients copy files by their SHA-256
    is_right = cache(partial(_has_its_sha256, ports, base))
    added: dict[str, folder.Source] = {}
    deleted: set[str] = set()
    for operation in operations:
        if isinstance(operation, _Stored):
            added[operation.path] = operation
            continue
        change, path = operation.value, operation.value.path
        if operation.key == "header":
            if change.parentCommit not in (None, base.commit):
                raise Conflict(f"{base.name} is no longer at {change.parentCommit[:40]}: start from its newest version")
        elif operation.key == "lfsFile":
            key = sent_before(Object(change.oid, change.size))
            if key is not None:  # and not the newest version's file, whose registrant may have claimed a wrong SHA-256
                added[check_path(path)] = _uploaded(ports, key, change)
            elif change.oid in known and is_right(known[change.oid]):
                added[check_path(path)] = msgspec.structs.replace(_kept(ports, base, known[change.oid]), path=path)
            else:
                raise Conflict(f"{path[:200]!r} was not uploaded for this version: start the upload again")
        elif operation.key in ("deletedFile", "deletedFolder"):
            deleted.add(path.rstrip("/"))
        else:
            raise Invalid(f"unknown operation {operation.key[:50]!r} in a commit")
    gone = {path for path in base.files if not deleted.isdisjoint(_with_folders(path))}
    if deleted and not gone:
        raise EntryNotFound(f"{base.name} has no {min(deleted)[:200]!r}: A file with this name doesn't exist")
    kept = (_kept(ports, base, file) for path, file in base.files.items() if path not in gone and path not in added)
    return [*kept, *added.values()]


def _has_its_sha256(ports: Ports, base: Repository, file: Listed) -> bool:
    return file.sha256 == (checked_sha256(base, file) or _hash(ports, base.contents.key(file), file.size)[0])


def _with_folders(path: str) -> Iterator[str]:
    while path:
        yield path
        path = path.rpartition("/")[0]


def _read(body: Iterator[bytes], staging: Staging, left_out: list[str]) -> Iterator[Operation | _Stored]:
    room = _LARGEST_OPERATIONS
    for number, line in enumerate(_lines(body)):
        operation = decode(line, Operation)
        room -= 0 if operation.key == "file" else len(line)
        if number > _MOST_OPERATIONS or room < 0:
            limit = f"{_MOST_OPERATIONS} operations, and {_LARGEST_OPERATIONS} bytes besides files"
            raise TooLarge(f"a commit has at most {limit}: send several")
        if operation.key in ("file", "lfsFile") and is_left_out(operation.value.path):
            left_out.append(operation.value.path)
            continue
        yield _sent(operation.value, staging) if operation.key == "file" else operation


def _lines(body: Iterator[bytes]) -> Iterator[bytes]:
    rest = b""
    for piece in body:
        *lines, rest = (rest + piece).split(b"\n")
        if max(map(len, (*lines, rest))) > _LONGEST_LINE:
            raise TooLarge(f"a line of the commit has over {_LONGEST_LINE} bytes: upload large files before")
        yield from lines
    if rest:
        yield rest


def _sent(change: Change, staging: Staging) -> _Stored:
    """A file in the commit."""
    try:
        data = binascii.a2b_base64(change.content, strict_mode=True)
    except ValueError as error:
        raise Invalid(f"the content of {change.path!r} is not Base64: {error}") from error
    return _Stored(check_path(change.path), "", hash_bytes(data), fetch=staging.keep(data))


def _kept(ports: Ports, base: Repository, file: Listed) -> _Stored:
    """A file of the newest version."""
    parts = [file.sha256] if not file.parts_root else part_digests(ports, base.contents.key(file))
    hashed = Hashed(file.entry.digest, tuple(map(bytes.fromhex, parts)))
    blob = base.contents.key(file) if file.pack is None else ""
    return _Stored(file.path, "", hashed, fetch=partial(base.read, ports, file), blob=blob)


def _uploaded(ports: Ports, key: str, change: Change) -> _Stored:
    """A file that was sent to the store and checked."""
    parts = tuple(map(bytes.fromhex, part_digests(ports, key)))
    fetch = partial(ports.store().get_range, Bucket.BLOBS, key, 0, change.size)
    return _Stored(
        change.path, "", Hashed.of(change.size, bytes.fromhex(change.oid), parts), fetch=fetch, key=key, blob=key
    )


def _reserved(ports: Ports, caller: Caller, kind: str, name: str, visibility: Visibility | None) -> Asset:
    """The caller's reservation for the next version, which is made if there is none."""
    organisation, _, short = name.partition("/")
    found = reserved_name(ports, caller, organisation, short)
    if found is None:
        reserve(ports, caller, _REGISTERED_AS[kind], organisation, name=short, visibility=visibility)
        found = reserved_name(ports, caller, organisation, short)
    assert found is not None
    return found


def _key_of(upload: Asset, one: Object) -> str:
    """The blob of an uploaded file. Other uploads never look for this name, so nothing unchecked is used."""
    return f"{prefix(upload.organisation, upload.id)}lfs-{one.size}-{one.oid}"


def _sent_before(ports: Ports, caller: Caller, name: str, one: Object) -> str | None:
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


def _is_sent(ports: Ports, upload: Asset, uploaded: Object) -> bool:
    """Whether the store has the right file, whose check was interrupted or outlasted the client's patience."""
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
