"""Applies the revocation, the datasets and the privacy of registered assets to new copies of their files."""

from __future__ import annotations

from collections.abc import Collection

import sqlalchemy as sa

from polyshare.core.domain.assets import Caller, Kind, Visibility
from polyshare.core.domain.manifest import Manifest
from polyshare.core.domain.recall import ADD_ANYWAY, IMPORT_ANYWAY, why_unusable
from polyshare.registry.catalogue.asset_transitions import NewAsset
from polyshare.registry.catalogue.assets import Asset, find_asset, get_assets
from polyshare.registry.catalogue.tables import assets, parents
from polyshare.registry.operations.originals import datasets_of, originals_of
from polyshare.registry.operations.readers import Audience
from polyshare.registry.operations.same_files import revoked_with_files
from polyshare.registry.operations.usable import Unusable, is_usable


def check_not_revoked(connection: sa.Connection, caller: Caller, new: NewAsset, manifest: Manifest) -> None:
    """Raises Unusable if the organisation has revoked exactly these files."""
    place = new["organisation"], new["name"]
    for revoked in revoked_with_files(connection, caller, *place, manifest.entries, new["created"]):
        way_out = ADD_ANYWAY if new["kind"] == Kind.DATASET else IMPORT_ANYWAY
        raise Unusable(
            f"these are the files of {revoked.reference}, which is revoked ({revoked.revocation_reason}):"
            f" correct them, or {way_out}"
        )


def is_hidden_from_members(connection: sa.Connection, origin: str, new: NewAsset) -> bool:
    """Whether the registry has the asset with this id, and the new asset's organisation can't read it."""
    is_known = find_asset(connection, sa.select(assets).where(assets.c.id == origin)) is not None
    return is_known and not Audience(new["organisation"]).reads(connection, origin, new["created"])


def link_to_originals(
    connection: sa.Connection,
    caller: Caller,
    new: NewAsset,
    manifest: Manifest,
    named: Collection[str],
    *,
    allow_revoked: bool,
) -> NewAsset:
    """Link an import to the datasets of the models that it copies. Raises Unusable if all these models are recalled."""
    new = new | {"is_linked_by_weights": True}
    originals = originals_of(
        connection, caller, manifest, named, f"{new['organisation']}/{new['name']}", new["created"]
    )
    if not originals:
        return new
    last = originals[-1]
    if not allow_revoked and all(_is_recalled(connection, original) for original in originals):
        raise Unusable(why_unusable(last.reference, last.revocation_reason, IMPORT_ANYWAY))
    stated = connection.scalars(sa.select(parents.c.parent).where(parents.c.asset == new["id"])).all()
    inherited = [dataset for dataset in datasets_of(connection, originals) if dataset not in stated]
    for position, dataset in enumerate(inherited, len(stated)):
        link = {"asset": new["id"], "position": position, "parent": dataset, "role": "dataset"}
        connection.execute(parents.insert(), link)
    has_no_more_readers = not Visibility(new["visibility"]).exceeds(last.visibility)
    is_same_organisation = last.organisation == new["organisation"]
    return new | {"revealed": last.revealed} if has_no_more_readers and is_same_organisation else new


def _is_recalled(connection: sa.Connection, original: Asset) -> bool:
    """Whether an original or one of its datasets is revoked.

    The `doubtful_sources` of an import don't count, so that it can be imported again without them.
    """
    if original.kind != Kind.IMPORTED_MODEL:
        return not is_usable(connection, original)
    sources = get_assets(connection, datasets_of(connection, [original]))
    return any(one.revoked is not None for one in (original, *sources))
