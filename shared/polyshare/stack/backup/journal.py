"""Reads the registry's journal in a backup: its assets, the blobs that they need, and the entries that it lacks.

The journal is the durable log of registrations and changes, from which a restore rebuilds the database.
"""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Iterator
from contextlib import closing, suppress
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec

from polyshare.core.domain import decoding
from polyshare.core.domain.assets import reference_of
from polyshare.errors import NotFound
from polyshare.registry.operations import REGISTRATION, Change, Damage, is_erased, live_files, read_change
from polyshare.registry.ports import Bucket
from polyshare.stack.backup.folder import Backup

REGISTERED = """
    SELECT id, organisation, name, version, journalled FROM assets
    WHERE record IS NOT NULL AND state NOT IN ('uploading', 'registering')
"""


@dataclass(slots=True)
class AssetJournal:
    """The journal of one asset."""

    registration: dict[str, Any] = field(default_factory=dict)
    changes: list[Change] = field(default_factory=list)

    @property
    def name(self) -> str:
        return reference_of(SimpleNamespace(**self.registration))

    @property
    def is_erased(self) -> bool:
        return is_erased(self.registration, self.changes)

    @property
    def files(self) -> list[dict[str, Any]]:
        return live_files(self.registration, self.changes)

    @property
    def links(self) -> list[str]:
        """The ids of its parents and of its previous version."""
        parents = [link["parent"] for link in self.registration["parents"]]
        return [*parents, *filter(None, [self.registration["supersedes"]])]


def read_entries(backup: Backup) -> dict[str, AssetJournal]:
    """Returns the journal of each asset, by id.

    Objects that can't be read are left out: `gaps` reports their assets.
    """
    entries: dict[str, AssetJournal] = defaultdict(AssetJournal)
    for key in sorted(backup.index.objects[Bucket.JOURNAL]):
        asset, _, name = key.partition("/")
        document = read_document(backup, key)
        if document is None:
            continue
        if name == REGISTRATION:
            entries[asset].registration = document
        else:
            with suppress(msgspec.ValidationError):
                entries[asset].changes.append(read_change(document))
    for entry in entries.values():
        if entry.registration.get("erased"):  # the erasure was about to delete its changes
            entry.changes.clear()
    return {asset: entry for asset, entry in entries.items() if entry.registration}


def read_document(backup: Backup, key: str) -> dict[str, Any] | None:
    """Returns an object of the journal, or None if it is missing or not JSON."""
    with suppress(NotFound, msgspec.MsgspecError, UnicodeError):
        return decoding.decode(backup.get(Bucket.JOURNAL, key), dict[str, Any])
    return None


def gaps(database: Path, entries: dict[str, AssetJournal]) -> Iterator[Damage]:
    """Yields a `Damage` for each asset whose registration or changes are in the database, but not in the journal.

    The database must have been saved before the journal.
    """
    try:
        rows = query(database, REGISTERED)
    except sqlite3.Error as error:
        yield Damage(database.name, f"can't be read, so the audit log, tokens and webhooks are lost: {error}")
        return
    for row in (SimpleNamespace(**row) for row in rows):
        entry = entries.get(row.id)
        if entry is None:
            yield Damage(reference_of(row), "the journal lacks it")
        elif len(entry.changes) < row.journalled and not entry.is_erased:
            missing = row.journalled - len(entry.changes)
            yield Damage(reference_of(row), f"the journal lacks {missing} of its {row.journalled} changes")


def query(database: Path, statement: str, *values: object) -> list[sqlite3.Row]:
    """Read a saved database without any change to its folder. Raises sqlite3.Error."""
    with closing(sqlite3.connect(f"{database.as_uri()}?immutable=1&mode=ro", uri=True)) as connection:
        connection.row_factory = sqlite3.Row
        return connection.execute(statement, values).fetchall()
