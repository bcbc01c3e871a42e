"""Rebuild an empty catalogue from the journal and the ledger.

Unfinished uploads are lost and must be started again. Entries that are not on the ledger are queued again (the registry
contract ignores duplicates), and jobs without a result run again.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

import sqlalchemy as sa

from polyshare.core import events
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import COMPLETED_STATE, Action, Kind, State, Visibility
from polyshare.core.domain.manifest import commitment
from polyshare.core.domain.metadata import Metadata
from polyshare.core.domain.trust_root import AssetState
from polyshare.core.earlier.format_1 import FORMER_ADDRESS
from polyshare.errors import Conflict
from polyshare.registry.catalogue import outbox, position, search
from polyshare.registry.catalogue.asset_transitions import restore_asset
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.files import insert_files
from polyshare.registry.catalogue.jobs import JobState, add_job
from polyshare.registry.catalogue.stages import add_stage, was_translated
from polyshare.registry.catalogue.tables import (
    assets,
    audit,
    deliveries,
    idempotency,
    inbox_drops,
    metadata,
    parents,
    roles,
    sign_ins,
    tokens,
    webhooks,
)
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.deliveries import origins
from polyshare.registry.operations.documents import MARKS, PERMANENT, own_fields
from polyshare.registry.operations.governance import attestations, moves, people
from polyshare.registry.operations.governance.following import restore_visibilities
from polyshare.registry.operations.journal.changes import (
    AliasMoved,
    Change,
    JobEnded,
    RequirementSet,
    RetrainingChanged,
    Revoked,
    read_change,
)
from polyshare.registry.operations.recovery.outdated import REBUILDING, newest_mark
from polyshare.registry.operations.registration import lost_versions
from polyshare.registry.operations.registration.ledger_results import queue_result
from polyshare.registry.operations.registration.register import queue_registration
from polyshare.registry.operations.revocation import queue_revocation
from polyshare.verify.ledger import FAILED, result_digest

_LOST_REASON = "the ledger has this revocation, but a restore has lost its reason"
_log = logging.getLogger("polyshare")


@dataclass(frozen=True, slots=True)
class Rebuilt:
    """Counts of a rebuild."""

    assets: int
    anchored: int
    requeued: int  # ledger writes
    rerun: int  # jobs


def rebuild(ports: Ports) -> Rebuilt:
    """Fill an empty catalogue. The functions refuse it until this has ended. Raises Conflict if it is not empty."""
    with ports.catalogue.transaction() as connection:
        if connection.scalar(sa.select(sa.func.count()).select_from(assets)):
            raise Conflict("the catalogue is not empty: rebuild into a new database")
        position.set_position(connection, REBUILDING)
        position.set_compared(connection, None)
    rebuilt = rebuild_from(ports, journal.replay(ports))
    people.restore_decisions(ports)
    lost_versions.restore(ports)
    origins.restore(ports)
    marked = newest_mark(ports.store())
    with ports.catalogue.transaction() as connection:
        position.set_position(connection, marked)
        position.set_compared(connection, position.incarnation_of(connection))
    return rebuilt


def empty_catalogue(ports: Ports, *, keep_credentials: bool) -> None:
    """Prepare a catalogue for `rebuild`. The journal lacks its audit log and its credentials.

    Don't keep the credentials of an outdated database: they may have been revoked since.
    """
    kept = [audit, roles, tokens, sign_ins, webhooks, deliveries] if keep_credentials else [audit, roles]
    with ports.catalogue.transaction() as connection:
        for table in metadata.sorted_tables:
            if table not in kept:
                connection.execute(table.delete())
        position.set_position(connection, REBUILDING)


def rebuild_from(ports: Ports, entries: Iterable[journal.Entry]) -> Rebuilt:
    """Fill an empty catalogue from each asset's registration and changes."""
    count = anchored = requeued = rerun = 0
    for registration, changes in entries:
        if registration.get("erased") and changes:  # the database was lost during the erasure
            journal.bury(ports, registration["id"], registration)
            changes = []
        state = ports.ledger().asset(bytes.fromhex(registration["address"][2:]))
        with ports.catalogue.transaction() as connection:
            _restore(connection, registration, changes, state, ports.clock.now())
            row = get_asset(connection, registration["id"])
            again = _requeue(connection, ports, row)
            rerun += _rerun(connection, ports, row, registration)
            outbox.append(connection, events.ASSET_REGISTERED, subject=row.id, ports=ports)
        count += 1
        anchored += row.anchored is not None
        requeued += again
    with ports.catalogue.transaction() as connection:
        restore_visibilities(connection)
    requeued += moves.restore_chains(ports)
    _translate_again(ports)
    return Rebuilt(count, anchored, requeued, rerun)


