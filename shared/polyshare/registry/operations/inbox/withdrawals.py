"""Keeps an upload to the inbox from undoing an erasure, a revocation or a narrower visibility.

The inbox's writers are often nightly jobs, which repeat old requests. A *drop* is one complete upload to the inbox.
"""

from __future__ import annotations

from collections.abc import Container, Sequence
from dataclasses import dataclass
from typing import Any

import sqlalchemy as sa

from polyshare.core.domain.assets import INBOX_OWNER, Visibility
from polyshare.errors import Invalid
from polyshare.registry.catalogue.asset_transitions import limit_visibility
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.stages import add_stage, remove_stage
from polyshare.registry.catalogue.tables import assets, inbox_drops
from polyshare.registry.operations.inbox.sources import MARKER, SourceObjects
from polyshare.registry.operations.registration.lost_versions import lost_visibility
from polyshare.registry.ports import StoredObject

RESTRICTED = "restricted"  # a stage; its detail says why a version has fewer readers than its drop asked for


class Withdrawn(Invalid):
    """An upload would undo an erasure, a revocation or a restriction."""


@dataclass(frozen=True, slots=True)
class Limit:
    """The widest visibility of a new version, and the reason."""

    visibility: Visibility
    reason: str


def check_not_withdrawn(connection: sa.Connection, marker: StoredObject, objects: SourceObjects) -> None:
    """Raises Withdrawn for the ETags of an erased or revoked version, unless they come with another dataset.json."""
    listing = objects.identity(marker)["listing"]
    for drop in _with_same_files(connection, objects):
        if drop.erased is None and drop.revoked is None:  # they were registered again since
            return
        if marker == objects.document and drop.listing != listing:
            continue
        raise refusal_of_files(is_erased=drop.erased is not None)


def refusal_of_files(*, is_erased: bool) -> Withdrawn:
    fate = "erased" if is_erased else "revoked"
    advice = f"upload them to a folder with a new {MARKER}"
    return Withdrawn(f"these files were {fate}: delete them, or {advice} to register them again")


def limit_of(
    connection: sa.Connection, organisation: str, name: str, wanted: Visibility, objects: SourceObjects
) -> Limit | None:
    """The limit that earlier versions set for a drop; None if it can have the wanted visibility. Raises Withdrawn."""
    same = {drop.asset for drop in _with_same_files(connection, objects)}
    limit = _limit(_versions(connection, organisation, name), same, wanted)
    lost = lost_visibility(connection, organisation, name)
    if lost == Visibility.PRIVATE or (limit.visibility if limit else wanted).exceeds(lost):
        return Limit(lost, f"a version that a restore has lost was {lost}")
    return limit


def restrict(connection: sa.Connection, asset: str, limit: Limit, now: float) -> None:
    """Apply a limit to a version that is not registered yet, and note the reason for its status."""
    limit_visibility(connection, asset, limit.visibility)
    notice = f"its visibility is {limit.visibility}, because {limit.reason}: change it with polyshare visibility"
    remove_stage(connection, asset, RESTRICTED)
    add_stage(connection, asset, RESTRICTED, now, notice)


def follow_withdrawals(connection: sa.Connection, asset: Asset, same: Container[str], now: float) -> None:
    """Restrict a version whose ingest ends. `same` are the ids of the versions with its files. Raises Withdrawn."""
    assert asset.name is not None
    earlier = [version for version in _versions(connection, asset.organisation, asset.name) if version.id != asset.id]
    if limit := _limit(earlier, same, asset.visibility):
        restrict(connection, asset.id, limit, now)


def _versions(connection: sa.Connection, organisation: str, name: str) -> Sequence[sa.Row[Any]]:
    """The newest first."""
    named = assets.c.organisation == organisation, assets.c.name == name, assets.c.version.is_not(None)
    columns = assets.c["id", "name", "version", "visibility", "is_visibility_set", "erased", "owner"]
    query: sa.Select[Any] = sa.select(*columns).where(*named)
    return connection.execute(query.order_by(assets.c.version.desc())).all()


def _limit(versions: Sequence[sa.Row[Any]], same: Container[str], wanted: Visibility) -> Limit | None:
    """The limit that a name's versions set for a new one, or None. Raises Withdrawn for a user's private dataset.

    The versions with the same files (`same`) are also checked on their own, so that a return to withdrawn files is
    limited.
    """
    from_inbox = [version for version in versions if version.owner.startswith(INBOX_OWNER)]
    with_same_files = [version for version in versions if version.id in same]
    if private := _private_among(from_inbox) or _private_among(with_same_files):
        return private
    limit = _limit_among(versions, wanted)
    limit = _limit_among(with_same_files, limit.visibility if limit else wanted) or limit
    if limit is not None and limit.visibility == Visibility.PRIVATE:
        raise Withdrawn(
            f"{limit.reason}, and the inbox can't add to a user's private dataset:"
            " change that with polyshare visibility, or use another name"
        )
    return limit


def _private_among(versions: Sequence[sa.Row[Any]]) -> Limit | None:
    """The limit `private` if one of these versions, which begin with the newest, still imposes it.

    A private version does so, even if it is erased, until a later one has more readers.
    """
    for version in versions:
        if version.visibility == Visibility.PRIVATE:
            return Limit(Visibility.PRIVATE, f"{version.name}@{version.version} is private")
        if version.erased is None:
            break
    return None


def _limit_among(versions: Sequence[sa.Row[Any]], wanted: Visibility) -> Limit | None:
    """The limit from an erasure or a narrowed visibility among these versions, which begin with the newest.

    Such a limit holds until a later version has the wanted visibility.
    """
    limit = None
    for version in versions:
        visibility, label = Visibility(version.visibility), f"{version.name}@{version.version}"
        if version.erased is not None:
            if wanted == Visibility.PUBLIC:
                wanted = Visibility.ORGANISATION
                limit = Limit(wanted, f"{label} was erased")
        elif not wanted.exceeds(visibility):
            break
        elif version.is_visibility_set:
            return Limit(visibility, f"{label} was set to {visibility}")
    return limit


def _with_same_files(connection: sa.Connection, objects: SourceObjects) -> list[sa.Row[Any]]:
    """The registered drops of a source that had its present ETags, with any marker; the newest first."""
    query = sa.select(inbox_drops, assets.c.erased, assets.c.revoked).join(assets, assets.c.id == inbox_drops.c.asset)
    registered = query.where(inbox_drops.c.prefix == objects.source, assets.c.record.is_not(None))
    drops = connection.execute(registered.order_by(assets.c.created.desc()))
    return [drop for drop in drops if objects.are_files_of(drop.etag, drop.listing)]
