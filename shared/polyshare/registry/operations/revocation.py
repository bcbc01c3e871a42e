"""Records revocations: in the audit log, the journal and the queue for the ledger."""

from __future__ import annotations

from collections.abc import Iterable

import sqlalchemy as sa

from polyshare.core import events
from polyshare.core.domain.assets import Caller, Kind
from polyshare.registry.catalogue import outbox
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.locks import lock_asset
from polyshare.registry.catalogue.stages import REVOKED, add_stage
from polyshare.registry.catalogue.writes import queue_write
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.audit import note
from polyshare.registry.operations.evaluations.pins import pin_before_change
from polyshare.registry.operations.journal.changes import Revoked
from polyshare.registry.operations.webhooks.queue import announce
from polyshare.verify.ledger import revocation_digest


def lock_and_revoke(connection: sa.Connection, ports: Ports, caller: Caller, ids: Iterable[str], reason: str) -> None:
    """Revoke assets with one time. They then have one digest on the ledger, so the reason of each proves all."""
    now = ports.clock.now()
    for asset_id in ids:
        asset = lock_asset(connection, asset_id)
        if asset is not None and asset.revoked is None:
            _revoke(connection, ports, caller, asset, reason, now)


def _revoke(connection: sa.Connection, ports: Ports, caller: Caller, asset: Asset, reason: str, now: float) -> None:
    at = int(now)
    if asset.kind == Kind.TRANSLATION:
        pin_before_change(connection, ports, asset)
    note(connection, caller, "revoke", asset, now, detail={"reason": reason})
    add_stage(connection, asset.id, REVOKED, now, reason)
    queue_revocation(connection, ports, asset.id, reason, at)
    journal.record(connection, ports, asset, Revoked(at=now, reason=reason, time=at))
    outbox.append(connection, events.ASSET_REVOKED, subject=asset.id, ports=ports)
    announce(connection, ports, "revoked", [asset.id])


def queue_revocation(connection: sa.Connection, ports: Ports, asset: str, reason: str, at: int) -> None:
    """Queue a revocation for the ledger, after the asset itself."""
    entry = {"id": asset.replace("-", ""), "digest": revocation_digest(reason, at).hex()}
    queue_write(connection, asset, "revoke", entry, after=[asset], now=ports.clock.now())
