"""Reservations: an asset's id before its files or its job are known.

The owner, or the inbox for a dataset, later registers an asset under the reserved id. A reservation expires; it is not
in the journal, so it is lost with the database.
"""

from __future__ import annotations

import uuid
from collections.abc import Mapping
from typing import Any

import sqlalchemy as sa

from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Caller, Kind, State, Visibility, check_name
from polyshare.core.domain.metadata import check_fields
from polyshare.errors import Conflict
from polyshare.registry.catalogue.asset_transitions import NewAsset, add_asset, delete_unregistered, fail_asset
from polyshare.registry.catalogue.assets import Asset, find_asset, find_assets
from polyshare.registry.catalogue.locks import lock, lock_asset
from polyshare.registry.catalogue.stages import add_stage, remove_all_stages
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.catalogue.uploads import close_upload, delete_upload, open_upload
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import organisation_of
from polyshare.registry.operations.registration.names import admit_version

SECONDS = 30 * 86_400.0  # until a reservation expires
SCHEMA = "polyshare/reserved/1"


def reserve(
    ports: Ports,
    caller: Caller,
    kind: Kind,
    organisation: str,
    details: Mapping[str, Any] = {},
    fields: Mapping[str, Any] = {},
    *,
    name: str | None = None,
    visibility: Visibility | None = None,
    seconds: float = SECONDS,
) -> str:
    """Reserve an id for an asset of this kind. `details` are stored for the registration.

    Raises Invalid or Forbidden, and Conflict as `admit_version` does.
    """
    organisation_of(caller, organisation)
    check_fields(fields)
    asset, now = ports.new_id(), ports.clock.now()
    with ports.catalogue.transaction() as connection:
        if name is not None:
            lock(connection, f"name {organisation}/{check_name(name)}")
            visibility = admit_version(connection, caller, organisation, name, kind, visibility, now)
        reservation = NewAsset(
            id=asset,
            kind=kind,
            organisation=organisation,
            owner=caller.subject,
            name=name,
            visibility=visibility or Visibility.ORGANISATION,
            created=now,
            fields=dict(fields),
            request={"schema": SCHEMA, "details": dict(details)},
        )
        add_asset(connection, reservation)
        open_upload(connection, asset, organisation, files=[], reused={}, expires=now + seconds)
        add_stage(connection, asset, "reserved", now)
    return asset


def is_reserved(asset: Asset) -> bool:
    """Whether an asset is only a reserved id."""
    return bool(asset.state == State.UPLOADING and (asset.request or {}).get("schema") == SCHEMA)


def details_of(asset: Asset) -> dict[str, Any]:
    """The details of a reservation."""
    assert asset.request is not None
    return decoding.convert(asset.request["details"], dict[str, Any])


def reserved_name(ports: Ports, caller: Caller, organisation: str, name: str) -> Asset | None:
    """The caller's oldest reservation of a name, if there is one."""
    mine = sa.select(assets).where(assets.c.organisation == organisation, assets.c.name == name)
    mine = mine.where(assets.c.owner == caller.subject, assets.c.state == State.UPLOADING)
    with ports.catalogue.reading() as connection:
        return next(filter(is_reserved, find_assets(connection, mine.order_by(assets.c.created))), None)


def reserved_dataset(connection: sa.Connection, organisation: str, name: str) -> Asset | None:
    """The organisation's reserved dataset with the id `name`, if there is one."""
    if not looks_like_an_id(name):
        return None
    row = find_asset(connection, sa.select(assets).where(assets.c.id == name))
    fits = row is not None and row.organisation == organisation and row.kind == Kind.DATASET and is_reserved(row)
    return row if fits else None


def looks_like_an_id(name: str) -> bool:
    try:
        return str(uuid.UUID(name)) == name
    except ValueError:
        return False


def redeem(connection: sa.Connection, asset: str) -> str:
    """Delete a reservation, in the transaction that registers an asset under its id. Returns the id.

    Raises Conflict if it expired or was already used.
    """
    lock(connection, f"reservation {asset}")
    row = lock_asset(connection, asset)
    if row is None or not is_reserved(row):
        raise Conflict(f"{asset} is no longer reserved: see its status")
    remove_all_stages(connection, asset)
    delete_upload(connection, asset)
    delete_unregistered(connection, asset)
    return asset


def fail(connection: sa.Connection, ports: Ports, asset: str, reason: str) -> None:
    """Mark a reservation as failed because the files differ from the announced ones."""
    lock(connection, f"reservation {asset}")
    row = lock_asset(connection, asset)
    if row is None or not is_reserved(row):
        return
    fail_asset(connection, asset, reason, ports.clock.now())
    close_upload(connection, asset)
