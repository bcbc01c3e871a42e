"""Compares the uploads to one folder or file of the inbox, and finds the copies that an erasure must delete there.

The folder or file is a *source*. Each complete upload to it is a *drop*, and has a row of `inbox_drops`.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

import sqlalchemy as sa

from polyshare.core.api import decode
from polyshare.core.domain.assets import State
from polyshare.core.domain.listing import Dropped
from polyshare.core.domain.portable_paths import portable_path
from polyshare.errors import Invalid, NotFound, TooLarge
from polyshare.registry.catalogue.asset_transitions import forget_reasons
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.files import MAIN, file_rows
from polyshare.registry.catalogue.stages import forget_details, has_stage
from polyshare.registry.catalogue.tables import assets, inbox_drops
from polyshare.registry.context import Ports
from polyshare.registry.operations.inbox.contents import by_name, files_by_name, kept_files, save_kept_files
from polyshare.registry.operations.inbox.fingerprints import Fingerprints
from polyshare.registry.operations.inbox.sources import (
    LARGEST_DOCUMENT,
    MARKER,
    SINCE,
    Drop,
    MarkerVersion,
    dropped,
    sources,
    status_key,
    status_keys,
)
from polyshare.registry.ports import StoredObject

_ALIVE = assets.c.erased.is_(None), assets.c.state != State.FAILED
_DROPS = sa.select(inbox_drops, assets.c.organisation).join(assets, assets.c.id == inbox_drops.c.asset)


def is_replaced(connection: sa.Connection, asset: str) -> bool:
    """Whether a later upload of the same inbox source was registered first."""
    return connection.scalar(later_drops(asset).where(assets.c.version.is_not(None))) is not None


def copy_of(ports: Ports, asset: str) -> list[str]:
    """The keys that an asset's erasure deletes in the inbox: those of its upload, unless a live version has them."""
    with ports.catalogue.reading() as connection:
        drops = _erased_drops(connection, asset)
        if not drops:
            return []
        source = drops[0].prefix
        live = _live_drops(connection, source, asset)
        newest = _newest_version(connection, live)
        erased = get_asset(connection, asset).erased or ports.clock.now()
    until, has_later_upload = _last_upload(ports, source, drops, erased)
    objects = {item.key: item for item in _objects_of(ports, source)}
    statuses = [key for key in status_keys(source) if objects.pop(key, None)]
    uploaded = [item for item in objects.values() if item.modified <= until]
    uploaded += _restored_copies(ports, source, asset, [item for item in objects.values() if item.modified > until])
    has_only_later_files = bool(objects) and not uploaded
    for drop in live:
        uploaded = _not_of(ports, drop, uploaded)
    if uploaded and newest is not None:
        uploaded = _with_other_content(ports, source, asset, newest, uploaded)
    keys = [item.key for item in uploaded]
    if has_later_upload or has_only_later_files:  # the status is about those
        return keys
    return [*keys, *statuses]


def prepare_erasure(ports: Ports, asset: str) -> None:
    """Store the comparison that `copy_of` needs. Call this before an erased asset's blobs are deleted."""
    with ports.catalogue.reading() as connection:
        drops = _erased_drops(connection, asset)
        if not drops or not file_rows(connection, asset, MAIN):
            return
        newest = _newest_version(connection, _live_drops(connection, drops[0].prefix, asset))
    if newest is not None:
        save_kept_files(ports, asset, newest)


def _erased_drops(connection: sa.Connection, asset: str) -> Sequence[sa.Row[Any]]:
    """The drops of an asset and of its erased successors. Empty if a live successor has taken over its source.

    The erasure of a successor has kept this asset's files, although it may have uploaded them again.
    """
    if connection.scalar(later_drops(asset).where(*_ALIVE)):
        return []
    successors = later_drops(asset).where(assets.c.erased.is_not(None)).limit(None)
    erased = [asset, *connection.scalars(successors)]
    return connection.execute(sa.select(inbox_drops).where(inbox_drops.c.asset.in_(erased))).all()


def _live_drops(connection: sa.Connection, source: str, erased: str) -> Sequence[sa.Row[Any]]:
    """The drops of a source's remaining versions, the newest first."""
    others = _DROPS.where(inbox_drops.c.prefix == source, assets.c.id != erased, *_ALIVE)
    return connection.execute(others.order_by(assets.c.created.desc())).all()


def _newest_version(connection: sa.Connection, drops: Sequence[sa.Row[Any]]) -> Asset | None:
    return get_asset(connection, drops[0].asset) if drops else None


def _restored_copies(ports: Ports, source: str, asset: str, later: list[StoredObject]) -> list[StoredObject]:
    """The objects of an asset that are among the `later` ones only because a restore has given them a new time."""
    with ports.catalogue.reading() as connection:
        was_rebuilt = connection.scalar(sa.select(has_stage(asset, "rebuilt")))
    if not later or not was_rebuilt:
        return []
    since = ports.inbox().find(SINCE)  # a restore leaves it out, and the next scan writes it
    restored = [item for item in later if since is None or item.modified < since.modified]
    own = files_by_name(ports, asset) if restored else None
    if own is None:
        return []
    return [item for item in restored if item.key == source + MARKER or _as_file(source, item) in own]


def _as_file(source: str, item: StoredObject) -> Dropped:
    path = item.key.removeprefix(source[: source.rfind("/") + 1])
    return by_name(portable_path(path), item.size)


def _with_other_content(
    ports: Ports, source: str, erased: str, live: Asset, objects: list[StoredObject]
) -> list[StoredObject]:
    """The objects of an erased version that a live version doesn't have with the same content."""
    kept = kept_files(ports, erased, live)

    def is_kept(item: StoredObject) -> bool:
        if item.key == source + MARKER:
            return _has_metadata_of(ports, item, live)
        return _as_file(source, item) in kept

    return [item for item in objects if not is_kept(item)]


def _has_metadata_of(ports: Ports, document: StoredObject, version: Asset) -> bool:
    """Whether a dataset.json supplies the metadata of a version."""
    try:
        drop: Drop = decode(ports.inbox().get(document.key, limit=LARGEST_DOCUMENT), Drop)
    except (Invalid, NotFound, TooLarge):
        return False
    return bool(drop.metadata) and drop.metadata == version.fields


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
