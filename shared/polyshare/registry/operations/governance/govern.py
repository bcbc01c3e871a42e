"""Sharing, and the audit log. Each change is in the audit log and the journal."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from typing import Any

import msgspec
import sqlalchemy as sa
from msgspec.structs import asdict, replace

from polyshare.core.api import Audited, AuditLog, Grant, Grants, Share, Unshare
from polyshare.core.domain.assets import UNACKNOWLEDGED, Access, Caller, Kind, Role, Visibility, alias_in, check_name
from polyshare.core.domain.row_values import kinds_of
from polyshare.errors import Conflict, Erased, Invalid
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.locks import lock_asset
from polyshare.registry.catalogue.moves import current_aliases
from polyshare.registry.catalogue.tables import assets, audit, evaluation_grants, grants
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.access import audited_organisation, find_to_audit, find_to_govern, readable_among
from polyshare.registry.operations.audit import note
from polyshare.registry.operations.evaluations.grants import grants_of
from polyshare.registry.operations.evaluations.parameters import check_parameters
from polyshare.registry.operations.governance.confirmation import confirm, describe, findings_about, revealed_to
from polyshare.registry.operations.governance.following import pass_on, pass_on_grants, wider_translations
from polyshare.registry.operations.governance.moves import lock_aliases
from polyshare.registry.operations.governance.narrowing import narrow_descendants
from polyshare.registry.operations.journal.changes import Change, Shared, SharedToEvaluate, Unshared
from polyshare.registry.operations.readers import Audience, read_grants
from polyshare.registry.operations.registration.scorers import pin_scorer
from polyshare.registry.operations.rule import models_of, standing
from polyshare.registry.operations.same_files import twins_of

_PAGE = 100


def share(ports: Ports, caller: Caller, reference: str, body: Share) -> Grants:
    """Let an organisation read an asset, or only evaluate on a dataset. This replaces its earlier grant.

    If an admin names an alias, its later versions get the grant too. Raises Conflict if the grant would reveal
    unconfirmed values of rows.
    """
    check_name(body.organisation, "organisation")
    now = ports.clock.now()
    if body.expires is not None and body.expires <= now:
        raise Invalid("the expiry of a grant must be in the future")
    findings = findings_about(ports, caller, reference)
    terms = body.evaluate_only
    if terms and terms.scorer:
        terms = replace(terms, scorer=pin_scorer(ports, caller, terms.scorer))
    with ports.catalogue.transaction() as connection:
        asset = with_own_readers(connection, caller, reference, now)
        grant = Shared(at=now, organisation=body.organisation, by=caller.subject, expires=body.expires)
        detail: dict[str, Any] = {"with": body.organisation, "expires": body.expires}
        alias, warnings = alias_in(reference), []
        if terms:
            _check_hidden(asset, reference, body.organisation)
            check_parameters(terms.parameters)
            grant = SharedToEvaluate(terms=msgspec.to_builtins(terms), **asdict(grant))
            detail |= {"evaluations": terms.evaluations, "least_rows": terms.least_rows, "columns": len(terms.columns)}
        elif alias and caller.role(asset.organisation) == Role.ADMIN:  # later versions can belong to anybody
            earlier = read_grants(connection, asset.id).get(body.organisation, grant)
            grant = replace(grant, aliases=sorted({alias, *(earlier.aliases or ())}))
            detail["alias"] = alias
        elif alias:
            warnings = [f"only {asset.reference} is shared: an admin can share the alias with its later versions"]
        confirm(connection, ports, caller, asset, Audience(body.organisation), findings, body.reveal)
        note(connection, caller, grant.tag(), asset, now, detail=detail)
        journal.record(connection, ports, asset, grant)
        pass_on(connection, ports, asset, older=True)
        for version, earlier in _shared_by_alias(connection, asset, grant.aliases or (), body.organisation):
            if earlier.expires != body.expires:
                journal.record(connection, ports, version, replace(earlier, expires=body.expires))
                pass_on_grants(connection, ports, version)
        narrowed = narrow_descendants(connection, ports, asset) if terms else []  # it may replace a grant to read
        return replace(grants_view(connection, caller, asset, now, narrowed), warnings=warnings)


def unshare(ports: Ports, caller: Caller, reference: str, body: Unshare) -> Grants:
    """Withdraw a grant, and those that its aliases gave to other versions. Downloaded files are not affected."""
    now = ports.clock.now()
    with ports.catalogue.transaction() as connection:
        asset = governed(connection, caller, reference, now)
        if not _has_grant(connection, asset, body.organisation):
            raise Conflict(f"{reference} is not shared with {body.organisation[:64]}")
        narrowed = []
        for version, change in _withdrawals(connection, asset, alias_in(reference), body.organisation, now):
            note(connection, caller, "unshare", version, now, detail={"with": body.organisation})
            journal.record(connection, ports, version, change)
            pass_on_grants(connection, ports, version)
            narrowed += narrow_descendants(connection, ports, version)
        return grants_view(connection, caller, asset, now, narrowed)


def _withdrawals(
    connection: sa.Connection, asset: Asset, alias: str | None, partner: str, now: float
) -> Iterator[tuple[Asset, Change]]:
    """The changes that take an alias from a partner, or else a version with the aliases that it has now."""
    ended = {alias} if alias else {move.alias for move in current_aliases(connection, [asset.id])}
    shared = _shared_by_alias(connection, asset, ended, partner)
    if all(version.id != asset.id for version, _ in shared):
        yield asset, Unshared(at=now, organisation=partner)
    for version, grant in shared:
        remaining = sorted(set(grant.aliases or ()) - ended)
        is_kept = remaining and (alias or version.id != asset.id)
        yield version, replace(grant, aliases=remaining) if is_kept else Unshared(at=now, organisation=partner)


def _shared_by_alias(
    connection: sa.Connection, asset: Asset, aliases: Collection[str], partner: str
) -> list[tuple[Asset, Shared]]:
    """Lock the versions of an asset's name that a partner got through these aliases. Returns them with the grants."""
    lock_aliases(connection, asset)
    query = sa.select(grants).join(assets, assets.c.id == grants.c.asset).where(grants.c.organisation == partner)
    query = query.where(assets.c.organisation == asset.organisation, assets.c.name == asset.name)
    ids = sorted(row.asset for row in connection.execute(query) if set(aliases).intersection(row.aliases or ()))
    versions = filter(None, (lock_asset(connection, version) for version in ids))
    return [(version, read_grants(connection, version.id)[partner]) for version in versions]


