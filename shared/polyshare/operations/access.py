"""Access control. Every operation looks up assets through this module.

Without read access, an asset appears not to exist: both cases raise the same NotFound.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, TypeAlias

import sqlalchemy as sa

from polyshare.catalogue.assets import Asset, find_asset
from polyshare.catalogue.jobs import Job
from polyshare.catalogue.tables import aliases, assets, audit, field_values, grants
from polyshare.domain.assets import COMPLETE, Caller, Kind, Reference, Role, State, Visibility, check_name
from polyshare.domain.migrated import FORMER_ADDRESS, is_address
from polyshare.errors import Conflict, Forbidden, Invalid, NotFound

UNACKNOWLEDGED = (State.UPLOADING, State.REGISTERING)
_Named: TypeAlias = tuple[tuple[sa.Select[Any], ...], dict[str, Any]]  # queries and their parameters


def readable(caller: Caller, now: float) -> sa.ColumnElement[bool]:
    """An SQL condition: the caller has read access to the asset."""
    return _readable(caller.subject, list(caller.organisations), now)


def _readable(subject: Any, member: Any, now: Any) -> sa.ColumnElement[bool]:
    """As `readable`, from values or bind parameters."""
    granted = (
        sa.exists()
        .where(grants.c.asset == assets.c.id, grants.c.organisation.in_(member))
        .where(sa.or_(grants.c.expires.is_(None), grants.c.expires > now))
    )
    mine = sa.and_(assets.c.owner == subject, assets.c.organisation.in_(member))
    of_organisation = sa.and_(assets.c.visibility == Visibility.ORGANISATION, assets.c.organisation.in_(member))
    acknowledged = assets.c.state.not_in(UNACKNOWLEDGED)
    others = sa.or_(assets.c.visibility == Visibility.PUBLIC, of_organisation, granted)
    return sa.or_(mine, sa.and_(acknowledged, others))


def ways_to_read(caller: Caller, now: float) -> list[sa.ColumnElement[bool]]:
    """`readable` for acknowledged assets, split into conditions that an index can answer in order of time.

    Each readable asset meets at least one of them, so the newest assets overall are among the newest of each.
    """
    member = sorted(caller.organisations)
    shown = assets.c.visibility.in_((Visibility.PUBLIC, Visibility.ORGANISATION))
    granted = (
        sa.select(grants.c.asset)
        .where(grants.c.organisation.in_(member))
        .where(sa.or_(grants.c.expires.is_(None), grants.c.expires > now))
    )
    return [
        assets.c.visibility == Visibility.PUBLIC,
        *(sa.and_(assets.c.organisation == name, sa.or_(shown, assets.c.owner == caller.subject)) for name in member),
        *([assets.c.id.in_(granted)] if member else []),
    ]


def has_address(address: str | sa.BindParameter[str]) -> sa.ColumnElement[bool]:
    """An SQL condition: the asset's contract has this address (lower case), or had it before `polyshare upgrade`."""
    current, field = assets.alias(), field_values.alias().c
    migrated = sa.select(field.asset).where(field.name == FORMER_ADDRESS, field.text == address)
    found = sa.select(current.c.id).where(current.c.address == address), migrated
    return assets.c.id == sa.func.coalesce(*(query.limit(1).scalar_subquery() for query in found))


# Built once: SQLAlchemy takes as long to build a statement as to run it, and most requests start with one of these.
_BY_ID = sa.select(assets).where(assets.c.id == sa.bindparam("named_id"))
_BY_ADDRESS = sa.select(assets).where(has_address(sa.bindparam("named_address")))
_BY_NAME = sa.select(assets).where(
    assets.c.organisation == sa.bindparam("named_organisation"), assets.c.name == sa.bindparam("named_name")
)
_BY_VERSION = _BY_NAME.where(assets.c.version == sa.bindparam("named_version"))
_NEWEST = _BY_NAME.order_by(assets.c.version.desc().nulls_last(), assets.c.created.desc()).limit(1)
_NEWEST_USABLE = _NEWEST.where(assets.c.state.in_(COMPLETE), assets.c.revoked.is_(None), assets.c.erased.is_(None))
_UNFINISHED = (
    _BY_NAME.where(assets.c.state.not_in((*COMPLETE, State.FAILED))).order_by(assets.c.created.desc()).limit(1)
)
_MOVE = (
    sa.select(aliases.c.asset, aliases.c.removed)
    .where(
        aliases.c.organisation == sa.bindparam("named_organisation"),
        aliases.c.name == sa.bindparam("named_name"),
        aliases.c.alias == sa.bindparam("named_alias"),
    )
    .order_by(aliases.c.at.desc())
    .limit(1)
    .subquery()
)
_BY_ALIAS = sa.select(assets).join(_MOVE, _MOVE.c.asset == assets.c.id).where(~_MOVE.c.removed)
_BY_READER = _readable(
    sa.bindparam("reader"), sa.bindparam("reader_member", expanding=True), sa.bindparam("reader_now")
)
_PLAIN = (_NEWEST_USABLE, _NEWEST)  # for a name without a version, in this order
_FOR_READER = {
    named: named.where(_BY_READER)
    for named in (_BY_ID, _BY_ADDRESS, _BY_VERSION, _BY_ALIAS, _NEWEST_USABLE, _NEWEST, _UNFINISHED)
}


