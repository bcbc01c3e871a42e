"""Reads the moves of aliases. A *move* is a row of `aliases`: it points an alias to a version, or removes the alias."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Any

import sqlalchemy as sa

from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.statements import in_list
from polyshare.registry.catalogue.tables import aliases, assets, writes
from polyshare.registry.catalogue.writes import WriteState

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


def versions_of(asset: Asset) -> sa.Select[Any]:
    """A query for the ids of all versions of an asset's name."""
    return sa.select(assets.c.id).where(assets.c.organisation == asset.organisation, assets.c.name == asset.name)


def current_moves(asset: Asset, condition: sa.ColumnElement[bool]) -> sa.Select[Any]:
    """A query for the moves by which aliases point to those versions of an asset's name that meet a condition."""
    return CURRENT_MOVES.where(aliases.c.asset.in_(versions_of(asset).where(condition)))


def newest_move(connection: sa.Connection, asset: Asset, alias: str) -> Move | None:
    """The newest move of an alias of the asset's name, with the `state` of its write to the ledger."""
    return connection.execute(_NEWEST, _named(asset, alias)).first()


def end_of_chain(connection: sa.Connection, asset: Asset, alias: str) -> Move | None:
    """Return the move that the alias's next move supersedes on the ledger.

    This is the newest move that has a record and that the ledger did not reject.
    """
    return connection.execute(_END_OF_CHAIN, _named(asset, alias)).first()


def gains_of(connection: sa.Connection, asset: Asset, alias: str) -> Sequence[Move]:
    """The moves that have pointed an alias to this version, oldest first."""
    query = sa.select(aliases).filter_by(asset=asset.id, alias=alias, removed=False)
    return connection.execute(query.order_by(aliases.c.at)).all()


def approver_for(connection: sa.Connection, asset: Asset, alias: str) -> str | None:
    """The admin who has approved this version for an alias, if one has."""
    gains = gains_of(connection, asset, alias)
    return (gains[-1].sealed or {}).get("approved_by") if gains else None


def moves_at(asset: Asset, time: float) -> sa.Select[Any]:
    """A query for the moves by which the aliases of an asset's name pointed to versions at this time."""
    query = sa.select(aliases).filter_by(organisation=asset.organisation, name=asset.name, removed=False)
    return query.where(aliases.c.at <= time, ~_HAS_MOVED.where(_later.c.at <= time))


def time_of_loss(connection: sa.Connection, asset: Asset, alias: str) -> float | None:
    """Return when an alias last moved away from this version, or was removed from it.

    Returns None if the alias never pointed to the version, or still does.
    """
    same = [aliases.c[name] == value for name, value in _named(asset, alias).items()]
    gained = sa.select(sa.func.max(aliases.c.at)).where(*same, aliases.c.asset == asset.id, ~aliases.c.removed)
    lost = sa.select(sa.func.min(aliases.c.at)).where(*same, aliases.c.at > gained.correlate(None).scalar_subquery())
    return connection.execute(lost).scalar()


def _named(asset: Asset, alias: str) -> dict[str, str | None]:
    return {"organisation": asset.organisation, "name": asset.name, "alias": alias}
