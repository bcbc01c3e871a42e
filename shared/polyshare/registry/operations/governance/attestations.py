"""Attestations: organisations state what came of repeating a training, or of running a translation on other hardware.

All readers of an asset can make statements about it, and see all of them. The registry vouches for the organisation's
name. The digest of each statement goes to the ledger; the statements are in the journal, until the asset is erased.
"""

from __future__ import annotations

from collections.abc import Mapping

import msgspec
import sqlalchemy as sa

from polyshare.core import events
from polyshare.core.api import Attest, Attestation
from polyshare.core.domain.assets import COMPLETE, Caller, Role
from polyshare.errors import Conflict, Erased, Invalid
from polyshare.registry.catalogue import outbox
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.attestations import attestations_of
from polyshare.registry.catalogue.locks import lock_asset
from polyshare.registry.catalogue.writes import queue_write
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.access import find, organisation_of
from polyshare.registry.operations.audit import note
from polyshare.registry.operations.journal.changes import Attested
from polyshare.verify.ledger import MOST_ATTESTATIONS

_MOST_OF_ONE = 20  # per organisation and asset


def attest(ports: Ports, caller: Caller, reference: str, body: Attest) -> Attestation:
    """Record a statement. The same one again returns the first. Raises Invalid, Mismatch, Conflict, Erased."""
    from polyshare.verify.checks import signed_by  # late: the function's other routes need no verifier

    organisation = organisation_of(caller, body.organisation, role=Role.READER)
    now = ports.clock.now()
    with ports.catalogue.transaction() as connection:
        asset = attestable(connection, caller, reference, now)
        made = seal(ports, body, organisation, now)
        signed_by(asset.on_ledger[1], made)
        for one in attestations_of(connection, asset.id):
            if _essence(one) == _essence(made):
                return one
        add(connection, ports, caller, asset, made)
    return made


def attestable(connection: sa.Connection, caller: Caller, reference: str, now: float) -> Asset:
    """Lock and return an asset that the caller can attest. Raises NotFound, Invalid, Conflict, Erased."""
    asset = find(connection, caller, reference, now)
    lock_asset(connection, asset.id)
    asset = find(connection, caller, asset.id, now)
    _check(asset, reference)
    return asset


def seal(ports: Ports, body: Attest, organisation: str, at: float) -> Attestation:
    """A statement with its time and a salt."""
    return Attestation(
        organisation=organisation,
        outcome=body.outcome,
        machine=body.machine,
        detail=body.detail,
        signature=body.signature,
        at=int(at),
        salt=ports.random.bytes(32).hex(),
    )


def add(
    connection: sa.Connection,
    ports: Ports,
    caller: Caller,
    asset: Asset,
    made: Attestation,
    extra: Mapping[str, object] = {},
) -> None:
    """Store a statement about a locked asset, with `extra` fields that no document shows. Raises Conflict."""
    known, organisation = attestations_of(connection, asset.id), made.organisation
    mine = sum(one.organisation == organisation for one in known)
    if mine >= _MOST_OF_ONE or len(known) >= MOST_ATTESTATIONS:
        raise Conflict(f"{asset.id} has {len(known)} attestations, {mine} of them by {organisation}: too many")
    statement = msgspec.to_builtins(made) | msgspec.to_builtins(extra)
    _queue(connection, ports, asset.id, len(known), made)
    note(connection, caller, "attest", asset, ports.clock.now(), detail={"outcome": made.outcome, "for": organisation})
    journal.record(connection, ports, asset, Attested(at=ports.clock.now(), attestation=statement))
    outbox.append(connection, events.ASSET_ATTESTED, subject=asset.id, ports=ports)


def queue_attestations(connection: sa.Connection, ports: Ports, asset: str) -> int:
    """Queue all statements about an asset for the ledger, which ignores those that it has. Returns their number."""
    known = attestations_of(connection, asset)
    for number, one in enumerate(known):
        _queue(connection, ports, asset, number, one)
    return len(known)


def _check(asset: Asset, reference: str) -> None:
    if not asset.kind.is_made_by_job:
        raise Invalid(f"{reference} is {asset.kind.with_article}: only the results of jobs have attestations")
    if asset.erased is not None:
        raise Erased(f"{reference} was erased")
    if asset.state not in COMPLETE:
        raise Conflict(f"{reference} is {asset.state}: it can have attestations when it is finished")


def _essence(made: Attestation) -> tuple[object, ...]:
    """The fields by which a statement is recognised as a repetition of an earlier one."""
    return made.organisation, made.outcome, made.machine, made.signature


def _queue(connection: sa.Connection, ports: Ports, asset: str, number: int, made: Attestation) -> None:
    from polyshare.verify.checks import attestation_digest

    entry = {"id": asset.replace("-", ""), "digest": attestation_digest(made).hex()}
    queue_write(connection, asset, "attest", entry, after=[asset], now=ports.clock.now(), number=number)
