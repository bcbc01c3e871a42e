"""Reads the operations of a commit, and applies them to the files of the newest version."""

from __future__ import annotations

import binascii
from collections.abc import Callable, Iterator, Sequence
from functools import cache, partial

import msgspec

from polyshare.core.api import decode
from polyshare.core.disk import folder
from polyshare.core.disk.packs import LARGEST_FILE
from polyshare.core.domain.hashing import Hashed, hash_bytes
from polyshare.core.domain.listing import ListedFile
from polyshare.core.domain.manifest import LIST, check_path
from polyshare.core.domain.selection import is_half_written, is_hidden
from polyshare.errors import Conflict, Invalid, TooLarge
from polyshare.registry.context import Ports
from polyshare.registry.huggingface.bodies import Change, Object, Operation
from polyshare.registry.huggingface.operations.large_files import has_its_sha256
from polyshare.registry.huggingface.operations.repositories import EntryNotFound, Repository
from polyshare.registry.operations.registration.staging import Staging
from polyshare.registry.operations.uploads.blobs import part_digests
from polyshare.registry.ports import Bucket
from polyshare.verify.document import DOCUMENT

_LONGEST_LINE = 2 * LARGEST_FILE
_MOST_OPERATIONS, _LARGEST_OPERATIONS = 100_000, 128 * 1024 * 1024


class StoredFile(folder.LocalSource, frozen=True):
    """A file that is already in the store.

    `key` is set only if the file was uploaded as a large file for this version, and is the key of that blob.
    """

    fetch: Callable[[], bytes] = bytes
    key: str = ""
    blob: str = ""  # the key of the blob with the file's bytes; "" if the file has no blob of its own

    def read(self) -> bytes:
        return self.fetch()


def is_left_out(path: str) -> bool:
    """Whether a commit ignores a file, because the file is hidden, half-written, or was added by `polyshare fetch`.

    A path such as ../a is not ignored, so that it is later refused as invalid.
    """
    if not {".", ".."}.isdisjoint(path.split("/")):
        return False
    return path in (DOCUMENT, LIST) or is_hidden(path) or is_half_written(path)


def read_operations(body: Iterator[bytes], staging: Staging, left_out: list[str]) -> Iterator[Operation | StoredFile]:
    """The operations of a commit. Its files are staged, or their paths are added to `left_out`."""
    room = _LARGEST_OPERATIONS
    for number, line in enumerate(_lines(body)):
        operation = decode(line, Operation)
        if operation.key != "file":
            room -= len(line)
        if number > _MOST_OPERATIONS or room < 0:
            limit = f"{_MOST_OPERATIONS} operations, and {_LARGEST_OPERATIONS} bytes besides files"
            raise TooLarge(f"a commit has at most {limit}: send several")
        if operation.key in ("file", "lfsFile") and is_left_out(operation.value.path):
            left_out.append(operation.value.path)
            continue
        yield _sent(operation.value, staging) if operation.key == "file" else operation


def next_files(
    ports: Ports,
    base: Repository,
    sent_before: Callable[[Object], str | None],
    operations: Sequence[Operation | StoredFile],
) -> list[folder.LocalSource]:
    """The files of the next version. A deletion applies only to the files of `base`."""
    known = {file.sha256: file for file in base.files.values()}  # clients copy files by their SHA-256
    is_right = cache(partial(has_its_sha256, ports, base))

    def large_file(change: Change) -> StoredFile:
        """Find a large file by its SHA-256, among the caller's uploads and then among the files of `base`.

        An upload is preferred, because the registrant of `base` may have claimed a wrong SHA-256.
        """
        key = sent_before(Object(change.oid, change.size))
        if key is not None:
            return _uploaded(ports, key, change)
        if change.oid in known and is_right(known[change.oid]):
            return msgspec.structs.replace(_kept(ports, base, known[change.oid]), path=change.path)
        raise Conflict(f"{change.path[:200]!r} was not uploaded for this version: start the upload again")

    added: dict[str, folder.LocalSource] = {}
    deleted: set[str] = set()
    for operation in operations:
        if isinstance(operation, StoredFile):
            added[operation.path] = operation
        elif operation.key == "header":
            _check_parent(base, operation.value.parentCommit)
        elif operation.key == "lfsFile":
            added[check_path(operation.value.path)] = large_file(operation.value)
        elif operation.key in ("deletedFile", "deletedFolder"):
            deleted.add(operation.value.path.rstrip("/"))
        else:
            raise Invalid(f"unknown operation {operation.key[:50]!r} in a commit")
    replaced = _deleted_files(base, deleted) | added.keys()
    kept = [_kept(ports, base, file) for path, file in base.files.items() if path not in replaced]
    return [*kept, *added.values()]


def _check_parent(base: Repository, parent: str | None) -> None:
    if parent is not None and parent != base.commit:
        raise Conflict(f"{base.name} is no longer at {parent[:40]}: start from its newest version")


def _deleted_files(base: Repository, deleted: set[str]) -> set[str]:
    """The files that have one of these paths, or are in such a folder. Raises EntryNotFound if none matches."""
    found = {path for path in base.files if not deleted.isdisjoint(_with_folders(path))}
    if deleted and not found:
        raise EntryNotFound(f"{base.name} has no {min(deleted)[:200]!r}: A file with this name doesn't exist")
    return found


def _with_folders(path: str) -> Iterator[str]:
    while path:
        yield path
        path = path.rpartition("/")[0]


def _lines(body: Iterator[bytes]) -> Iterator[bytes]:
    rest = b""
    for piece in body:
        *lines, rest = (rest + piece).split(b"\n")
        if max(map(len, (*lines, rest))) > _LONGEST_LINE:
            raise TooLarge(f"a line of the commit has over {_LONGEST_LINE} bytes: upload large files before")
        yield from lines
    if rest:
        yield rest


def _sent(change: Change, staging: Staging) -> StoredFile:
    """Decode a file whose bytes are in the commit itself, and store it."""
    try:
        data = binascii.a2b_base64(change.content, strict_mode=True)
    except ValueError as error:
        raise Invalid(f"the content of {change.path!r} is not Base64: {error}") from error
    return StoredFile(check_path(change.path), "", hash_bytes(data), fetch=staging.keep(data))


def _kept(ports: Ports, base: Repository, file: ListedFile) -> StoredFile:
    """A file of the newest version."""
    parts = [file.sha256] if not file.parts_root else part_digests(ports, base.contents.stored.key(file))
    hashed = Hashed(file.entry.digest, tuple(map(bytes.fromhex, parts)))
    blob = base.contents.stored.key(file) if file.pack is None else ""
    return StoredFile(file.path, "", hashed, fetch=partial(base.read, ports, file), blob=blob)


def _uploaded(ports: Ports, key: str, change: Change) -> StoredFile:
    """A file that was sent to the store and checked."""
    parts = tuple(map(bytes.fromhex, part_digests(ports, key)))
    fetch = partial(ports.store().get_range, Bucket.BLOBS, key, 0, change.size)
    return StoredFile(
        change.path, "", Hashed.of(change.size, bytes.fromhex(change.oid), parts), fetch=fetch, key=key, blob=key
    )
