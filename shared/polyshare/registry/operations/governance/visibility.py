"""Changes the visibility of an asset. A narrower visibility concerns the files, so it can affect other versions too."""

from __future__ import annotations

from collections.abc import Sequence

import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.api import Grants, SetVisibility
from polyshare.core.domain.assets import Access, Caller, Reference, Visibility, alias_reference
from polyshare.core.domain.selection import few
from polyshare.core.earlier.format_1 import is_address
from polyshare.errors import Conflict
from polyshare.registry.catalogue.assets import Asset, find_assets, get_asset
from polyshare.registry.catalogue.moves import current_aliases
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.access import find_to_govern
from polyshare.registry.operations.audit import note
from polyshare.registry.operations.evaluations.pins import pin_before_change
from polyshare.registry.operations.governance.confirmation import confirm, findings_about
from polyshare.registry.operations.governance.following import pass_on
from polyshare.registry.operations.governance.govern import grants_view, locked, with_own_readers
from polyshare.registry.operations.governance.narrowing import narrow_descendants
from polyshare.registry.operations.governance.reach import chosen_twins, governed_among
from polyshare.registry.operations.inbox.privacy import follow_visibility
from polyshare.registry.operations.journal.changes import VisibilitySet
from polyshare.registry.operations.readers import Audience
from polyshare.registry.operations.rule import ACKNOWLEDGED, caller_values, models_of
from polyshare.registry.operations.same_files import KNOWN, twins_of


def set_visibility(ports: Ports, caller: Caller, reference: str, body: SetVisibility) -> Grants:
    """Set the visibility of an asset. Unless that widens it, a name without a version means all its wider versions too.

    A translation keeps this visibility from then on. But if it equals the model's visibility and is not public, the
    translation follows its model. Raises as `share` and `chosen_twins` do, and Conflict if an alias would lose readers
    that the caller may not have thought of.
    """
    now = ports.clock.now()
    has_readers = body.visibility != Visibility.PRIVATE
    findings = findings_about(ports, caller, reference) if has_readers else []
    with ports.catalogue.transaction() as connection:
        named = find_to_govern(connection, caller, reference, now)
        wider = _wider_versions(connection, caller, reference, named, body, now)
        others = governed_among(connection, caller, [version.id for version in wider], now)
        for version in sorted([named.id, *others]):
            locked(connection, caller, version, now)
        asset = with_own_readers(connection, caller, named.id, now)
        if has_readers:
            audience = Audience.of(body.visibility, asset.organisation)
            confirm(connection, ports, caller, asset, audience, findings, body.reveal)
        if not body.fewer_readers:
            is_narrowed_by_name = _is_plain(reference) and asset.visibility.exceeds(body.visibility)
            _check_aliases(connection, [asset.id, *others] if is_narrowed_by_name else others)
        changed = [asset.id, *others]
        narrowed = {one.id: one for version in changed for one in _set(connection, ports, caller, version, body)}
        found = grants_view(connection, caller, get_asset(connection, asset.id), now, list(narrowed.values()))
        versions = [get_asset(connection, version) for version in changed]
    found.versions = [version.reference for version in wider if version.id in others]
    found.warnings = list(dict.fromkeys(line for version in versions for line in follow_visibility(ports, version)))
    if remaining := [version.reference for version in wider if version.id not in others]:
        found.warnings.append(f"these versions keep their readers, because you don't govern them: {few(remaining)}")
    return found


def _is_plain(reference: str) -> bool:
    return not is_address(reference) and "@" not in reference and Reference.parse(reference).name is not None


def _wider_versions(
    connection: sa.Connection, caller: Caller, reference: str, asset: Asset, body: SetVisibility, now: float
) -> Sequence[Asset]:
    """The other versions that the request means, and that have more readers than it wants."""
    if body.visibility.exceeds(asset.visibility):
        return []
    if not _is_plain(reference):
        twins = twins_of(connection, caller, asset, now)
        return chosen_twins(
            asset, [twin for twin in twins if twin.visibility.exceeds(body.visibility)], body.same_files
        )
    query = sa.select(assets).filter_by(organisation=asset.organisation, name=asset.name, erased=None)
    query = query.where(assets.c.id != asset.id, assets.c.record.is_not(None), ACKNOWLEDGED, KNOWN)
    versions = find_assets(connection, query.order_by(assets.c.version), caller_values(caller, now))
    return [version for version in versions if version.visibility.exceeds(body.visibility)]


def _check_aliases(connection: sa.Connection, narrowed: Sequence[str]) -> None:
    if moves := current_aliases(connection, narrowed) if narrowed else ():
        names = few(sorted(alias_reference(move, move.alias) for move in moves))
        raise Conflict(
            f"followers of {names} would lose access: name the versions to narrow,"
            " or add --fewer-readers (fewer_readers in Python and HTTP)"
        )


def _set(connection: sa.Connection, ports: Ports, caller: Caller, version: str, body: SetVisibility) -> list[Asset]:
    """Change a locked asset. Returns the models that have lost readers with it."""
    asset = get_asset(connection, version)
    now = ports.clock.now()
    narrows = asset.visibility.exceeds(body.visibility)
    change = VisibilitySet(at=now, visibility=body.visibility)
    if model := models_of(connection, [asset]).get(asset.id):
        pin_before_change(connection, ports, asset)
        follows = body.visibility == model.visibility != Visibility.PUBLIC
        change = replace(change, access=(asset.access and Access.MODEL) if follows else Access.OWN)
    note(connection, caller, "visibility", asset, now, detail={"visibility": body.visibility})
    journal.record(connection, ports, asset, change)
    asset = get_asset(connection, asset.id)
    pass_on(connection, ports, asset, older=not narrows)
    return narrow_descendants(connection, ports, asset) if narrows else []
