"""Copies of a catalogue's rows: an operator's dump, and the part that a rebuild must restore."""

from contextlib import closing

import sqlalchemy as sa

from polyshare.registry.catalogue import position, tables
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.operations.evaluations.pins import PINNED, UNPINNED

_NOT_JOURNALLED = {"row", "anchored", "result_anchored", "revocation_anchored", "journalled", "erase_again"}
_LOST_BY_ERASURE = ("is_visibility_set", "provenance", "request")
_OF_AN_ASSET = (
    "files",
    "parents",
    "field_values",
    "grants",
    "evaluation_grants",
    "aliases",
    "requirements",
    "retraining",
    "attestations",
    "made_deliveries",
)


def dump(catalogue):
    with catalogue.reading() as connection:
        return {table: connection.execute(sa.select(table)).mappings().all() for table in tables.metadata.sorted_tables}


def restore(catalogue, dumped):
    """Replace all rows. As after a real restore, the database has not been compared with the journal."""
    with catalogue.transaction() as connection:
        for table in tables.metadata.sorted_tables:
            connection.execute(table.delete())
            if rows := dumped.get(table):
                connection.execute(table.insert(), rows)
        position.set_compared(connection, None)


def note_as_compared(url):
    """For functions that run without a store. Returns the URL."""
    with closing(SqlCatalogue(url)) as catalogue, catalogue.transaction() as connection:
        position.set_compared(connection, position.incarnation_of(connection))
    return url


def restorable_state(catalogue):
    """For each registered asset, its columns, and its rows of the other tables."""
    rows = {table.name: found for table, found in dump(catalogue).items()}
    state = {row["id"]: _journalled(row) for row in rows["assets"] if row["record"] is not None}
    for asset, columns in state.items():
        for name in _OF_AN_ASSET:
            columns[name] = sorted((_journalled(row) for row in rows[name] if row["asset"] == asset), key=_order)
        if columns["erased"] is None:
            pins = [row for row in rows["stages"] if row["asset"] == asset and row["stage"] in (PINNED, UNPINNED)]
            columns["pins"] = [_journalled(row) for row in sorted(pins, key=lambda row: row["row"])]
        else:
            columns.update(dict.fromkeys(_LOST_BY_ERASURE))
    return state


def _journalled(row):
    return {name: value for name, value in row.items() if name not in _NOT_JOURNALLED}


def _order(row):
    return [str(value) for value in row.values() if not isinstance(value, dict)]
