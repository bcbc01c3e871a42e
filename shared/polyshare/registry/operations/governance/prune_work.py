"""The part of pruning that deletes only the work files of trainings. No proof of a model needs them."""

from __future__ import annotations

from collections.abc import Callable, Iterator

import sqlalchemy as sa

from polyshare.core.domain.assets import Caller
from polyshare.core.domain.saved import RESUMED
from polyshare.registry.catalogue.assets import get_asset
from polyshare.registry.catalogue.files import PRUNABLE_WORK
from polyshare.registry.catalogue.tables import assets, files, parents
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.audit import note
from polyshare.registry.operations.journal.changes import WorkPruned
from polyshare.registry.operations.uploads.blobs import parts_key
from polyshare.registry.ports import Bucket


def to_keep(connection: sa.Connection, ids: sa.Select[str]) -> Iterator[tuple[str, str]]:
    """Yield the id of each of these versions whose work files are not pruned, with the reason."""
    has_work = sa.exists().where(files.c.asset == assets.c.id, PRUNABLE_WORK)
    for version in connection.scalars(ids.where(~has_work)):
        yield version, "has no work files"
    child = assets.alias()
    resumed = sa.select(parents.c.parent).join(child, child.c.id == parents.c.asset)
    resumed = resumed.where(parents.c.parent.in_(ids), parents.c.role == RESUMED, child.c.erased.is_(None))
    for version in connection.scalars(resumed):
        yield version, "needed to repeat the training that resumed it"


def freed_bytes(connection: sa.Connection, ids: list[str]) -> int:
    return sum(sum(_blobs(connection, version).values()) for version in ids)


def begin(connection: sa.Connection, ports: Ports, caller: Caller, version: str) -> Callable[[], None]:
    """Forget the work files of a locked version. Returns the deletion of their blobs, for after the commit."""
    model, now = get_asset(connection, version), ports.clock.now()
    keys = [name for key in _blobs(connection, version) for name in (key, parts_key(key))]
    journal.record(connection, ports, model, WorkPruned(at=now))
    note(connection, caller, "prune work", model, now)

    def delete() -> None:
        ports.store().delete(Bucket.BLOBS, keys)

    return delete


def _blobs(connection: sa.Connection, version: str) -> dict[str, int]:
    """By key, the sizes of the blobs that only these work files use. Equal files share a blob."""
    is_pruned = (files.c.asset == version) & PRUNABLE_WORK
    keys = sa.select(files.c.key).where(is_pruned).correlate(None)
    shared = set(connection.scalars(sa.select(files.c.key).where(files.c.key.in_(keys), ~is_pruned)))
    rows = connection.execute(sa.select(files.c.key, files.c.size).where(is_pruned))
    return {row.key: row.size for row in rows if row.key not in shared}
