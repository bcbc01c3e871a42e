"""`polyshare backup`. The new backup is written beside the old one, and replacing the index commits it."""

from __future__ import annotations

import os
import secrets
import shutil
import sqlite3
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from dataclasses import dataclass
from pathlib import Path

import msgspec

from polyshare.core.disk.private_files import sync, write_private
from polyshare.errors import Conflict, Invalid, Mismatch
from polyshare.registry.context import Ports
from polyshare.registry.operations import BACKUP_MARKER, Blob, Damage
from polyshare.registry.ports import Bucket
from polyshare.stack.backup import guard
from polyshare.stack.backup.folder import (
    INDEX,
    INDEX_COPY,
    LAST,
    LOCK,
    OBJECTS,
    STATE,
    Backup,
    BackupFile,
    Index,
    files_below,
    locked_backup,
    sha256_of,
    state_folders,
)
from polyshare.stack.backup.inspect import listed
from polyshare.stack.backup.journal import AssetJournal, gaps, read_entries
from polyshare.stack.backup.objects import Copier
from polyshare.stack.backup.state import copy_state, ledger_position
from polyshare.stack.embedded.choices import check_embedded_database
from polyshare.stack.embedded.data_folder import locking_process
from polyshare.stack.embedded.opened import opened_registry
from polyshare.stack.folder.formats import check_format
from polyshare.stack.folder.layout import Layout, read_json, write_json

_ATTEMPTS = 3
_ANCHOR_SECONDS = 0.5  # in which the embedded ledger writes the waiting records

Say = Callable[[str], None]


@dataclass(frozen=True, slots=True)
class BackedUp:
    objects: int
    copied_bytes: int
    damage: list[Damage]


def back_up(
    layout: Layout, folder: Path, *, force: bool = False, allow_damaged: bool = False, retire: bool = False, say: Say
) -> BackedUp:
    """Copy a registry, which can be running, to a folder that only its owner can read.

    Raises Conflict if the folder has a backup that this one would not contain, unless `force` is set. Raises Mismatch
    if the backup would be incomplete, unless `allow_damaged` is set. The old backup stays after any error.

    With `retire`, the registry must be stopped, and never starts again. So no revocation, erasure or other withdrawal
    can be missing from this backup.
    """
    check_format(layout)
    if not layout.trust_root.exists():
        raise Invalid(f"there is no registry in {layout.data}: set its folder with --data")
    check_embedded_database(layout)
    registry = read_json(layout.trust_root)["registry"]
    if folder.resolve().is_relative_to(layout.data.resolve()):
        say(f"warning: {folder} is inside the data folder, and would be lost with it")
    os.umask(0o077)
    folder.mkdir(parents=True, exist_ok=True)
    guard.check_folder(folder)
    folder.chmod(0o700)
    with locked_backup(folder, writing=True), _retiring(layout) if retire else nullcontext():
        old = None
        with _overruled(force, say):
            old = Backup.find(folder)
            guard.check_same_registry(folder, old, registry)
        if old is None:
            (folder / LOCK).write_text(registry)
        with opened_registry(layout, say) as ports:
            writer = _Writer(ports, layout, folder, old)
            with writer.discarded_after_error():
                new, damage = writer.write(force, say)
                if damage and not allow_damaged:
                    way_out = "Repair or erase these assets (see polyshare check), or use --allow-damaged"
                    lines = listed(damage, "--data", str(layout.data))
                    raise Mismatch("no backup was made, as the registry is damaged:", *lines, way_out)
        _commit(new)
        (folder / LOCK).write_text(registry)
        if retire:
            write_json(folder / LAST, new.index.state)
        _note_backup(layout, new.index.time, say)
        _remove_leftovers(new)
    return BackedUp(sum(map(len, new.index.objects.values())), writer.copier.copied_bytes, damage)


