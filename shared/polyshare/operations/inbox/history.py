"""Earlier and later drops of a source in the inbox, and the copies that an erasure must delete there."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

import sqlalchemy as sa

from polyshare.catalogue.assets import get_asset
from polyshare.catalogue.tables import assets, inbox_drops
from polyshare.context import Ports
from polyshare.domain.assets import State
from polyshare.operations.inbox.sources import MarkerVersion, sources, status_key
from polyshare.ports import StoredObject


def is_replaced(connection: sa.Connection, asset: str) -> bool:
    """Whether a later upload of the same inbox source was registered first."""
    return connection.scalar(later_drops(asset).where(assets.c.version.is_not(None))) is not None


def copy_of(ports: Ports, asset: str) -> list[str]:
    """The keys in the inbox that an asset was ingested from, unless a later version has them too."""
    with ports.catalogue.reading() as connection:
        mine = connection.execute(sa.select(inbox_drops).where(inbox_drops.c.asset == asset)).all()
        alive = assets.c.erased.is_(None), assets.c.state != State.FAILED
        if not mine or connection.scalar(later_drops(asset).where(*alive)):
            return []
        erased = get_asset(connection, asset).erased or 0.0
    source = mine[0].prefix
    until, has_later_upload = _last_upload(ports, source, mine, erased)
    status = status_key(source)
    modified = {item.key: item.modified for item in _objects_of(ports, source)}
    has_status = modified.pop(status, None) is not None
    keys = [key for key, time in modified.items() if time <= until]
    has_only_later_files = bool(modified) and not keys
    if has_status and not has_later_upload and not has_only_later_files:  # otherwise the status is about those
        keys.append(status)
    return keys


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
    """Delete the reasons of refused drops in an asset's inbox source: they quote file names."""
    folder = connection.scalar(sa.select(inbox_drops.c.prefix).where(inbox_drops.c.asset == asset).limit(1))
    refused = inbox_drops.c.prefix == folder, inbox_drops.c.asset.in_(("", asset))
    connection.execute(inbox_drops.update().where(*refused).values(problem=""))


def later_drops(asset: str) -> sa.Select[tuple[str]]:
    """A later asset from the same inbox source."""
    mine, first = inbox_drops.alias(), assets.alias()
    return (
        sa.select(assets.c.id)
        .join(inbox_drops, inbox_drops.c.asset == assets.c.id)
        .join(mine, mine.c.prefix == inbox_drops.c.prefix)
        .join(first, first.c.id == mine.c.asset)
        .where(first.c.id == asset, assets.c.created > first.c.created)
        .limit(1)
    )
