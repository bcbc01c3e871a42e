"""Recognises the uploads to the inbox that were handled already.

A *marker* is the object that completes an upload, such as dataset.json. A *drop* is one upload of a marker, with the
files that its folder had then.
"""

from __future__ import annotations

import math
from typing import Any

import sqlalchemy as sa

from polyshare.core.domain.assets import State
from polyshare.registry.catalogue.assets import get_asset
from polyshare.registry.catalogue.locks import lock
from polyshare.registry.catalogue.tables import assets, inbox_drops
from polyshare.registry.context import Ports
from polyshare.registry.operations.inbox.history import later_drops
from polyshare.registry.operations.inbox.sources import MarkerVersion, SourceObjects
from polyshare.registry.operations.inbox.status import OUTCOMES
from polyshare.registry.ports import StoredObject

# Each listing runs these for each source, and building them takes longer than running them.
_EXACT = OUTCOMES.where(inbox_drops.c.prefix == sa.bindparam("prefix"), inbox_drops.c.etag == sa.bindparam("etag"))
_MARKERS = sa.select(inbox_drops.c.etag).where(inbox_drops.c.asset == sa.bindparam("asset"))


def known_drop(connection: sa.Connection, marker: StoredObject, objects: SourceObjects) -> sa.Row[Any] | None:
    """The outcome of this drop if it was handled, or else None.

    A marker that is uploaded again with the same files counts as new if their version was revoked or superseded since.
    """
    if exact := _exact_drop(connection, marker, objects):
        return exact
    if objects.is_reserved:  # it has only one drop
        return connection.execute(drops_of(objects).where(inbox_drops.c.asset != "")).first()
    same = same_drop(connection, marker, objects)
    if same is None or same.erased is not None:
        return same
    is_revoked = same.revoked is not None and same.revoked < marker.modified
    return None if is_revoked or is_superseded(connection, same.asset, marker.modified) else same


def note_repetition(ports: Ports, marker: StoredObject, objects: SourceObjects, known: sa.Row[Any]) -> None:
    """Record that a marker which was uploaded again is handled. Otherwise a later version could make it look new."""
    drop = objects.identity(marker)
    if drop["etag"] == known.etag:
        return
    with ports.catalogue.transaction() as connection:
        lock(connection, f"drop {objects.source}")
        if _exact_drop(connection, marker, objects) is None:
            connection.execute(inbox_drops.insert().values(asset=known.asset, problem="", **drop))


def is_repetition(connection: sa.Connection, marker: StoredObject, known: sa.Row[Any]) -> bool:
    """Whether an earlier upload of a marker made the version."""
    versions = connection.scalars(_MARKERS, {"asset": known.asset}).all()
    return any(MarkerVersion.parse(version).uploaded < marker.modified for version in versions)


def same_drop(connection: sa.Connection, marker: StoredObject, objects: SourceObjects) -> sa.Row[Any] | None:
    """The newest drop with the same marker and files that has not failed, and was not erased before this upload."""
    was_there = assets.c.erased.is_(None) | (assets.c.erased >= marker.modified)
    same = inbox_drops.c.listing == objects.identity(marker)["listing"], assets.c.state != State.FAILED, was_there
    return connection.execute(drops_of(objects).where(*same).order_by(assets.c.created.desc()).limit(1)).first()


def drops_of(objects: SourceObjects) -> sa.Select[Any]:
    return OUTCOMES.where(inbox_drops.c.prefix == objects.source)


def is_superseded(connection: sa.Connection, asset: str, uploaded: float, before: float = math.inf) -> bool:
    """Whether an asset had a successor, from the inbox or from elsewhere, when a marker was uploaded.

    Only the successors that were created earlier than `before` count, so that an ingest can leave out its own dataset.
    """
    is_candidate = assets.c.created < before
    has_not_failed = assets.c.state != State.FAILED
    if connection.scalar(later_drops(asset).where(is_candidate, has_not_failed)):
        return True
    first = get_asset(connection, asset)
    if first.version is None:
        return False
    later = assets.c.organisation == first.organisation, assets.c.name == first.name, assets.c.version > first.version
    was_there = assets.c.created < uploaded + 1  # stores count whole seconds
    return connection.scalar(sa.select(assets.c.id).where(*later, is_candidate, was_there).limit(1)) is not None


def _exact_drop(connection: sa.Connection, marker: StoredObject, objects: SourceObjects) -> sa.Row[Any] | None:
    """The drop with this very upload of the marker."""
    return connection.execute(_EXACT, {"prefix": objects.source, "etag": objects.identity(marker)["etag"]}).first()
