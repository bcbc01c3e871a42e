"""For `sweep`: records the moves of aliases that earlier releases made without a record on the ledger."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.registry.catalogue.locks import lock_asset
from polyshare.registry.catalogue.tables import aliases, assets
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.governance.moves import lock_aliases, seal
from polyshare.registry.operations.journal.changes import MoveRecorded

_others = aliases.alias()
_SAME_ALIAS = [_others.c[column.name] == column for column in (aliases.c.organisation, aliases.c.name, aliases.c.alias)]
# Moves of earlier releases that still count. A removal needs a record only to end a chain.
UNRECORDED = (
    sa.select(aliases.c.asset)
    .distinct()
    .join(assets, assets.c.id == aliases.c.asset)
    .where(
        aliases.c.id.is_(None),
        assets.c.erased.is_(None),
        ~sa.exists().where(*_SAME_ALIAS, _others.c.at > aliases.c.at),
        ~aliases.c.removed | sa.exists().where(*_SAME_ALIAS, _others.c.id.is_not(None)),
    )
)


def record_earlier_moves(ports: Ports, asset_id: str) -> None:
    """Queue records for the current moves to an asset that an earlier release made without a record."""
    with ports.catalogue.transaction() as connection:
        asset = lock_asset(connection, asset_id)
        assert asset is not None
        lock_aliases(connection, asset)
        mine = UNRECORDED.add_columns(aliases.c.alias, aliases.c.removed, aliases.c.at)
        for move in connection.execute(mine.where(aliases.c.asset == asset_id)).all():
            columns = seal(connection, ports, asset, move.alias, removed=move.removed)
            journal.record(connection, ports, asset, MoveRecorded(at=move.at, alias=move.alias, columns=columns))