def _translate_again(ports: Ports) -> None:
    """Queue the translation of trained models whose events were lost with the database."""
    with ports.catalogue.transaction() as connection:
        trained = connection.execute(
            sa.select(assets).where(assets.c.kind == Kind.MODEL, assets.c.result_anchored.is_not(None))
        ).all()
        for row in trained:
            if row.erased is None and not was_translated(connection, row.id):
                outbox.append(connection, events.RESULT_ANCHORED, subject=row.id, ports=ports)


def _restore(
    connection: sa.Connection, registration: Mapping[str, Any], changes: list[Change], state: AssetState, now: float
) -> None:
    """Insert the rows of one asset, and apply its changes."""
    asset = registration["id"]
    values = _common_values(registration, state, now) | {"journalled": len(changes)}
    result_anchored = now if any(state.result) else None
    result = _choose_result(changes, state)
    if registration.get("erased"):
        values |= _erased_values(registration, result_anchored)
    else:
        values |= _content_values(registration)
    if result is not None:
        values |= {"state": _end_state(registration, result.outcome), "result_anchored": result_anchored}
    if _is_version_taken(connection, registration):
        _log.warning("%s repeats %s, so it is private now, and has no version", asset, _reference(registration))
        values |= {"version": None, "visibility": Visibility.PRIVATE}
    restore_asset(connection, values)
    if not registration.get("erased"):
        _index(connection, registration)
    for number, link in enumerate(registration["parents"]):
        connection.execute(parents.insert().values(asset=asset, position=number, **link))
    insert_files(connection, asset, registration["files"])
    _restore_idempotency_keys(connection, asset, registration.get("idempotency", ()))
    if registration.get("drop"):
        _restore_drop(connection, asset, registration["drop"])
    if result is not None and values["state"] == State.TRANSLATED:  # a rollback needs this time
        add_stage(connection, asset, State.TRANSLATED, result.at)
    add_stage(connection, asset, "rebuilt", now)
    row = get_asset(connection, asset)
    if result is not None:
        result.apply(connection, row)
    for change in (*_changes_before_erasure(registration), *changes):
        if not isinstance(change, JobEnded):
            change.apply(connection, row)
    if any(state.revocation) and get_asset(connection, asset).revoked is None:  # the journal is from an older backup
        Revoked(at=now, reason=_LOST_REASON, time=int(now)).apply(connection, row)


def _changes_before_erasure(registration: Mapping[str, Any]) -> list[Change]:
    """The changes that the document of an erased asset keeps."""
    moves = [read_change({"change": AliasMoved.tag(), **move}) for move in registration.get("aliases", [])]
    requirements = decoding.convert(registration.get("requirements", []), list[RequirementSet])
    retraining = decoding.convert(registration.get("retraining", []), list[RetrainingChanged])
    return [*moves, *requirements, *retraining]


def _common_values(registration: Mapping[str, Any], state: AssetState, now: float) -> dict[str, Any]:
    """The columns that an asset has whether it is erased or not."""
    return {name: registration[name] for name in PERMANENT} | {
        "access": registration.get("access"),
        **{name: registration.get(name) for name in MARKS},
        "record": bytes.fromhex(registration["record"]),
        "address": registration["address"],
        "anchored": now if state.code else None,
        "revocation_anchored": now if any(state.revocation) else None,
        "erased": registration.get("erased"),
        "erase_again": registration.get("erased"),
        "erases_reports": registration.get("erases_reports"),
        "revealed": registration.get("revealed"),
        "source_copies": registration.get("source_copies"),
    }


def _erased_values(registration: Mapping[str, Any], result_anchored: float | None) -> dict[str, Any]:
    """The columns of an erased asset. Its document also has the outcome and the revocation."""
    values = {name: registration[name] for name in ("revoked", "revocation_reason", "outcome")}
    values |= {"state": State.REGISTERED, "fields": registration.get("fields", {})}
    if Kind(registration["kind"]).is_made_by_job:
        values["request"] = {"erased": True}
        values["result_anchored"] = result_anchored
        values["state"] = _end_state(registration, registration["outcome"])
    return values


