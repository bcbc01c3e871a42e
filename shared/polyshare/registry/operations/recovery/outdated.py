"""Refuses a database that is empty or older than the journal. It would undo recalls, and reuse version numbers.

The journal alone can't show this, because it also has changes whose commit failed. So the database counts its important
writes: that count is its *position* (`catalogue.position`). After a commit, and before the answer, a function writes
the position to the journal's bucket, as a *mark*. After a crash, the newest mark can lag behind the position, but it is
never ahead. So only an older copy of the database has a position below a mark.

A passed comparison is noted in the database, with its *incarnation*: a name that changes whenever the database may have
been replaced. So most requests need no call to the store, and functions without access to the store rely on the others.
`sweep` compares in any case.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator
from contextlib import suppress

import sqlalchemy as sa

from polyshare.errors import Misconfigured, Unavailable
from polyshare.registry.catalogue import position
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.ports import Bucket, Store

MARKS = "database/"  # the prefix of their keys
REBUILDING = -1  # the position of a database until its rebuild is complete
_HIGHEST = 10**15 - 1  # a key has the distance to this position, so that the newest mark is listed first
_REGISTRATION = "/registration"
_REMEDY = "polyshare rebuild (docs/operate.md#rebuild-the-database)"
_log = logging.getLogger("polyshare")


class OutdatedDatabase(Unavailable):
    """The database lacks acknowledged changes. Callers repeat their requests until the operator has rebuilt it."""

    def __init__(self, problem: str) -> None:
        super().__init__(f"the registry's database {problem}: its operator must run {_REMEDY}", retry_after=30)


def check_database(ports: Ports, *, has_store: bool = True) -> None:
    """Raises OutdatedDatabase, or Unavailable if the comparison can't be made now."""
    try:
        with ports.catalogue.reading() as connection:
            incarnation = position.incarnation_of(connection)
            if position.was_compared(connection, incarnation):
                return
    except Misconfigured as error:
        if _has_tables(ports):  # it only lacks a migration
            raise
        raise OutdatedDatabase("has no tables") from error
    if not has_store:
        raise Unavailable(
            "the registry's database has not been compared with the journal since its start."
            f" If this lasts, it may be empty or old, and its operator must run {_REMEDY}"
        )
    _compare_or_withdraw(ports)
    with suppress(Unavailable), ports.catalogue.transaction(flushed=False) as connection:  # its disk may be full
        position.set_compared(connection, incarnation)


def compare_database(ports: Ports) -> int:
    """Return the newest mark. Raises OutdatedDatabase if the database is behind the journal. Changes nothing."""
    marked = newest_mark(ports.store())  # first, because both numbers grow meanwhile
    with ports.catalogue.reading() as connection:
        reached = position.position_of(connection)
        newest_asset = connection.scalar(sa.select(sa.func.max(assets.c.id)))
    if reached == REBUILDING:
        raise OutdatedDatabase("is only partly rebuilt")
    if reached < marked or _lacks_later_asset(ports, newest_asset):
        raise OutdatedDatabase("is older than its journal" if newest_asset else "is empty, but its journal is not")
    return marked


def is_outdated(ports: Ports) -> bool:
    try:
        compare_database(ports)
    except OutdatedDatabase:
        return True
    return False


def mark(ports: Ports, marked: int = 0) -> int:
    """Mark the database's position, unless the caller has `marked` it before. Returns the position."""
    with ports.catalogue.reading() as connection:
        reached = position.position_of(connection)
    if reached > 0 and reached != marked:
        ports.store().put(Bucket.JOURNAL, f"{MARKS}{_HIGHEST - reached:015}", b"{}")
    return reached


def review(ports: Ports) -> None:
    """For `sweep`: compare again, and tidy the marks.

    If this raises OutdatedDatabase, all functions then raise it too.
    """
    try:
        _tidy(ports, _compare_or_withdraw(ports))
    except OutdatedDatabase:
        raise
    except Unavailable as error:  # other duties may not need the store
        _log.warning("sweep: %s", error.message)


def newest_mark(store: Store) -> int:
    """The highest position that a database of this journal has reached."""
    key = next(_marks(store), None)
    return 0 if key is None else _HIGHEST - int(key.removeprefix(MARKS))


def _compare_or_withdraw(ports: Ports) -> int:
    """As `compare_database`.

    A failure deletes the note of an earlier success, so that all functions and `doctor` see it.
    """
    try:
        return compare_database(ports)
    except OutdatedDatabase:
        with ports.catalogue.transaction(flushed=False) as connection:
            position.set_compared(connection, None)
        raise


def _has_tables(ports: Ports) -> bool:
    with ports.catalogue.reading() as connection:
        return sa.inspect(connection).has_table(assets.name)


def _tidy(ports: Ports, marked: int) -> None:
    """Add the mark that a crash or an outage left out, and delete the older ones."""
    mark(ports, marked)
    with ports.catalogue.reading() as connection:
        if position.is_folded(connection):
            return
    store = ports.store()
    older = list(_marks(store))[1:]
    store.flush(Bucket.JOURNAL)
    store.delete(Bucket.JOURNAL, older)
    with ports.catalogue.transaction() as connection:
        position.fold(connection)


def _marks(store: Store) -> Iterator[str]:
    return (item.key for item in store.list(Bucket.JOURNAL, MARKS))


def _lacks_later_asset(ports: Ports, newest_asset: str | None) -> bool:
    """Whether the journal has a registration after the database's newest asset. Ids grow with time.

    This finds registrations that have no mark.
    """
    later = ports.store().list(Bucket.JOURNAL, after=newest_asset + _REGISTRATION if newest_asset else "")
    key = next((item.key for item in later if item.key.endswith(_REGISTRATION)), None)
    if key is None:
        return False
    with ports.catalogue.reading() as connection:  # it may have been registered just now
        return not connection.scalar(sa.select(sa.exists().where(assets.c.id == key.removesuffix(_REGISTRATION))))
