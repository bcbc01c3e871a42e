"""Finds the assets that have changed lately, so that `web.waiting` can wake the requests that wait for them.

It uses plain queries, which also work behind a connection pooler. Each call compares the newest stages of assets and
moves of aliases with the rows that the previous call saw. A cursor would miss a row that PostgreSQL commits after a
later one, and the rows of a database that was replaced.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Set
from typing import Any

import sqlalchemy as sa

from polyshare.registry.catalogue.stages import REVOKED, REVOKED_ON_LEDGER, newest_stages
from polyshare.registry.catalogue.statements import in_list, written
from polyshare.registry.catalogue.tables import aliases, assets, parents

_WINDOW = 100  # rows of each table
_STAGES = newest_stages(_WINDOW)
_MOVES = sa.select(aliases.c.row, aliases.c.asset).order_by(aliases.c.row.desc()).limit(_WINDOW)
_MODELS = sa.select(parents.c.parent).where(in_list(parents.c.asset, "ids"), parents.c.role == written("model"))
_BELOW = sa.select(parents.c.asset).where(in_list(parents.c.parent, "ids")).cte(recursive=True)
_BELOW = _BELOW.union(sa.select(parents.c.asset).where(parents.c.parent == _BELOW.c.asset))
_NAMES = (
    sa.select(*assets.c["id", "address", "organisation", "name", "version"], aliases.c.alias)
    .outerjoin(aliases, aliases.c.asset == assets.c.id)
    .where(in_list(assets.c.id, "ids"))
    .distinct()
)


class RecentChanges:
    """Remembers the rows that the previous call saw. Not thread-safe."""

    def __init__(self) -> None:
        self._is_first = True
        self._stages: Set[object] = set()
        self._moves: Set[object] = set()

    def references(self, connection: sa.Connection) -> set[str] | None:
        """Return each reference and address that a change since the previous call may concern.

        Returns None if any asset may have changed: in the first call, or after too many changes. A translation's change
        also concerns its model, and a revocation concerns all assets that were made from the revoked asset.
        """
        stages, moves = set(connection.execute(_STAGES)), set(connection.execute(_MOVES))
        added, moved = stages - self._stages, moves - self._moves
        found = None
        if not self._is_first and max(len(added), len(moved)) < _WINDOW:
            changed = {row.asset for row in added | moved}
            revoked = {row.asset for row in added if row.stage in (REVOKED, REVOKED_ON_LEDGER)}
            changed |= _related(connection, _MODELS, changed) | _related(connection, _BELOW.select(), revoked)
            found = set(_references(connection, changed))
        self._is_first, self._stages, self._moves = False, stages, moves
        return found


def _related(connection: sa.Connection, query: sa.Select[Any], ids: Collection[str]) -> set[str]:
    return set(connection.scalars(query, {"ids": ids})) if ids else set()


def _references(connection: sa.Connection, ids: Collection[str]) -> Iterator[str]:
    if not ids:
        return
    yield from ids
    for row in connection.execute(_NAMES, {"ids": ids}):
        if row.address:
            yield row.address
        if row.name:
            name = f"{row.organisation}/{row.name}"
            yield name
            yield from (f"{name}@{which}" for which in (row.version, row.alias) if which)
