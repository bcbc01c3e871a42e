"""The folder in which `serve` or `fetch --watch` keeps its copies, the downloaded and verified versions.

It has a subfolder for each copy, and a file that lists the copies that may be used.
"""

from __future__ import annotations

import hashlib
import itertools
import logging
import shutil
import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from uuid import UUID

import filelock
import msgspec

from polyshare.client.fetching.copies import Copy
from polyshare.client.serving.recalls import Recalls
from polyshare.core.disk.private_files import sync, write_private
from polyshare.core.domain import decoding
from polyshare.errors import Conflict
from polyshare.verify import Outcome
from polyshare.verify.checks import identify
from polyshare.verify.document import DOCUMENT

_LIST = "following.json"
_ANY_ID = "????????-????-????-????-????????????"
_log = logging.getLogger("polyshare")


class Kept(msgspec.Struct, frozen=True):
    """A copy that was in use, and was not revoked at the Unix time `proven_at`."""

    id: UUID
    contract: str
    proven_at: int

    @classmethod
    def of(cls, copy: Copy) -> Kept:
        return cls(UUID(copy.document.id), copy.contract, copy.proven_at)


class _List(msgspec.Struct):
    following: str
    copies: list[Kept]


class CopyStore:
    """Stores the copies of one followed reference, which the key `following` identifies.

    A copy counts only if the list has it, and the list changes in one atomic step. The folder belongs to one store at a
    time: the constructor raises Conflict if another store has locked it. `recalls` has the known revocations of the
    whole `cache`, a folder that can contain several stores.
    """

    def __init__(self, folder: Path, following: str, cache: Path | None = None) -> None:
        self._folder, self._following = folder, following
        self.recalls = Recalls(cache or folder)
        folder.mkdir(parents=True, exist_ok=True)
        self._lock = filelock.FileLock(folder / "lock", thread_local=False)  # is released with the store
        try:
            self._lock.acquire(blocking=False)
        except filelock.Timeout as error:
            raise Conflict(f"another process keeps its copies in {folder}: end it, or choose another place") from error

    @classmethod
    def below(cls, parent: Path, following: str) -> CopyStore:
        """Open a store for `following` in the first of its numbered subfolders of `parent` that is not locked."""
        name = hashlib.sha256(following.encode()).hexdigest()[:16]
        numbers = itertools.count(1)
        while True:
            with suppress(Conflict):
                return cls(parent / f"copies-{name}-{next(numbers)}", following, parent)

    def folder_of(self, asset: UUID | str) -> Path:
        return self._folder / str(asset)

    def read(self) -> list[Kept]:
        """The listed copies, newest first. A list that is damaged, or for another reference, counts as empty."""
        try:
            found = decoding.decode((self._folder / _LIST).read_bytes(), _List)
        except (OSError, ValueError, msgspec.MsgspecError):
            return []
        return found.copies if found.following == self._following else []

    def write(self, copies: Sequence[Kept]) -> None:
        write_private(self._folder / _LIST, msgspec.json.encode(_List(self._following, list(copies))))
        sync(self._folder)

    def forget(self) -> None:
        (self._folder / _LIST).unlink(missing_ok=True)

    def make_room(self, asset: str, copies: Sequence[Kept]) -> Path:
        """Delete unneeded copies, and return the folder for the download of `asset`.

        The folder may have the files of an earlier attempt. If somebody changed them, that folder is set aside.
        """
        self.tidy([asset, *(one.id for one in copies)])
        folder = self.folder_of(asset)
        if _has_changes(folder):
            _set_aside(folder)
        return folder

    def make_durable(self, copy: Copy) -> None:
        """Write a copy to the disk, so that it survives a power loss."""
        for path in (*copy.folder.rglob("*"), copy.folder):
            sync(path)

    def tidy(self, needed: Iterable[UUID | str]) -> None:
        """Delete all other copies and interrupted downloads, unless somebody changed their files."""
        for folder in set(self._folder.glob(_ANY_ID)) - set(map(self.folder_of, needed)):
            if _has_changes(folder):
                _set_aside(folder)
            else:
                shutil.rmtree(folder, ignore_errors=True)


def _set_aside(folder: Path) -> None:
    kept = folder.rename(folder.with_name(f"{folder.name}.changed-{time.time_ns()}"))
    _log.warning("the files of a copy were changed, so it is no longer used, but kept in %s", kept)


def _has_changes(folder: Path) -> bool:
    if not (folder / DOCUMENT).exists():
        return False
    found = identify(folder, None, None, partial=True)
    return found.document is None or any(check.outcome == Outcome.REFUTED for check in found.checks)