def list_grants(
    ports: Ports, caller: Caller, reference: str, partner: str = "", visibility: Visibility = Visibility.PUBLIC
) -> Grants:
    """An asset's grants, with a warning about the values of rows that sharing it would reveal.

    The warning is for a grant to `partner`, or without a partner, for this `visibility`.
    """
    now = ports.clock.now()
    findings = findings_about(ports, caller, reference)
    with ports.catalogue.reading() as connection:
        asset = find_to_govern(connection, caller, reference, now)
        found = grants_view(connection, caller, asset, now)
        found.same_files = [twin.reference for twin in twins_of(connection, caller, asset, now)]
        audience = Audience(partner) if partner else Audience.of(visibility, asset.organisation)
        if revealed := revealed_to(connection, asset, audience, findings, now):
            found.warnings = [describe(connection, caller, asset, revealed, now)]
            found.row_values = kinds_of(revealed)
    return found


def audit_log(
    ports: Ports,
    caller: Caller,
    *conditions: sa.ColumnElement[bool],
    organisation: str | None,
    asset: str | None,
    cursor: str | None,
) -> AuditLog:
    """The audit log of an organisation, or of an asset, newest first. For admins, auditors and the asset's owner."""
    query = sa.select(audit).where(*conditions)
    with ports.catalogue.reading() as connection:
        if asset:
            query = query.where(audit.c.asset == find_to_audit(connection, caller, asset, ports.clock.now()).id)
        else:
            query = query.where(audit.c.organisation == audited_organisation(caller, organisation))
        if cursor:
            if not re.fullmatch(r"[0-9]{1,18}", cursor):
                raise Invalid("invalid cursor: use the cursor of the previous page")
            query = query.where(audit.c.row < int(cursor))
        rows = connection.execute(query.order_by(audit.c.row.desc()).limit(_PAGE + 1)).all()
    entries = [Audited(r.at, r.organisation, r.subject, r.action, r.asset, r.detail) for r in rows[:_PAGE]]
    return AuditLog(entries, str(rows[_PAGE - 1].row) if len(rows) > _PAGE else None)


