"""The checks that `polyshare backup` runs before it replaces the backup in a folder.

The new backup must belong to the same registry, and must contain everything that the old backup contains.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from polyshare.errors import Conflict
from polyshare.registry.ledger import NodeFolder
from polyshare.registry.ports import Bucket
from polyshare.stack.backup.folder import INDEX, LOCK, OBJECTS, Backup, state_folders
from polyshare.stack.backup.journal import AssetJournal, query, read_entries

_PIECE = 1024 * 1024
_NEWEST_AUDIT = 'SELECT at, subject, action FROM audit ORDER BY "row" DESC LIMIT 1'
_SAME_AUDIT = "SELECT 1 FROM audit WHERE at = ? AND subject = ? AND action = ?"


def check_folder(folder: Path) -> None:
    """Raises Conflict if the folder has unrelated files under the names that a backup would overwrite or delete."""
    if (folder / LOCK).exists() or Backup.find(folder):
        return
    if taken := [path for path in (folder / INDEX, folder / OBJECTS, *state_folders(folder)) if path.exists()]:
        raise Conflict(f"{taken[0]} is not part of a backup: back up into another folder")


def check_same_registry(folder: Path, old: Backup | None, registry: str) -> None:
    """Raises Conflict if the folder has another registry's backup, even an unfinished one."""
    owner = old.index.registry if old else (folder / LOCK).read_text()
    if owner and owner != registry:
        raise Conflict(f"{folder} has the backup of another registry ({owner}), which you may want to restore")


def check_not_newer(old: Backup, new: Backup, entries: dict[str, AssetJournal]) -> None:
    """Raises Conflict if the new backup, whose journal has these entries, lacks a part of the old one."""
    if losses := list(_losses(old, new, entries)):
        raise Conflict(f"{old.folder} has a newer state of this registry, with {'; '.join(losses)}")


def lacks_audit_entries(database: Path, other: Path) -> bool:
    """Whether the saved `database` lacks the newest entry of the audit log in the database `other`."""
    with suppress(sqlite3.Error):  # a damaged database has nothing that could be lost
        return any(not query(database, _SAME_AUDIT, *entry) for entry in query(other, _NEWEST_AUDIT))
    return False


def _losses(old: Backup, new: Backup, entries: dict[str, AssetJournal]) -> Iterator[str]:
    gone = old.index.objects[Bucket.JOURNAL].keys() - new.index.objects[Bucket.JOURNAL].keys()
    erased = {asset for asset, entry in entries.items() if entry.is_erased}  # an erasure deletes the changes
    if affected := {key.partition("/")[0] for key in gone} - erased:
        names = sorted(entry.name for asset, entry in read_entries(old).items() if asset in affected)
        example = f", such as {names[0]}" if names else ""
        yield f"new or changed assets ({len(affected)}{example})"
    old_ledger, new_ledger = (NodeFolder.of(one.state.data).journal.path for one in (old, new))
    if old_ledger.exists() and not _begins_with(new_ledger, old_ledger):
        yield "further transactions of the ledger"
    if lacks_audit_entries(new.state.database, old.state.database):
        yield "further entries of the audit log"


def _begins_with(path: Path, beginning: Path) -> bool:
    with path.open("rb") as file, beginning.open("rb") as other:
        while piece := other.read(_PIECE):
            if file.read(len(piece)) != piece:
                return False
    return True
