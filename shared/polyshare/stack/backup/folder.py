"""Defines the layout of a backup's folder, and reads a backup. Its *state* is the ledger, the keys and the database.

backup.json                       the index. Replacing it commits a backup; files that it doesn't name are leftovers
backup.copy.json                  the same, written next: without an index, no object could be found
backup.lock                       locked while the folder is in use; has the address of the registry's contract
backup.last                       names the state of a backup that has retired its registry, until it is restored
registry-<random>/                ledger, keys and database, as in a data folder
objects/blobs/<key>               a blob never changes, so consecutive backups share its file
objects/{journal,inbox}/<SHA-256> these objects can change, so a new version gets a file of its own
"""

from __future__ import annotations

import fcntl
import hashlib
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import msgspec

from polyshare.core.domain import decoding
from polyshare.errors import Conflict, Invalid, NotFound, Unavailable
from polyshare.registry.ports import Bucket, Head, StoredObject
from polyshare.stack.earlier.backups import made_up_index
from polyshare.stack.folder.layout import Layout, read_json

INDEX, INDEX_COPY, LOCK, OBJECTS = "backup.json", "backup.copy.json", "backup.lock", "objects"
LAST = "backup.last"
STATE = "registry"  # the start of the name of the state's folder
_LAST_CHARACTER = chr(0x10FFFF)


class BackupFile(msgspec.Struct, frozen=True, omit_defaults=True):
    """A file of a backup."""

    path: str  # in the backup's folder
    size: int
    sha256: str = ""  # empty for blobs, whose digests are in the journal, and in a backup without an index
    modified: float = 0.0  # like `etag`, as the store reported it for the object
    etag: str = ""
    stamp: str = ""  # see `stamp_of`

    def __post_init__(self) -> None:
        if self.path.startswith("/") or ".." in self.path.split("/"):
            raise ValueError(f"{self.path!r} is outside of the backup")


class Index(msgspec.Struct, frozen=True):
    """The content of a backup."""

    registry: str  # the address of the registry's contract
    time: float  # Unix seconds
    state: str  # the name of the folder with the ledger, the keys and the database
    files: list[BackupFile]  # in that folder
    objects: dict[Bucket, dict[str, BackupFile]]  # by key

    def copies(self) -> Iterator[BackupFile]:
        yield from self.files
        for bucket in self.objects.values():
            yield from bucket.values()


@dataclass(frozen=True)
class Backup:
    """A backup, with the methods of `ports.Store` that read objects. They treat a missing file as a missing object."""

    folder: Path
    index: Index
    index_name: str = INDEX  # the file from which the index was read

    @classmethod
    def find(cls, folder: Path) -> Backup | None:
        """Returns the backup in a folder, or None if there is none.

        Raises Invalid if neither copy of its index is intact.
        """
        for name in (INDEX, INDEX_COPY):
            with suppress(FileNotFoundError, msgspec.MsgspecError, UnicodeError):
                return cls(folder, decoding.decode((folder / name).read_bytes(), Index), name)
        if (folder / INDEX).exists() or (folder / INDEX_COPY).exists():
            raise Invalid(f"{folder} has a backup that can't be restored: neither {INDEX} nor {INDEX_COPY} is intact")
        made = made_up_index(folder)
        return cls(folder, decoding.convert(made, Index)) if made else None

    @property
    def state(self) -> Layout:
        return Layout(self.folder / self.index.state)

    @property
    def is_last(self) -> bool:
        """Whether this backup has retired its registry, so that no later state of the registry exists."""
        return bool(read_json(self.folder / LAST) == self.index.state)

    def head(self, bucket: Bucket, key: str) -> Head | None:
        with suppress(NotFound):
            return Head(self._path(bucket, key).stat().st_size, "", None)
        return None

    def list(self, bucket: Bucket, prefix: str = "") -> Iterator[StoredObject]:
        keys = self._sorted_keys[bucket]
        for key in keys[bisect_left(keys, prefix) : bisect_left(keys, prefix + _LAST_CHARACTER)]:
            copy = self.index.objects[bucket][key]
            yield StoredObject(key, copy.size, copy.etag, copy.modified)

    def get(self, bucket: Bucket, key: str) -> bytes:
        return self._path(bucket, key).read_bytes()

    def get_range(self, bucket: Bucket, key: str, start: int, length: int) -> bytes:
        try:
            with self._path(bucket, key).open("rb") as file:
                file.seek(start)
                return file.read(length)
        except OSError as error:
            raise Unavailable(f"{error.filename or key}: {error.strerror}") from error

    @cached_property
    def _sorted_keys(self) -> dict[Bucket, Sequence[str]]:
        return {bucket: sorted(copies) for bucket, copies in self.index.objects.items()}

    def _path(self, bucket: Bucket, key: str) -> Path:
        copy = self.index.objects[bucket].get(key)
        if copy is None or not (self.folder / copy.path).is_file():
            raise NotFound(f"the backup has no object {key} of the {bucket} bucket")
        return self.folder / copy.path


def copy_damage(folder: Path, copy: BackupFile) -> str | None:
    """Compares a file with its entry in the index. Returns the problem, or None if the file is intact."""
    try:
        size = (folder / copy.path).stat().st_size
        if size != copy.size:
            return f"has {size:,} bytes instead of {copy.size:,}"
        if copy.sha256 and sha256_of(folder / copy.path) != copy.sha256:
            return "does not match its digest"
    except FileNotFoundError:
        return "is missing"
    except OSError as error:
        return f"can't be read: {error.strerror}"
    return None


def stamp_of(path: Path) -> str:
    """Returns a file's size and times as text, or "" if the file is missing.

    This stamp changes with each write, so a file that still has its old stamp need not be read again.
    """
    with suppress(FileNotFoundError):
        status = path.stat()
        return f"{status.st_size}-{status.st_mtime_ns}-{status.st_ctime_ns}"
    return ""


def sha256_of(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def files_below(folder: Path) -> list[Path]:
    return sorted(path for path in folder.rglob("*") if path.is_file())


def state_folders(folder: Path) -> list[Path]:
    """Returns the state folders of the current backup, of earlier backups, and of interrupted backups."""
    return [*folder.glob(STATE), *folder.glob(f"{STATE}-{'[0-9a-f]' * 8}")]


@contextmanager
def locked_backup(folder: Path, *, writing: bool) -> Iterator[None]:
    """Lock the folder for one writer, or for several processes that read. Raises Conflict if it is in use."""
    if not writing and not (folder / LOCK).exists():  # such as on a disk that is read-only
        yield
        return
    with (folder / LOCK).open("a" if writing else "r") as file:
        try:
            kind = fcntl.LOCK_EX if writing else fcntl.LOCK_SH
            fcntl.flock(file, kind | fcntl.LOCK_NB)
        except BlockingIOError:
            raise Conflict(f"another backup, check or restore is using {folder}: wait until it has ended") from None
        yield
