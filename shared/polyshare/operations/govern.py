"""Governance: sharing, visibility, revocation, erasure. Each change is in the audit log and the journal."""

from __future__ import annotations

import re

import sqlalchemy as sa

from polyshare import events
from polyshare.api import Audited, AuditLog, Erase, Grant, Grants, Revoke, SetVisibility, Share, Unshare
from polyshare.catalogue import outbox, search
from polyshare.catalogue.assets import Asset, get_asset
from polyshare.catalogue.jobs import find_job
from polyshare.catalogue.locks import lock_asset
from polyshare.catalogue.tables import assets, audit, grants, jobs, stages, writes
from polyshare.context import Ports
from polyshare.domain.assets import Caller, Kind, Reference, Role, State, check_name
from polyshare.domain.migrated import is_address
from polyshare.errors import Conflict, Erased, Invalid
from polyshare.ledger.record import revocation_digest
from polyshare.operations import attestations, journal
from polyshare.operations.access import UNACKNOWLEDGED, find_to_govern, note, organisation_of
from polyshare.operations.erasure import finish_erasing

_PAGE = 100


def share(ports: Ports, caller: Caller, reference: str, body: Share) -> Grants:
    """Grant an organisation read access to an asset."""
    check_name(body.organisation, "organisation")
    now = ports.clock.now()
    if body.expires is not None and body.expires <= now:
        raise Invalid("the expiry of a grant must be in the future")
    with ports.catalogue.transaction() as connection:
        asset = governed(connection, caller, reference, now)
        key = (grants.c.asset == asset.id) & (grants.c.organisation == body.organisation)
        connection.execute(grants.delete().where(key))
        values = {"organisation": body.organisation, "by": caller.subject, "at": now, "expires": body.expires}
        connection.execute(grants.insert().values(asset=asset.id, **values))
        note(connection, caller, "share", asset, now, detail={"with": body.organisation, "expires": body.expires})
        journal.append(connection, ports, asset.id, "share", values)
        return _grants(connection, asset)


def unshare(ports: Ports, caller: Caller, reference: str, body: Unshare) -> Grants:
    """Withdraw a grant. Files that were already downloaded are not affected."""
    now = ports.clock.now()
    with ports.catalogue.transaction() as connection:
        asset = governed(connection, caller, reference, now)
        key = (grants.c.asset == asset.id) & (grants.c.organisation == body.organisation)
        if not connection.execute(grants.delete().where(key)).rowcount:
            raise Conflict(f"{reference} is not shared with {body.organisation[:64]}")
        note(connection, caller, "unshare", asset, now, detail={"with": body.organisation})
        journal.append(connection, ports, asset.id, "unshare", {"organisation": body.organisation})
        return _grants(connection, asset)


def set_visibility(ports: Ports, caller: Caller, reference: str, body: SetVisibility) -> Grants:
    now = ports.clock.now()
    with ports.catalogue.transaction() as connection:
        asset = governed(connection, caller, reference, now)
        connection.execute(assets.update().where(assets.c.id == asset.id).values(visibility=body.visibility))
        note(connection, caller, "visibility", asset, now, detail={"visibility": body.visibility})
        journal.append(connection, ports, asset.id, "visibility", {"visibility": body.visibility})
        asset = get_asset(connection, asset.id)
        return _grants(connection, asset)


def list_grants(ports: Ports, caller: Caller, reference: str) -> Grants:
    with ports.catalogue.reading() as connection:
        return _grants(connection, find_to_govern(connection, caller, reference, ports.clock.now()))


def revoke(ports: Ports, caller: Caller, reference: str, body: Revoke) -> str:
    """Mark an asset on the ledger, permanently, as not to be used. Returns its id.

    Idempotent for the same reason; raises Conflict if the asset was revoked for another one.
    """
    now = ports.clock.now()
    with ports.catalogue.transaction() as connection:
        asset = governed(connection, caller, reference, now)
        named = Reference.parse(asset.id if is_address(reference) else reference)
        if named.name and not (named.version or named.alias):  # a retry would revoke the previous version
            raise Invalid(f"{reference} means its newest usable version: name the version, {reference}@{asset.version}")
        if asset.revoked is not None:
            if asset.revocation_reason == body.reason:
                return asset.id
            raise Conflict(f"{reference} was already revoked: {asset.revocation_reason}")
        at = int(now)
        connection.execute(
            assets.update().where(assets.c.id == asset.id).values(revoked=float(at), revocation_reason=body.reason)
        )
        note(connection, caller, "revoke", asset, now, detail={"reason": body.reason})
        connection.execute(stages.insert().values(asset=asset.id, stage="revoked", at=now, detail=body.reason))
        queue_revocation(connection, ports, asset.id, body.reason, at)
        journal.append(connection, ports, asset.id, "revoke", {"reason": body.reason, "time": at})
        outbox.append(connection, events.ASSET_REVOKED, subject=asset.id, ports=ports)
        return asset.id


