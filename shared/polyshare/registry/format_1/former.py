"""Reads the catalogue of a format 1 registry."""

from __future__ import annotations

from collections.abc import Iterator
from graphlib import TopologicalSorter
from typing import Any

import sqlalchemy as sa

from polyshare.errors import Conflict, Unavailable
from polyshare.registry.catalogue.assets import Asset, read_asset
from polyshare.registry.catalogue.engine import make_engine, purpose

Row = dict[str, Any]
_PAGE = 5000


class Former:
    """The old database, in read-only transactions. Raises Conflict if it has another format, or Unavailable."""

    def __init__(self, url: str) -> None:
        self._engine = make_engine(url, pool=2, statement_seconds=0)
        schema = sa.MetaData()
        try:
            schema.reflect(self._engine)
        except sa.exc.DBAPIError as error:
            raise Unavailable(f"the old database can't be read: {error.orig}") from error
        self._tables = schema.tables
        if "conformances" not in self._tables or "erase_again" not in self._tables["assets"].c:
            raise Conflict("the old database is not a catalogue of format 1 at revision 0007")

    def close(self) -> None:
        self._engine.dispose()

    def pages(self, name: str, **equal: object) -> Iterator[list[Row]]:
        """The rows of a table that have these values, in the order of its key."""
        table = self._tables[name]
        query = sa.select(table).filter_by(**equal).order_by(*table.primary_key)
        with self._engine.connect() as connection:
            purpose(connection, writes=False)
            for page in connection.execute(query.execution_options(yield_per=_PAGE)).mappings().partitions():
                yield [{str(column): value for column, value in row.items()} for row in page]

    def rows(self, name: str, **equal: object) -> list[Row]:
        """All `pages` in one list."""
        return [row for page in self.pages(name, **equal) for row in page]

    def asset(self, id: str) -> Asset:
        with self._engine.connect() as connection:
            purpose(connection, writes=False)
            return read_asset(connection.execute(sa.select(self._tables["assets"]).filter_by(id=id)).one())

    def registered(self) -> list[str]:
        """The ids of the assets that have a record, each after its parents and its previous version."""
        links: dict[str, list[str]] = {}
        for page in self.pages("assets"):
            links |= {row["id"]: [row["supersedes"]] if row["supersedes"] else [] for row in page if row["record"]}
        for row in self.rows("parents"):
            if row["asset"] in links:
                links[row["asset"]].append(row["parent"])
        return list(TopologicalSorter(links).static_order())
