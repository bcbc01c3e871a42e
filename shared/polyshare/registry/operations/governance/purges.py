"""The catalogue's side of a purge, which removes erased bytes from the disk of an embedded stack.

An erased asset first waits for its purge. It is then purged, and its erasure is complete when no copy of it is left.
"""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.registry.catalogue.assets import Asset, find_assets
from polyshare.registry.catalogue.stages import ERASURE_COMPLETE, PRUNED, PURGED, add_stage_once, has_stage
from polyshare.registry.catalogue.tables import assets, inbox_drops, jobs, parents
from polyshare.registry.operations.governance.work_copies import AWAITS_WORK, consumer_ids

_ERASED = sa.select(assets).where(assets.c.erased.is_not(None), ~has_stage(assets.c.id, PRUNED))
_AWAITS_PURGE = assets.c.erase_again.is_not(None) & ~has_stage(assets.c.id, PURGED)
_IS_INCOMPLETE = has_stage(assets.c.id, PURGED) & ~has_stage(assets.c.id, ERASURE_COMPLETE)


def awaiting_purge(connection: sa.Connection, *, is_stopped: bool) -> list[Asset]:
    """The erased assets that need a purge. In a stopped registry, these include the assets that waited for a job."""
    condition = _AWAITS_PURGE | AWAITS_WORK if is_stopped else _AWAITS_PURGE
    return find_assets(connection, _ERASED.where(condition))


def awaiting_completion(connection: sa.Connection) -> list[Asset]:
    """The purged assets whose erasure is complete as soon as no copy of them is left."""
    return find_assets(connection, _ERASED.where(_IS_INCOMPLETE, ~AWAITS_WORK))


def inbox_folders_to_purge(connection: sa.Connection) -> set[str]:
    """The folders of the inbox from which the assets that need a purge were registered."""
    pending = _ERASED.where(_AWAITS_PURGE).with_only_columns(assets.c.id)
    sources = connection.scalars(sa.select(inbox_drops.c.prefix).where(inbox_drops.c.asset.in_(pending)))
    return {source for source in sources if source.endswith("/")}


def jobs_with_data_of(connection: sa.Connection, asset: str) -> set[str]:
    """The ids of the jobs whose folders may contain an asset's data."""
    children = sa.select(parents.c.asset).where(parents.c.parent == asset)
    derived = sa.union(children, consumer_ids([asset]))
    translations = sa.select(parents.c.asset).where(parents.c.parent.in_(derived))
    has_read_it = sa.or_(jobs.c.asset == asset, jobs.c.asset.in_(derived), jobs.c.asset.in_(translations))
    return set(connection.scalars(sa.select(jobs.c.id).where(has_read_it)))


def mark_purged(connection: sa.Connection, asset: str, now: float, copies: list[str]) -> None:
    """Record an asset's purge. `copies` are the places that may still have its data, and its status shows them."""
    detail = f"waits for the removal of: {', '.join(copies)}" if copies else None
    add_stage_once(connection, asset, PURGED, now, detail)


def mark_completely_erased(connection: sa.Connection, asset: str, now: float) -> None:
    add_stage_once(connection, asset, ERASURE_COMPLETE, now)
