"""Earlier and later drops of a source in the inbox, and the copies that an erasure must delete there."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.catalogue.assets import get_asset
from polyshare.catalogue.tables import assets, inbox_drops
from polyshare.context import Ports
from polyshare.domain.assets import State
from polyshare.operations.inbox.sources import sources, status_key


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
    source, until = mine[0].prefix, max(float(drop.etag.rpartition("@")[2]) for drop in mine)
    is_newer = False  # whether the status is about a later upload
    for marker, objects in sources(ports.inbox(), source):
        if marker and marker.modified <= erased and objects.identity(marker)["listing"] in (d.listing for d in mine):
            until = max(until, marker.modified)  # it was uploaded once more
        is_newer = marker is not None and marker.modified > until
    inbox, status = ports.inbox(), status_key(source)
    listed = inbox.list(source) if source.endswith("/") else filter(None, map(inbox.find, (source, status)))
    is_old = {item.key: item.modified <= until for item in listed}
    has_status = is_old.pop(status, None) is not None
    keys = [key for key in is_old if is_old[key]]
    return [*keys, status] if has_status and not is_newer and (keys or not is_old) else keys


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
