"""Compares the uploads to one folder or file of the inbox, and finds the copies that an erasure must delete there.

The folder or file is a *source*. Each complete upload to it is a *drop*, and has a row of `inbox_drops`.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

import sqlalchemy as sa

from polyshare.core.domain.assets import State
from polyshare.registry.catalogue.asset_transitions import forget_reasons
from polyshare.registry.catalogue.assets import get_asset
from polyshare.registry.catalogue.stages import forget_details
from polyshare.registry.catalogue.tables import assets, inbox_drops
from polyshare.registry.context import Ports
from polyshare.registry.operations.inbox.fingerprints import Fingerprints
from polyshare.registry.operations.inbox.sources import MarkerVersion, dropped, sources, status_key, status_keys
from polyshare.registry.ports import StoredObject

_ALIVE = assets.c.erased.is_(None), assets.c.state != State.FAILED
_DROPS = sa.select(inbox_drops, assets.c.organisation).join(assets, assets.c.id == inbox_drops.c.asset)


def is_replaced(connection: sa.Connection, asset: str) -> bool:
    """Whether a later upload of the same inbox source was registered first."""
    return connection.scalar(later_drops(asset).where(assets.c.version.is_not(None))) is not None


def copy_of(ports: Ports, asset: str) -> list[str]:
    """The keys that an asset's erasure deletes in the inbox: those of its upload, unless a live version has them."""
    with ports.catalogue.reading() as connection:
        mine = connection.execute(sa.select(inbox_drops).where(inbox_drops.c.asset == asset)).all()
        if not mine or connection.scalar(later_drops(asset).where(*_ALIVE)):
            return []
        source = mine[0].prefix
        others = _DROPS.where(inbox_drops.c.prefix == source, assets.c.id != asset, *_ALIVE)
        live = connection.execute(others.order_by(assets.c.created.desc())).all()
        erased = get_asset(connection, asset).erased or ports.clock.now()
    until, has_later_upload = _last_upload(ports, source, mine, erased)
    objects = {item.key: item for item in _objects_of(ports, source)}
    statuses = [key for key in status_keys(source) if objects.pop(key, None)]
    uploaded = [item for item in objects.values() if item.modified <= until]
    has_only_later_files = bool(objects) and not uploaded
    for drop in live:
        uploaded = _not_of(ports, drop, uploaded)
    keys = [item.key for item in uploaded]
    if has_later_upload or has_only_later_files:  # the status is about those
        return keys
    return [*keys, *statuses]


def _not_of(ports: Ports, drop: sa.Row[Any], objects: list[StoredObject]) -> list[StoredObject]:
    """The objects that are not part of the version that was made from a drop."""
    fingerprints = Fingerprints.load(ports, drop.organisation, drop.asset)
    if fingerprints is None:
        return [item for item in objects if item.modified > MarkerVersion.parse(drop.etag).uploaded]
    return [item for item in objects if dropped(drop.prefix, item) not in fingerprints]


def _last_upload(ports: Ports, source: str, drops: Sequence[sa.Row[Any]], erased: float) -> tuple[float, bool]:
    """The time at which an erased asset's files were last uploaded, and whether the source has a later marker."""
    until = max(MarkerVersion.parse(drop.etag).uploaded for drop in drops)
    listings = {drop.listing for drop in drops}
    has_later_upload = False
    for marker, objects in sources(ports.inbox(), source):
        if marker and marker.modified <= erased and objects.identity(marker)["listing"] in listings:
            until = max(until, marker.modified)  # the same files were uploaded once more
        has_later_upload = marker is not None and marker.modified > until
    return until, has_later_upload


def _objects_of(ports: Ports, source: str) -> Iterable[StoredObject]:
    """The objects of a folder or a single file, with its status."""
    inbox = ports.inbox()
    if source.endswith("/"):
        return inbox.list(source)
    return filter(None, [inbox.find(source), inbox.find(status_key(source))])


def is_ingested_again(connection: sa.Connection, asset: str) -> bool:
    """Whether the ingest of a later version reads an asset's inbox source now."""
    return connection.scalar(later_drops(asset).where(assets.c.state == State.UPLOADING)) is not None


def forget_refusals(connection: sa.Connection, asset: str) -> None:
    """Delete the reasons of refused and failed drops in an asset's inbox source: they quote file names."""
    folder = connection.scalar(sa.select(inbox_drops.c.prefix).where(inbox_drops.c.asset == asset).limit(1))
    erased = get_asset(connection, asset).erased
    of_source = _DROPS.with_only_columns(assets.c.id).where(inbox_drops.c.prefix == folder)
    failed = connection.scalars(of_source.where(assets.c.state == State.FAILED, assets.c.created <= erased)).all()
    refused = inbox_drops.c.prefix == folder, inbox_drops.c.asset.in_(("", asset, *failed))
    connection.execute(inbox_drops.update().where(*refused).values(problem=""))
    forget_reasons(connection, failed)
    forget_details(connection, failed)


def later_drops(asset: str) -> sa.Select[tuple[str]]:
    """A query for the id of a later asset from the same inbox source."""
    mine, first = inbox_drops.alias(), assets.alias()
    return (
        sa.select(assets.c.id)
        .join(inbox_drops, inbox_drops.c.asset == assets.c.id)
        .join(mine, mine.c.prefix == inbox_drops.c.prefix)
        .join(first, first.c.id == mine.c.asset)
        .where(first.c.id == asset, assets.c.created > first.c.created)
        .limit(1)
    )
