"""Tracks a database's *position*: the number of its writes that the restore of an older copy must not undo.

`operations.recovery.outdated` compares the position with the journal, to detect an outdated database.

Each such write adds a row to `advances`, and the position is their sum. So the position grows with each commit, in any
order, and no transaction waits for another.
"""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.registry.catalogue.tables import advances, comparisons

_POSITION = sa.select(sa.func.coalesce(sa.func.sum(advances.c.steps), 0))
_INCARNATIONS = {
    # After a dump is restored, the table has another file node. Any other copy runs in another server process.
    "postgresql": sa.text(
        "SELECT concat_ws(' ', extract(epoch FROM pg_postmaster_start_time()), oid,"
        " pg_relation_filenode('comparisons')) FROM pg_database WHERE datname = current_database()"
    ),
    # SQLite's own restore increases this number. The file is replaced only while the stack is stopped, and each start
    # compares the database with the journal again.
    "sqlite": sa.text("PRAGMA schema_version"),
}


def advance(connection: sa.Connection, steps: int = 1) -> None:
    """Count a write of this transaction."""
    connection.execute(advances.insert(), {"steps": steps})


def position_of(connection: sa.Connection) -> int:
    return int(connection.execute(_POSITION).scalar_one())


def set_position(connection: sa.Connection, position: int) -> None:
    connection.execute(advances.delete())
    advance(connection, position)


def is_folded(connection: sa.Connection) -> bool:
    return connection.execute(sa.select(sa.func.count()).select_from(advances)).scalar_one() <= 1


def fold(connection: sa.Connection) -> None:
    """Replace all rows of `advances` by one row with the same sum."""
    advance(connection, sum(connection.scalars(advances.delete().returning(advances.c.steps))))


def incarnation_of(connection: sa.Connection) -> str:
    """Return the database's *incarnation*: a text that changes whenever the database may have been replaced."""
    return str(connection.scalar(_INCARNATIONS[connection.dialect.name]))


def was_compared(connection: sa.Connection, incarnation: str) -> bool:
    """Whether this incarnation of the database has passed the comparison with the journal."""
    return connection.scalar(sa.select(sa.exists().where(comparisons.c.incarnation == incarnation))) or False


def has_any_comparison(connection: sa.Connection) -> bool:
    return connection.execute(sa.select(comparisons)).first() is not None


def set_compared(connection: sa.Connection, incarnation: str | None) -> None:
    """Note the incarnation that passed the comparison, or that none did."""
    connection.execute(comparisons.delete())
    if incarnation is not None:
        connection.execute(comparisons.insert(), {"incarnation": incarnation})
