"""Reads the moves of aliases."""

from __future__ import annotations

from typing import Any

import sqlalchemy as sa

from polyshare.catalogue.assets import Asset
from polyshare.catalogue.tables import aliases, writes

Move = sa.Row[Any]

_WITH_STATE = sa.select(aliases, writes.c.state).outerjoin(writes, writes.c.asset == aliases.c.id)


def newest_move(connection: sa.Connection, asset: Asset, alias: str) -> Move | None:
    """The newest move of an alias of the asset's name, with the `state` of its write."""
    return connection.execute(_newest(asset, alias)).first()


def end_of_chain(connection: sa.Connection, asset: Asset, alias: str) -> Move | None:
    """The move that the next one supersedes: the newest that has a record, unless the ledger rejected that."""
    return connection.execute(_newest(asset, alias).where(writes.c.state != "rejected")).first()


def _newest(asset: Asset, alias: str) -> sa.Select[Any]:
    mine = aliases.c.organisation == asset.organisation, aliases.c.name == asset.name, aliases.c.alias == alias
    return _WITH_STATE.where(*mine).order_by(aliases.c.at.desc()).limit(1)