class _Writer:
    """Writes all files of a new backup, except its index."""

    def __init__(self, ports: Ports, layout: Layout, folder: Path, old: Backup | None) -> None:
        self._ports, self._layout, self._folder, self._old = ports, layout, folder, old
        self._state = Layout(folder / f"{STATE}-{secrets.token_hex(4)}")
        self.copier = Copier(ports.store(), folder, old.index.objects if old else {})

    def write(self, force: bool, say: Say) -> tuple[Backup, list[Damage]]:
        """Copies the registry, and returns the new backup and its damage.

        An asset that is erased or repaired meanwhile looks damaged. So if there is damage and the journal has changed,
        the copy is repeated.
        """
        for _ in range(_ATTEMPTS):
            new, entries = self._quiet_snapshot()
            if self._old is not None:
                with _overruled(force, say):
                    guard.check_not_newer(self._old, new, entries)
            damage = [*gaps(self._state.database, entries), *self._copy_blobs(new, entries)]
            if not damage or self.copier.copy_bucket(Bucket.JOURNAL) == new.index.objects[Bucket.JOURNAL]:
                break
        new.index.objects[Bucket.INBOX] = self.copier.copy_bucket(Bucket.INBOX)
        return new, damage

    @contextmanager
    def discarded_after_error(self) -> Iterator[None]:
        """Remove the new state folder if the block fails.

        Objects stay, so that the next backup need not copy them again.
        """
        try:
            yield
        except BaseException as error:
            shutil.rmtree(self._state.data, ignore_errors=True)
            if isinstance(error, OSError | sqlite3.Error):
                problem = f"no backup was made in {self._folder}: {error}"
                raise Conflict(f"{problem}. The previous one is intact; run this again to continue") from error
            raise

    def _quiet_snapshot(self) -> tuple[Backup, dict[str, AssetJournal]]:
        """Takes a snapshot, if possible while nothing is written to the ledger.

        The copied ledger then has all records of the copied journal, so a restore writes no record again.
        """
        for _ in range(_ATTEMPTS - 1):
            position = ledger_position(self._layout)
            if position is not None:
                snapshot = self._snapshot()
                if ledger_position(self._layout) == position:
                    return snapshot
            time.sleep(_ANCHOR_SECONDS)
        return self._snapshot()

    def _snapshot(self) -> tuple[Backup, dict[str, AssetJournal]]:
        """Copy the ledger, keys and database, and then the journal, which decides which assets the backup has."""
        began = time.time()
        shutil.rmtree(self._state.data, ignore_errors=True)  # of an earlier attempt
        copy_state(self._ports, self._layout, self._state)
        files = [
            BackupFile(path.relative_to(self._folder).as_posix(), path.stat().st_size, sha256_of(path))
            for path in files_below(self._state.data)
        ]
        journal = self.copier.copy_bucket(Bucket.JOURNAL)
        registry = self._ports.settings.trust_root["registry"]
        new = Backup(self._folder, Index(registry, began, self._state.data.name, files, {Bucket.JOURNAL: journal}))
        entries, asked = read_entries(new), set[str]()
        # A listing can have a new asset and miss its source, which was registered just before it.
        while missing := {link for entry in entries.values() for link in entry.links} - entries.keys() - asked:
            for asset in missing:
                journal |= self.copier.copy_bucket(Bucket.JOURNAL, f"{asset}/")
            entries, asked = read_entries(new), asked | missing
        return new, entries

    def _copy_blobs(self, new: Backup, entries: dict[str, AssetJournal]) -> list[Damage]:
        files = [(entry, file) for entry in entries.values() for file in entry.files]
        new.index.objects[Bucket.BLOBS], problems = self.copier.copy_blobs({Blob.of(file) for _, file in files})
        return [
            Damage(entry.name, f"{file['path']} {problems[file['key']]}", file["key"])
            for entry, file in files
            if file["key"] in problems
        ]


@contextmanager
def _retiring(layout: Layout) -> Iterator[None]:
    """Keep the registry from starting, and undo that if the backup fails."""
    was_retired = layout.retired.exists()
    layout.retired.touch()
    try:
        sync(layout.data)
        if locking_process(layout) is not None:
            raise Conflict("no backup was made: stop the registry before you retire it, so that no change is lost")
        yield
    except BaseException:
        if not was_retired:
            layout.retired.unlink()
        raise


@contextmanager
def _overruled(force: bool, say: Say) -> Iterator[None]:
    """With `force`, report a refusal instead of raising it."""
    try:
        yield
    except (Conflict, Invalid) as refusal:
        if not force:
            way_out = "Back up into another folder, or destroy that backup with --force"
            raise Conflict(f"no backup was made: {refusal.message}. {way_out}") from refusal
        say(f"replacing the backup, although {refusal.message}")


def _commit(new: Backup) -> None:
    """Syncs the new backup to the disk, and then writes its index.

    The objects' contents are synced already, but their names and the state folder are not.
    """
    folders = [Path(path) for top in (new.state.data, new.folder / OBJECTS) for path, _, _ in os.walk(top)]
    for path in (*files_below(new.state.data), *folders, new.folder):
        sync(path)
    for name in (INDEX, INDEX_COPY):
        write_private(new.folder / name, msgspec.json.encode(new.index))
        sync(new.folder)


def _note_backup(layout: Layout, began: float, say: Say) -> None:
    """Records the backup's time in the data folder, for the metric of the backup's age.

    Root may own the file, since the registry reads only its time.
    """
    marker = layout.data / BACKUP_MARKER
    try:
        write_private(marker, "")
        os.utime(marker, (began, began), follow_symlinks=False)
    except OSError as error:
        say(f"warning: the backup is complete, but the metrics won't show it: {error}")


def _remove_leftovers(new: Backup) -> None:
    """Remove earlier states, erased objects, and the files of interrupted backups."""
    for state in state_folders(new.folder):
        if state != new.state.data:
            shutil.rmtree(state)
    for draft in (*new.folder.glob(f".{INDEX}.*"), *new.folder.glob(f".{INDEX_COPY}.*")):
        draft.unlink()
    used = {new.folder / copy.path for copy in new.index.copies()}
    for path in sorted((new.folder / OBJECTS).rglob("*"), reverse=True):  # folders after their content
        if path.is_dir():
            with suppress(OSError):  # it is not empty
                path.rmdir()
        elif path not in used:
            path.unlink()
