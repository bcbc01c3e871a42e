"""Who can add a version to a name, and how visible that version is."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.domain.assets import Caller, Kind, Role, State, Visibility
from polyshare.errors import Conflict
from polyshare.registry.catalogue.assets import Asset, find_asset
from polyshare.registry.catalogue.statements import one_of
from polyshare.registry.catalogue.tables import assets, grants
from polyshare.registry.operations.registration.lost_versions import lost_visibility
from polyshare.registry.operations.rule import READABLE, caller_values

_NAMED = assets.c.organisation == sa.bindparam("organisation"), assets.c.name == sa.bindparam("name")
_VERSIONS = sa.select(assets).where(*_NAMED, assets.c.version.is_not(None))
_LAST = _VERSIONS.order_by(assets.c.version.desc()).limit(1)
_COUNTS = (assets.c.state != State.FAILED) | assets.c.record.is_not(None)
_OTHER_KIND = {
    kind: sa.select(assets.c.kind)
    .where(*_NAMED, one_of(assets.c.kind, [other for other in Kind if other.noun != kind.noun]), _COUNTS)
    .limit(1)
    for kind in Kind
}


def admit_version(
    connection: sa.Connection,
    caller: Caller,
    organisation: str,
    name: str,
    kind: Kind,
    wanted: Visibility | None,
    now: float,
) -> Visibility:
    """The visibility of a new version: by default private if the last version is, or the caller's own last one.

    Raises Conflict if the caller can't read the name, or it belongs to another kind of asset.
    """
    last = _check_reader(connection, caller, organisation, name, now)
    if other := connection.scalar(_OTHER_KIND[kind], {"organisation": organisation, "name": name}):
        raise Conflict(f"{organisation}/{name} is the name of a {Kind(other).noun}: give this {kind.noun} another name")
    continued = [last]
    if last is not None and (last.erased is not None or last.owner != caller.subject):
        kept = _LAST.where(assets.c.erased.is_(None))
        for one in (kept, kept.where(assets.c.owner == caller.subject)):
            continued.append(find_asset(connection, one, {"organisation": organisation, "name": name}))
    is_private = any(row and row.visibility == Visibility.PRIVATE for row in continued)
    if wanted is None and not is_private:
        is_private = lost_visibility(connection, organisation, name) == Visibility.PRIVATE
    return wanted or (Visibility.PRIVATE if is_private else Visibility.ORGANISATION)


def check_still_admitted(connection: sa.Connection, owner: str, organisation: str, name: str, now: float) -> None:
    """Raises Conflict if a colleague took the name privately during an upload.

    The uploader's roles are not stored, so any grant counts, and so does the access of an admin.
    """
    shared = sa.select(grants.c.organisation).join(assets, assets.c.id == grants.c.asset).where(*_NAMED)
    member = organisation, *connection.scalars(shared.distinct(), {"organisation": organisation, "name": name})
    _check_reader(connection, Caller(owner, dict.fromkeys(member, Role.ADMIN)), organisation, name, now)


def _check_reader(connection: sa.Connection, caller: Caller, organisation: str, name: str, now: float) -> Asset | None:
    """Return a name's last version. Raises Conflict if all its versions are private and unreadable for the caller.

    Erased versions count only if there are no others.
    """
    named = {"organisation": organisation, "name": name}
    last = find_asset(connection, _LAST, named)
    if last is None:
        return None
    if last.visibility == Visibility.PRIVATE or last.erased is not None:
        shown = sa.case(((assets.c.visibility != Visibility.PRIVATE) | READABLE, 1), else_=0).label("shown")
        best = _VERSIONS.add_columns(shown).order_by(assets.c.erased.is_not(None), shown.desc()).limit(1)
        if not connection.execute(best, named | caller_values(caller, now)).one().shown:
            raise Conflict(f"the name {organisation}/{name} is taken, and you can't read it: choose another name")
    return last
