"""During a rebuild, copies the tables that the journal can't restore, such as tokens, from the old database."""

from __future__ import annotations

import logging
import sqlite3
from contextlib import closing
from pathlib import Path

_HISTORY = {"audit": "the audit log", "roles": "the list of people"}
_CREDENTIALS = {
    "tokens": "the machine tokens",
    "sign_ins": "the invitations and sessions",
    "webhooks": "the webhooks",
    "deliveries": "the undelivered events of webhooks",
}
_SHARED_COLUMNS = (
    "SELECT name FROM pragma_table_info(:table, 'main') INTERSECT SELECT name FROM pragma_table_info(:table, 'old')"
)
_ONLY_REBUILT = """
    SELECT at, organisation, subject, action, asset, detail FROM main.audit AS rebuilt
    WHERE NOT EXISTS (SELECT 1 FROM old.audit WHERE asset = rebuilt.asset AND action = rebuilt.action)
    ORDER BY at
"""
_APPEND = "INSERT INTO main.audit (at, organisation, subject, action, asset, detail) VALUES (?, ?, ?, ?, ?, ?)"
_log = logging.getLogger("polyshare")


def carry_over(old: Path, new: Path, *, with_credentials: bool = True) -> None:
    """Copy each table that can still be read, and warn of the others."""
    tables = _HISTORY | _CREDENTIALS if with_credentials else _HISTORY
    for table, contents in tables.items():
        try:
            with closing(sqlite3.connect(new)) as connection, connection:
                connection.execute("ATTACH ? AS old", (str(old),))
                _copy(connection, table)
        except sqlite3.Error as error:
            _log.warning("%s could not be recovered from the old database: %s", contents, error)


def _copy(connection: sqlite3.Connection, table: str) -> None:
    shared = connection.execute(_SHARED_COLUMNS, {"table": table})  # the old database can lack columns
    columns = ", ".join(f'"{name}"' for (name,) in shared)
    if not columns:
        return
    # The rebuild has the admins' newest decisions about roles already, from the journal.
    copy = f"INSERT OR IGNORE INTO main.{table} ({columns}) SELECT {columns} FROM old.{table}"  # noqa: S608
    if table != "audit":
        connection.execute(copy)
        return
    # A rebuild notes each change of visibility, without its author. The original entries replace these notes.
    only_rebuilt = connection.execute(_ONLY_REBUILT).fetchall()
    connection.execute("DELETE FROM main.audit")
    connection.execute(copy)
    connection.executemany(_APPEND, only_rebuilt)
