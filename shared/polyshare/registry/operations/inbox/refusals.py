"""Reports an upload to the inbox that was refused: in its status file, in the log and in the metrics.

Nobody watches a nightly job, so the upload also becomes a failed dataset, which webhooks report.
"""

from __future__ import annotations

import logging
from contextlib import suppress

import sqlalchemy as sa

from polyshare.core.domain.assets import Kind, Visibility, check_name
from polyshare.errors import Invalid, Mismatch, PolyshareError, TooLarge
from polyshare.registry.catalogue.asset_transitions import NewAsset, add_asset, clear_refused, fail_asset
from polyshare.registry.catalogue.locks import lock
from polyshare.registry.catalogue.stages import add_stage_once
from polyshare.registry.catalogue.tables import inbox_drops
from polyshare.registry.context import Ports
from polyshare.registry.operations.inbox.admission import Arrival
from polyshare.registry.operations.inbox.earlier import inbox_caller
from polyshare.registry.operations.inbox.known import known_drop
from polyshare.registry.operations.inbox.status import REFUSED, show
from polyshare.registry.operations.registration.reserve import fail
from polyshare.registry.operations.tallies import Tally, increase
from polyshare.registry.operations.webhooks.queue import announce

_log = logging.getLogger("polyshare")


def refuse(ports: Ports, arrival: Arrival, error: PolyshareError) -> None:
    """Write the status file of a refused upload, and then record the refusal.

    If the status can't be written, nothing is recorded, and the next scan of the inbox repeats everything.
    """
    marker, objects = arrival.marker, arrival.objects
    show_refusal(ports, arrival, error)
    with ports.catalogue.transaction() as connection:
        lock(connection, f"drop {objects.source}")
        if known_drop(connection, marker, objects):
            return
        asset = ""
        if arrival.reserved is not None and isinstance(error, Mismatch):
            fail(connection, ports, arrival.reserved.id, error.message)
        elif not objects.is_reserved and _is_name(arrival.organisation):
            asset = _add_failed_dataset(connection, ports, arrival, error.message)
        connection.execute(inbox_drops.insert().values(asset=asset, problem=error.message, **objects.identity(marker)))


def show_refusal(ports: Ports, arrival: Arrival, error: PolyshareError) -> None:
    """Write the status. Unless it was there already, also log the refusal and count it."""
    if show(ports, arrival.objects, {"state": "refused", "reason": error.message}, arrival.marker):
        log_refusal(ports, arrival.objects.source, error)


def log_refusal(ports: Ports, source: str, error: PolyshareError) -> None:
    """Log a refusal and count it. Don't call this inside a transaction."""
    _log.warning("inbox: %s was refused: %s", source, error.message)
    increase(ports, Tally.INBOX_TOO_LARGE if isinstance(error, TooLarge) else Tally.INBOX_INVALID)


def mark_refused(connection: sa.Connection, asset: str, now: float) -> None:
    """Mark a dataset as refused after its ingest. It loses its metadata, which may be those of an erased version."""
    clear_refused(connection, asset)
    add_stage_once(connection, asset, REFUSED, now)


def _add_failed_dataset(connection: sa.Connection, ports: Ports, arrival: Arrival, reason: str) -> str:
    asset = ports.new_id()
    dataset = NewAsset(
        id=asset,
        kind=Kind.DATASET,
        organisation=arrival.organisation,
        owner=inbox_caller(arrival.organisation).subject,
        name=arrival.name if _is_name(arrival.name) else None,
        visibility=Visibility.ORGANISATION,
        created=arrival.now,
        fields={},
    )
    add_asset(connection, dataset)
    fail_asset(connection, asset, reason, arrival.now)
    announce(connection, ports, "failed", [asset])
    return asset


def _is_name(text: str) -> bool:
    with suppress(Invalid):
        check_name(text)
        return True
    return False