def _end_state(registration: Mapping[str, Any], outcome: int) -> State:
    return State.FAILED if outcome == FAILED else COMPLETED_STATE[registration["kind"]]


def _content_values(registration: Mapping[str, Any]) -> dict[str, Any]:
    """The columns of an asset that is not erased, before it has a result."""
    return {
        "state": State.QUEUED if Kind(registration["kind"]).is_made_by_job else State.REGISTERED,
        "salt": bytes.fromhex(registration["salt"]),
        "content_root": bytes.fromhex(registration["content_root"]),
        "fields": own_fields(registration["metadata"]),
        "metadata": registration["metadata"],
        "request": registration["request"],
        "origin_proofs": registration.get("origin_proofs"),
    }


def _index(connection: sa.Connection, registration: Mapping[str, Any]) -> None:
    """Make an asset searchable by its fields, and by its address before a migration."""
    asset = registration["id"]
    search.index(connection, asset, own_fields(registration["metadata"]))
    if former := Metadata.from_json(registration["metadata"]).values().get(FORMER_ADDRESS):
        search.index(connection, asset, {FORMER_ADDRESS: former})


def _restore_idempotency_keys(connection: sa.Connection, asset: str, keys: Iterable[Mapping[str, Any]]) -> None:
    for key in keys:
        same = (idempotency.c.subject == key["subject"]) & (idempotency.c.key == key["key"])
        connection.execute(idempotency.delete().where(same))  # `sweep` forgets keys, so an older asset can have it too
        connection.execute(
            idempotency.insert().values(**{**key, "request": bytes.fromhex(key["request"]), "asset": asset})
        )


def _restore_drop(connection: sa.Connection, asset: str, drop: Mapping[str, str]) -> None:
    same = inbox_drops.c.prefix == drop["prefix"], inbox_drops.c.etag == drop["etag"]
    if not connection.scalar(sa.select(sa.exists().where(*same))):  # see `_is_version_taken`
        connection.execute(inbox_drops.insert().values(asset=asset, problem="", **drop))


def _is_version_taken(connection: sa.Connection, registration: Mapping[str, Any]) -> bool:
    """Whether another asset has this name and version already.

    A journal has such pairs if a registry once ran on an outdated database, which reused versions and inbox uploads.
    """
    if registration["version"] is None:
        return False
    same = [assets.c[name] == registration[name] for name in ("organisation", "name", "version")]
    return bool(connection.scalar(sa.select(sa.exists().where(*same))))


def _reference(registration: Mapping[str, Any]) -> str:
    return "{organisation}/{name}@{version}".format_map(registration)


def _choose_result(changes: list[Change], state: AssetState) -> JobEnded | None:
    """The journalled result that is on the ledger, or else the last one."""
    results = [change for change in changes if isinstance(change, JobEnded)]
    for result in results:
        if any(state.result) and state.result == _digest(result):
            return result
    return results[-1] if results else None


def _digest(result: JobEnded) -> bytes:
    return result_digest(
        result.outcome,
        commitment(bytes.fromhex(result.salt), bytes.fromhex(result.content_root)),
        Metadata.from_json(result.metadata).root,
        bytes.fromhex(result.provenance),
    )


def _requeue(connection: sa.Connection, ports: Ports, row: Asset) -> int:
    queued = 0
    if row.anchored is None:
        queue_registration(connection, ports, row)
        queued += 1
    if row.outcome is not None and row.result_anchored is None and row.erased is None:
        queue_result(connection, ports, row)
        queued += 1
    if row.revoked is not None and row.revocation_anchored is None:
        queue_revocation(connection, ports, row.id, row.revocation_reason or "", int(row.revoked))
        queued += 1
    return queued + attestations.queue_attestations(connection, ports, row.id)


def _rerun(connection: sa.Connection, ports: Ports, row: Asset, registration: Mapping[str, Any]) -> int:
    if row.request is None or row.erased is not None or row.origin_contracts:
        return 0
    unfinished = row.outcome is None
    ended = JobState.FAILED if row.outcome == FAILED else JobState.DONE
    state = JobState.WAITING if unfinished else ended
    job, now = registration["job"], ports.clock.now()
    action, organisations = Action(job["action"]), job["organisations"]
    values = {"organisations": organisations, "completion": row.provenance}
    add_job(connection, ports.new_id(), row.id, action, now, state=state, **values)
    if unfinished:
        outbox.append(connection, events.JOB_READY, subject=row.id, ports=ports)
    return int(unfinished)
