"""Reads the moves of aliases."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Any

import sqlalchemy as sa

from polyshare.catalogue.assets import Asset
from polyshare.catalogue.statements import in_list
from polyshare.catalogue.tables import aliases, writes
from polyshare.catalogue.writes import WriteState

Move = sa.Row[Any]

_SAME = "organisation", "name", "alias"  # the columns that identify an alias
_later = aliases.alias()
_HAS_MOVED = sa.exists().where(*(_later.c[name] == aliases.c[name] for name in _SAME), _later.c.at > aliases.c.at)
CURRENT_MOVES = sa.select(aliases).where(~aliases.c.removed, ~_HAS_MOVED)
_CURRENT_OF_ASSETS = CURRENT_MOVES.where(in_list(aliases.c.asset, "assets"))
_NEWEST = (
    sa.select(aliases, writes.c.state)
    .outerjoin(writes, writes.c.asset == aliases.c.id)
    .where(*(aliases.c[name] == sa.bindparam(name) for name in _SAME))
    .order_by(aliases.c.at.desc())
    .limit(1)
)
_END_OF_CHAIN = _NEWEST.where(writes.c.state != WriteState.REJECTED)


def current_aliases(connection: sa.Connection, ids: Collection[str]) -> Sequence[Move]:
    """The moves by which aliases point to these assets now."""
    return connection.execute(_CURRENT_OF_ASSETS, {"assets": ids}).all()


def newest_move(connection: sa.Connection, asset: Asset, alias: str) -> Move | None:
    """The newest move of an alias of the asset's name, with the `state` of its write."""
    return connection.execute(_NEWEST, _named(asset, alias)).first()


def end_of_chain(connection: sa.Connection, asset: Asset, alias: str) -> Move | None:
    """The move that the next one supersedes: the newest that has a record, unless the ledger rejected that."""
    return connection.execute(_END_OF_CHAIN, _named(asset, alias)).first()


def time_of_loss(connection: sa.Connection, asset: Asset, alias: str) -> float | None:
    """When an alias last moved away from this version, or was removed from it. None unless it did."""
    same = [aliases.c[name] == value for name, value in _named(asset, alias).items()]
    gained = sa.select(sa.func.max(aliases.c.at)).where(*same, aliases.c.asset == asset.id, ~aliases.c.removed)
    lost = sa.select(sa.func.min(aliases.c.at)).where(*same, aliases.c.at > gained.correlate(None).scalar_subquery())
    return connection.execute(lost).scalar()


def _named(asset: Asset, alias: str) -> dict[str, str | None]:
    return {"organisation": asset.organisation, "name": asset.name, "alias": alias}
