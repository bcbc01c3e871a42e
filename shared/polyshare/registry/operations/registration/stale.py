"""Refuses edited files that would drop the changes of a newer version."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.domain.assets import COMPLETE, Caller, State
from polyshare.core.domain.manifest import Manifest
from polyshare.errors import Conflict
from polyshare.registry.catalogue.assets import Asset, find_asset, find_assets
from polyshare.registry.catalogue.files import file_rows
from polyshare.registry.catalogue.skipped import SKIPPED
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.operations.usable import is_usable


def check_not_stale(
    connection: sa.Connection, caller: Caller, organisation: str, name: str, based_on: str, manifest: Manifest
) -> None:
    """Raises Conflict if the newest usable version came after `based_on`, and has other files. Lock the name first."""
    versions = sa.select(assets).where(assets.c.organisation == organisation, assets.c.name == name)
    base = find_asset(connection, versions.where(assets.c.id == based_on, assets.c.version.is_not(None)))
    # A restored registry can lack the base. Ids begin with their time.
    is_later = assets.c.version > base.version if base else assets.c.id > based_on
    later = versions.where(is_later, assets.c.state.in_((*COMPLETE, State.REGISTERING)), assets.c.erased.is_(None))
    candidates = find_assets(connection, later.where(~SKIPPED).order_by(assets.c.version.desc()))
    newest = next((version for version in candidates if is_usable(connection, version)), None)
    if newest is None:
        return
    only_edits_metadata = base is not None and newest.content_root == base.content_root
    if only_edits_metadata or _is_repeated(connection, caller, newest, manifest):
        return
    edited = base.reference if base else based_on
    raise Conflict(
        f"these files are based on {edited}, so they would drop the changes of the newer {newest.reference}. "
        f"Fetch {newest.reference} into a new folder, and repeat your changes there: polyshare diff {edited} FOLDER "
        "lists them. To drop the newer changes on purpose, add --allow-stale (over HTTP, leave out based_on)"
    )


def _is_repeated(connection: sa.Connection, caller: Caller, version: Asset, manifest: Manifest) -> bool:
    """Whether the caller has registered these very files, as in a command that was interrupted at its end."""
    stored = {(row.path, row.digest) for row in file_rows(connection, version.id, ["content"])}
    return version.owner == caller.subject and stored == {(entry.path, str(entry.digest)) for entry in manifest.entries}