def find(connection: sa.Connection, caller: Caller, reference: str, now: float) -> Asset:
    """The referenced asset, if the caller has read access. Raises NotFound or Invalid."""
    return _find(connection, caller, reference, now, _named(reference))


def _find(connection: sa.Connection, caller: Caller, reference: str, now: float, named: _Named) -> Asset:
    statements, values = named
    values |= {"reader": caller.subject, "reader_member": list(caller.organisations), "reader_now": now}
    found = _first(connection, [_FOR_READER[statement] for statement in statements], values)
    if found is None:
        raise NotFound(f"there is no asset {reference[:200]!r} that you can read")
    return found


def find_to_govern(
    connection: sa.Connection, caller: Caller, reference: str, now: float, *, unfinished: bool = False
) -> Asset:
    """The referenced asset, for its owner or an admin of its organisation. Raises NotFound or Forbidden.

    With `unfinished`, a plain name means its newest unfinished version or upload, if there is one.
    """
    statements, values = _named(reference)
    if unfinished and statements is _PLAIN:
        statements = (_UNFINISHED, *_PLAIN)
    found = _first(connection, statements, values)
    if found is not None and caller.role(found.organisation) == Role.ADMIN:
        return found
    found = _find(connection, caller, reference, now, (statements, values))
    if found.owner != caller.subject or (caller.role(found.organisation) or 0) < Role.PUBLISHER:
        raise Forbidden(f"only its registrant or an admin of {found.organisation} may do this to {reference}")
    return found


def requester(job: Job, asset: Asset) -> Caller:
    """The caller who registered a job, from the catalogue. A job has their read access."""
    return Caller(
        asset.owner, dict.fromkeys(job.organisations or (), Role.READER) | {asset.organisation: Role.PUBLISHER}
    )


def organisation_of(caller: Caller, organisation: str | None, *, role: Role = Role.PUBLISHER) -> str:
    """The organisation to act for; by default the only one in which the caller has the role.

    Raises Invalid if there is no such default, Forbidden if the caller lacks the role in the organisation.
    """
    if organisation is None:
        choices = [name for name, actual in caller.organisations.items() if actual >= role]
        if len(choices) != 1:
            raise Invalid(
                f"you are {role.name.lower()} in {len(choices)} organisations: name one with organisation"
                if choices
                else f"you are {role.name.lower()} in no organisation: ask an admin for the role"
            )
        organisation = choices[0]
    check_name(organisation, "organisation")
    actual = caller.role(organisation)
    if actual is None or actual < role:
        raise Forbidden(f"this needs the role {role.name.lower()} in {organisation}")
    return organisation


def note(
    connection: sa.Connection,
    caller: Caller,
    action: str,
    asset: Asset | None,
    now: float,
    *,
    organisation: str | None = None,
    detail: Mapping[str, Any] | None = None,
) -> None:
    """Write to the audit log of the asset's organisation."""
    connection.execute(
        audit.insert().values(
            at=now,
            organisation=organisation or (asset.organisation if asset is not None else ""),
            subject=caller.subject or "anonymous",
            action=action,
            asset=asset.id if asset is not None else None,
            detail=dict(detail) if detail else None,
        )
    )


def check_kind_of_name(connection: sa.Connection, organisation: str, name: str, kind: Kind) -> None:
    """Raises Conflict if the name belongs to another kind of asset. Failed registrations don't count."""
    others = [other for other in Kind if other.noun != kind.noun]
    registered = sa.or_(assets.c.state != State.FAILED, assets.c.record.is_not(None))
    same_name = sa.select(assets.c.kind).where(assets.c.organisation == organisation, assets.c.name == name)
    other = connection.scalar(same_name.where(assets.c.kind.in_(others), registered).limit(1))
    if other is not None:
        raise Conflict(f"{organisation}/{name} is the name of a {Kind(other).noun}: give this {kind.noun} another name")


def _first(connection: sa.Connection, statements: Sequence[sa.Select[Any]], values: dict[str, Any]) -> Asset | None:
    for statement in statements:
        if (found := find_asset(connection, statement, values)) is not None:
            return found
    return None


def _named(text: str) -> _Named:
    """Queries for a referenced asset, to be tried in order, and their parameters. They don't check read access."""
    if is_address(text):
        return (_BY_ADDRESS,), {"named_address": text.lower()}
    reference = Reference.parse(text)
    if reference.id is not None:
        return (_BY_ID,), {"named_id": reference.id}
    values = {"named_organisation": reference.organisation, "named_name": reference.name}
    if reference.version is not None:
        return (_BY_VERSION,), {**values, "named_version": reference.version}
    if reference.alias is not None:
        return (_BY_ALIAS,), {**values, "named_alias": reference.alias}
    return _PLAIN, values
