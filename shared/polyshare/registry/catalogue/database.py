"""Transactions on the catalogue's database, which is SQLite or PostgreSQL."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from threading import Lock

import sqlalchemy as sa
from sqlalchemy.exc import DBAPIError, OperationalError, ProgrammingError
from sqlalchemy.exc import TimeoutError as PoolTimeout

from polyshare.core.disk.full import full_disk
from polyshare.errors import Misconfigured, Unavailable
from polyshare.registry.catalogue import tables
from polyshare.registry.catalogue.engine import READ_ONLY, make_engine, purpose

_DISK_FULL = "53100"
_UNDEFINED = ("42P01", "42703")  # SQLSTATE: no such table, no such column
_log = logging.getLogger("polyshare")
_READ_ONLY_OR_IDLE = "25"  # SQLSTATE class of errors from a server that is no longer the primary


class SqlCatalogue:
    """Transactions on one database, with at most `pool` connections on PostgreSQL.

    `reading()` is a read-only transaction on a consistent snapshot. `transaction()` is for writing. On PostgreSQL these
    run concurrently with READ COMMITTED isolation, so lock an asset or a name (`catalogue.locks`) before you read it to
    decide what to write. On SQLite they run one after the other. A mutex orders those of this process, because SQLite's
    own waiting polls with growing pauses and is not fair.

    SQLite's tables are created here; PostgreSQL's by `python -m polyshare.catalogue upgrade`.
    """

    def __init__(self, url: str, *, pool: int = 4) -> None:
        self._engine = make_engine(url, pool=pool)
        self._turn: AbstractContextManager[object] = nullcontext()
        self.dialect = self._engine.dialect.name
        if self.dialect == "sqlite":
            tables.create(self._engine)
            if self._engine.url.database not in (None, "", ":memory:"):
                self._turn = Lock()

    @contextmanager
    def transaction(self, *, flushed: bool = True) -> Iterator[sa.Connection]:
        """A write transaction: commits at the end, rolls back on an exception.

        A commit that is not `flushed` survives a process crash, but a power failure can undo it. Use it only for work
        that is repeated if it is missing.

        Raises Unavailable, for a retry, if the database does not answer or ends the transaction because of a deadlock
        or a timeout. Raises Misconfigured if the database is not migrated.
        """
        with self._turn, self._connect(writes=True, flushed=flushed) as connection:
            yield connection

    @contextmanager
    def reading(self) -> Iterator[sa.Connection]:
        """A read-only transaction. Raises as `transaction`."""
        with self._connect(writes=False) as connection:
            yield connection

    def close(self) -> None:
        self._engine.dispose()

    @contextmanager
    def _connect(self, *, writes: bool, flushed: bool = True) -> Iterator[sa.Connection]:
        try:
            with self._engine.connect() as connection, _begin(connection, writes=writes, flushed=flushed):
                yield connection
        except (OperationalError, PoolTimeout) as error:
            raise _unavailable(error) from error
        except DBAPIError as error:
            state = str(getattr(error.orig, "sqlstate", None) or "")
            if error.connection_invalidated or state.startswith(_READ_ONLY_OR_IDLE):
                raise _unavailable(error) from error
            if isinstance(error, ProgrammingError) and state in _UNDEFINED:
                raise Misconfigured(
                    "the catalogue's database is not migrated: run python -m polyshare.catalogue upgrade"
                ) from error
            raise


def _begin(connection: sa.Connection, *, writes: bool, flushed: bool) -> sa.RootTransaction:
    """Begin a transaction. If the connection has broken since its last use, as in a failover, it gets a new one."""
    try:
        purpose(connection, writes=writes, flushed=flushed)
        return connection.begin()
    except DBAPIError as error:
        if not error.connection_invalidated:
            raise
    purpose(connection, writes=writes, flushed=flushed)
    return connection.begin()


def _unavailable(error: Exception) -> Unavailable:
    """Log a database's error, and return an Unavailable without its text, which can name the host and the user."""
    _log.warning("catalogue: %s", str(getattr(error, "orig", None) or error).strip())
    cause = getattr(error, "orig", None)
    if getattr(cause, "sqlite_errorname", "") == "SQLITE_FULL" or getattr(cause, "sqlstate", "") == _DISK_FULL:
        return full_disk("the catalogue's database")
    if getattr(cause, "sqlstate", "") == READ_ONLY:
        return Unavailable("the catalogue's database is read-only: its operator must free space, or allow writes again")
    return Unavailable("the catalogue's database is not available: its operator finds the reason in the log")
