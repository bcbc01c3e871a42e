"""A follower's folder: a subfolder for each copy, and a file that lists the copies that it may use."""

from __future__ import annotations

import logging
import shutil
from collections.abc import Sequence
from pathlib import Path
from uuid import UUID

import msgspec

from polyshare.client.serving.copies import Copy
from polyshare.disk.private_files import sync, write_private
from polyshare.domain import decoding
from polyshare.verify import Outcome
from polyshare.verify.document import DOCUMENT
from polyshare.verify.local_files import identify

_LIST = "following.json"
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


class Shelf:
    """The copies of what `following` describes. Only the list decides, and it changes in one atomic step."""

    def __init__(self, folder: Path, following: str) -> None:
        self._folder, self._following = folder, following

    def folder_of(self, asset: UUID | str) -> Path:
        return self._folder / str(asset)

    def read(self) -> list[Kept]:
        """The newest first. A list that is damaged, or for something else, counts as empty."""
        try:
            found = decoding.decode((self._folder / _LIST).read_bytes(), _List)
        except (OSError, ValueError, msgspec.MsgspecError):
            return []
        return found.copies if found.following == self._following else []

    def write(self, copies: Sequence[Kept]) -> None:
        """Raises OSError. The old list is then deleted, because it may name a revoked copy."""
        try:
            write_private(self._folder / _LIST, msgspec.json.encode(_List(self._following, list(copies))))
        except OSError:
            (self._folder / _LIST).unlink(missing_ok=True)
            raise
        sync(self._folder)

    def make_durable(self, copy: Copy) -> None:
        """Write a copy to the disk, so that it survives a power loss."""
        for path in (*copy.folder.rglob("*"), copy.folder):
            sync(path)

    def tidy(self, copies: Sequence[Kept]) -> None:
        """Delete all other copies and interrupted downloads, unless somebody changed their files."""
        listed = {self.folder_of(one.id) for one in copies}
        for folder in set(self._folder.glob("????????-????-????-????-????????????")) - listed:
            if _has_changes(folder):
                _log.warning("%s is no longer used, but is kept because its files were changed", folder)
            else:
                shutil.rmtree(folder, ignore_errors=True)


def _has_changes(folder: Path) -> bool:
    if not (folder / DOCUMENT).exists():
        return False
    return any(check.outcome == Outcome.REFUTED for check in identify(folder, None, None, partial=True).checks)