def governed(connection: sa.Connection, caller: Caller, reference: str, now: float) -> Asset:
    """Lock and return a registered asset that the caller can govern. Raises Erased, and Conflict if not registered."""
    asset = locked(connection, caller, reference, now)
    if standing(connection, caller, [asset])[0].erased is not None:
        raise Erased(f"{reference} was erased")
    check_registered(asset, reference)
    return asset


def check_registered(asset: Asset, reference: str) -> None:
    """Raises Conflict unless the asset has a record."""
    if asset.state in UNACKNOWLEDGED or asset.record is None:
        raise Conflict(f"{reference} is {asset.state}: it is not registered")


def locked(connection: sa.Connection, caller: Caller, reference: str, now: float) -> Asset:
    """Lock and return the referenced asset, if the caller can govern it."""
    asset = find_to_govern(connection, caller, reference, now)
    lock_asset(connection, asset.id)
    return find_to_govern(connection, caller, asset.id, now)


def with_own_readers(connection: sa.Connection, caller: Caller, reference: str, now: float) -> Asset:
    """As `governed`. Raises Invalid for an evaluation: one side alone must not publish its scores."""
    asset = governed(connection, caller, reference, now)
    if asset.kind == Kind.EVALUATION:
        raise Invalid("an evaluation has the readers of both its model and its dataset: share or publish those")
    return asset


def _has_grant(connection: sa.Connection, asset: Asset, organisation: str) -> bool:
    """Whether an organisation has a grant of either kind, even an expired one."""
    return any(
        connection.scalar(sa.select(sa.exists().where(table.c.asset == asset.id, table.c.organisation == organisation)))
        for table in (grants, evaluation_grants)
    )


def _check_hidden(asset: Asset, reference: str, partner: str) -> None:
    """Raises Invalid unless a grant to evaluate would keep the asset from the partner."""
    if asset.kind != Kind.DATASET:
        raise Invalid(f"{reference} is {asset.kind.with_article}: only datasets can be shared for evaluations")
    is_member = partner == asset.organisation and asset.visibility == Visibility.ORGANISATION
    if is_member or asset.visibility == Visibility.PUBLIC:
        raise Invalid(f"{partner} can read {reference} by its visibility: narrow that first, with polyshare visibility")


def grants_view(
    connection: sa.Connection, caller: Caller, asset: Asset, now: float, narrowed: Sequence[Asset] = ()
) -> Grants:
    readable = readable_among(connection, caller, [model.id for model in narrowed], now) if narrowed else set()
    rows = read_grants(connection, asset.id).values()
    return Grants(
        standing(connection, caller, [asset])[0].visibility,
        [Grant(row.organisation, row.by, row.at, row.expires, row.aliases or []) for row in rows],
        follows=models_of(connection, [asset])[asset.id].id if asset.access == Access.MODEL else None,
        wider_translations=wider_translations(connection, asset, now),
        evaluate_only=grants_of(connection, asset.id),
        narrowed=[model.reference for model in narrowed if model.id in readable],
        narrowed_unlisted=len(narrowed) - len(readable),
    )