def queue_revocation(connection: sa.Connection, ports: Ports, asset: str, reason: str, at: int) -> None:
    """Queue a revocation for the ledger, after the asset itself."""
    connection.execute(
        writes.insert().values(
            asset=asset,
            action="revoke",
            entry={"id": asset.replace("-", ""), "digest": revocation_digest(reason, at).hex()},
            after=[asset],
            state="pending",
            created=ports.clock.now(),
        )
    )


def erase(ports: Ports, caller: Caller, reference: str, body: Erase) -> str:
    """Permanently delete an asset's metadata, salts and files.

    Its record remains on the ledger, but reveals nothing without the salts. Blobs used by other assets are kept. Raises
    Conflict while its job runs.
    """
    now = ports.clock.now()
    with ports.catalogue.transaction() as connection:
        asset = _locked(connection, caller, reference, now)
        if body.confirm != asset.id:
            raise Invalid(f"erasing can't be undone: set confirm to the asset's UUID, {asset.id}")
        if asset.erased is None:
            job = find_job(connection, sa.select(jobs).where(jobs.c.asset == asset.id))
            if asset.state in UNACKNOWLEDGED or (job is not None and not job.is_over):
                raise Conflict(f"{reference} is {asset.state}: erase it when it is finished")
            connection.execute(
                assets.update()
                .where(assets.c.id == asset.id)
                .values(
                    erased=now,
                    erase_again=now,
                    fields={},
                    metadata=None,
                    salt=None,
                    content_root=None,
                    result_salt=None,
                )
                .values(result_root=None, result_metadata=None, run=None, reason=None, request=_erased_request(asset))
            )
            connection.execute(jobs.update().where(jobs.c.asset == asset.id).values(log_tail=""))
            connection.execute(grants.delete().where(grants.c.asset == asset.id))
            attestations.forget(connection, asset.id)
            search.forget(connection, asset.id)
            details = stages.update().where(stages.c.asset == asset.id, stages.c.stage != "revoked")
            connection.execute(details.values(detail=None))  # such as the reason of a failure
            connection.execute(stages.insert().values(asset=asset.id, stage="erased", at=now))
            note(connection, caller, "erase", asset, now)
            if asset.record is not None:  # a failed upload is not in the journal
                journal.append(connection, ports, asset.id, "erase", {"time": now})
    finish_erasing(ports, asset.id)
    return asset.id


def audit_log(
    ports: Ports, caller: Caller, *, organisation: str | None, asset: str | None, cursor: str | None
) -> AuditLog:
    """The audit log of an organisation, for its admins, or of an asset, for its owner; newest first."""
    query = sa.select(audit)
    with ports.catalogue.reading() as connection:
        if asset:
            query = query.where(audit.c.asset == find_to_govern(connection, caller, asset, ports.clock.now()).id)
        else:
            query = query.where(audit.c.organisation == organisation_of(caller, organisation, role=Role.ADMIN))
        if cursor:
            if not re.fullmatch(r"[0-9]{1,18}", cursor):
                raise Invalid("invalid cursor: use the cursor of the previous page")
            query = query.where(audit.c.row < int(cursor))
        rows = connection.execute(query.order_by(audit.c.row.desc()).limit(_PAGE + 1)).all()
    entries = [Audited(r.at, r.organisation, r.subject, r.action, r.asset, r.detail) for r in rows[:_PAGE]]
    return AuditLog(entries, str(rows[_PAGE - 1].row) if len(rows) > _PAGE else None)


def governed(connection: sa.Connection, caller: Caller, reference: str, now: float) -> Asset:
    """Lock and return a registered asset that the caller can govern. Raises Erased, and Conflict if not registered."""
    asset = _locked(connection, caller, reference, now)
    if asset.erased is not None:
        raise Erased(f"{reference} was erased")
    if asset.state in UNACKNOWLEDGED or (asset.record is None and asset.state == State.FAILED):
        raise Conflict(f"{reference} is {asset.state}: it is not registered")
    return asset


def _locked(connection: sa.Connection, caller: Caller, reference: str, now: float) -> Asset:
    """Lock and return the referenced asset, if the caller can govern it."""
    asset = find_to_govern(connection, caller, reference, now)
    lock_asset(connection, asset.id)
    return find_to_govern(connection, caller, asset.id, now)


def _grants(connection: sa.Connection, asset: Asset) -> Grants:
    rows = connection.execute(sa.select(grants).where(grants.c.asset == asset.id).order_by(grants.c.organisation))
    return Grants(asset.visibility, [Grant(row.organisation, row.by, row.at, row.expires) for row in rows])


def _erased_request(asset: Asset) -> dict[str, object] | None:
    """The request of an erased asset: it only shows that there was one."""
    return {"erased": True} if asset.kind in (Kind.MODEL, Kind.TRANSLATION) else None
