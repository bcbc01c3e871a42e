"""Keeps a restore from undoing the withdrawals that happened after the backup was made.

A *withdrawal* takes something away: for example, a revocation, an erasure or a revoked token. The restore finds the
withdrawals in the registry's *later state*, which is its old data folder or a newer backup, and repeats them.

Only the database and the keys of the later state are read, so its store and its ledger may be lost. Nothing in the
later state changes.
"""

from __future__ import annotations

import shlex
import shutil
import sqlite3
import tempfile
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from itertools import groupby
from operator import attrgetter
from pathlib import Path

import sqlalchemy as sa

from polyshare.errors import Conflict, Invalid, Mismatch
from polyshare.registry.catalogue import SqlCatalogue, upgrade
from polyshare.registry.context import Ports
from polyshare.registry.operations import (
    copy_decisions,
    copy_origins,
    forget_lost_deliveries,
    withdrawals_of_assets,
    withdrawals_of_credentials,
)
from polyshare.stack.backup.folder import Backup, copy_damage, locked_backup
from polyshare.stack.backup.guard import lacks_audit_entries
from polyshare.stack.backup.journal import REGISTERED, query
from polyshare.stack.embedded.data_folder import locking_process
from polyshare.stack.folder.formats import check_format
from polyshare.stack.folder.layout import Layout, read_json
from polyshare.stack.seaweedfs.weed import identities_path

_WAY_OUT = "Name another data folder or backup with --later, or accept the losses with --undo-later-changes"


@contextmanager
def opened_later(folder: Path, earlier: Path) -> Iterator[Layout]:
    """A temporary copy of the later state in `folder`. Raises unless it is an intact continuation of `earlier`."""
    earlier_backup = Backup.find(earlier)
    later_backup = Backup.find(folder)
    if earlier_backup and later_backup and later_backup.index.time <= earlier_backup.index.time:
        raise Conflict(f"the backup in {folder} is not newer than that in {earlier}", _WAY_OUT)
    before = earlier_backup.state if earlier_backup else Layout(earlier)
    with _copied(folder) as later:
        if _registry_of(later) != _registry_of(before):
            raise Conflict(f"{folder} has another registry than {earlier}", _WAY_OUT)
        if lacks_audit_entries(later.database, before.database) or _lacks_assets(later.database, before.database):
            raise Conflict(f"{folder} lacks changes that {earlier} has, so it is not the later state", _WAY_OUT)
        yield later


def adopt_credentials(later: Layout, draft: Layout) -> None:
    """Copies the later database and keys into the registry that is being restored (`draft`).

    Call this before the rebuild, which takes the audit log, the tokens and the people from the database that it
    replaces.
    """
    shutil.copy2(later.database, draft.database)
    _copy_keys(later, draft)


def repeat_withdrawals(later: Layout, ports: Ports) -> list[str]:
    """Repeats the later withdrawals in the restored registry.

    Call this after the rebuild. Returns the withdrawals of assets, as commands.
    """
    with _reading(later) as after:
        with ports.catalogue.reading() as before:
            found = list(withdrawals_of_assets(before, after))
        copy_decisions(after, ports)
        copy_origins(after, ports)
    with ports.catalogue.transaction() as connection:
        forget_lost_deliveries(connection)
    for withdrawal in found:
        withdrawal.repeat(ports)
    return [withdrawal.command for withdrawal in found]


def as_commands(earlier: Path, folder: Path) -> list[str]:
    """Returns the commands that repeat the withdrawals between the states in `earlier` and in `folder`.

    An operator who goes back to an earlier release needs them, because that release can't read the later state.
    """
    with (
        opened_later(folder, earlier) as later,
        _copied(earlier) as copy,
        _reading(copy) as before,
        _reading(later) as after,
    ):
        found = [
            *withdrawals_of_credentials(before, after),
            *withdrawals_of_assets(before, after),
        ]
    commands = []
    key = attrgetter("organisation")
    for organisation, group in groupby(sorted(found, key=key), key):
        commands.append(f"polyshare login --organisation {shlex.quote(organisation)}")
        commands += [withdrawal.command for withdrawal in group]
    return commands


@contextmanager
def _copied(folder: Path) -> Iterator[Layout]:
    """The keys and the database of a data folder or a backup, migrated to this release's format."""
    with tempfile.TemporaryDirectory(prefix="polyshare-") as temporary:
        copy = Layout(Path(temporary))
        with locked_backup(folder, writing=False):
            source = _intact_state(folder)
            for path in (source.trust_root, source.database, *source.data.glob(f"{source.database.name}-wal")):
                shutil.copy2(path, copy.data)
            _copy_keys(source, copy)
        if not _is_intact(copy.database):
            raise Mismatch(f"the database in {folder} is damaged", _WAY_OUT)
        upgrade(f"sqlite:///{copy.database}")
        yield copy


def _intact_state(folder: Path) -> Layout:
    backup = Backup.find(folder)
    state = backup.state if backup else Layout(folder)
    check_format(state)
    if not (state.trust_root.exists() and state.database.exists() and state.secrets.exists()):
        raise Invalid(f"{folder} is neither a backup nor a data folder with its database and its keys", _WAY_OUT)
    if locking_process(state) is not None:
        raise Conflict(f"the registry in {folder} still runs, so it could withdraw more: stop it first")
    for file in backup.index.files if backup else ():
        if problem := copy_damage(folder, file):
            raise Mismatch(f"the backup in {folder} is damaged: {file.path} {problem}", _WAY_OUT)
    return state


def _copy_keys(source: Layout, target: Layout) -> None:
    """Copies the secrets and the inbox keys, so that a key that was replaced after the backup stays replaced."""
    target.make()
    shutil.copytree(source.secrets, target.secrets, dirs_exist_ok=True)
    identities_path(target).unlink(missing_ok=True)
    with suppress(FileNotFoundError):  # only the embedded store has this list of inbox keys
        shutil.copy2(identities_path(source), identities_path(target))


def _is_intact(database: Path) -> bool:
    with suppress(sqlite3.Error), closing(sqlite3.connect(database)) as connection:
        return bool(connection.execute("PRAGMA quick_check").fetchone() == ("ok",))
    return False


def _lacks_assets(database: Path, earlier: Path) -> bool:
    known = {row["id"] for row in query(database, REGISTERED)}
    with suppress(sqlite3.Error):  # `inspect` reports a damaged backup
        return any(row["id"] not in known for row in query(earlier, REGISTERED))
    return False


def _registry_of(state: Layout) -> str | None:
    address: str | None = (read_json(state.trust_root) or {}).get("registry")
    return address


@contextmanager
def _reading(state: Layout) -> Iterator[sa.Connection]:
    with closing(SqlCatalogue(f"sqlite:///{state.database}")) as catalogue, catalogue.reading() as connection:
        yield connection
