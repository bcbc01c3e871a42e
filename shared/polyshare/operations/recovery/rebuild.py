"""Rebuild an empty catalogue from the journal and the ledger.

Unfinished uploads are lost and must be started again. Entries that are not on the ledger are queued again (the registry
contract ignores duplicates), and jobs without a result run again.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

import sqlalchemy as sa

from polyshare import events
from polyshare.catalogue import outbox, search
from polyshare.catalogue.assets import Asset, get_asset
from polyshare.catalogue.jobs import JobState, add_job
from polyshare.catalogue.stages import was_translated
from polyshare.catalogue.tables import assets, files, idempotency, inbox_drops, parents, stages
from polyshare.context import Ports
from polyshare.domain.assets import COMPLETED_STATE, Access, Action, Kind, State
from polyshare.domain.inheritance import DERIVED
from polyshare.domain.manifest import commitment
from polyshare.domain.metadata import Metadata
from polyshare.domain.migrated import FORMER_ADDRESS
from polyshare.errors import Conflict
from polyshare.ledger.record import COMPLETED, FAILED, result_digest
from polyshare.operations import journal
from polyshare.operations.access import note
from polyshare.operations.documents import PERMANENT
from polyshare.operations.evaluations import grants, pins, requirements
from polyshare.operations.governance import aliases, attestations, moves
from polyshare.operations.governance.following import restore_visibilities
from polyshare.operations.governance.govern import replace_grant
from polyshare.operations.governance.recall import REGISTRY, forget, queue_revocation
from polyshare.operations.jobs.results import queue_result
from polyshare.operations.registration.register import queue_registration
from polyshare.ports import AssetState


@dataclass(frozen=True, slots=True)
class Rebuilt:
    """Counts of a rebuild."""

    assets: int
    anchored: int
    requeued: int  # ledger writes
    rerun: int  # jobs


def rebuild(ports: Ports) -> Rebuilt:
    """Fill an empty catalogue. Raises Conflict if it is not empty."""
    return rebuild_from(ports, journal.replay(ports))


def rebuild_from(ports: Ports, entries: Iterable[tuple[dict[str, Any], list[dict[str, Any]]]]) -> Rebuilt:
    """As `rebuild`, from each asset's registration and changes."""
    with ports.catalogue.reading() as connection:
        if connection.scalar(sa.select(sa.func.count()).select_from(assets)):
            raise Conflict("the catalogue is not empty: rebuild into a new database")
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
    connection: sa.Connection,
    registration: Mapping[str, Any],
    changes: list[dict[str, Any]],
    state: AssetState,
    now: float,
) -> None:
    """Insert the rows of one asset, and replay its changes."""
    asset = registration["id"]
    values = _common_values(registration, state, now) | {"journalled": len(changes)}
    result_anchored = now if any(state.result) else None
    result = None
    if registration.get("erased"):
        values |= _erased_values(registration, result_anchored)
    else:
        values |= _content_values(registration)
        result = _choose_result(changes, state)
    if result is not None:
        values |= _result_values(registration, result, result_anchored)
    connection.execute(assets.insert().values(**values))
    if not registration.get("erased"):
        _index(connection, registration, result)
    for position, link in enumerate(registration["parents"]):
        connection.execute(parents.insert().values(asset=asset, position=position, **link))
    result_files = result["files"] if result else []
    _restore_files(connection, asset, [*registration["files"], *result_files])
    _restore_idempotency_keys(connection, asset, registration.get("idempotency", ()))
    if registration.get("drop"):
        connection.execute(inbox_drops.insert().values(asset=asset, problem="", **registration["drop"]))
    connection.execute(stages.insert().values(asset=asset, stage="rebuilt", at=now))
    row = get_asset(connection, asset)
    for move in registration.get("aliases", ()):
        aliases.restore(connection, row, move)
    for change in registration.get("requirements", ()):
        requirements.restore(connection, row, change)
    for change in changes:
        _replay(connection, row, change)


def _common_values(registration: Mapping[str, Any], state: AssetState, now: float) -> dict[str, Any]:
    """The columns that an asset has whether it is erased or not."""
    return {name: registration[name] for name in PERMANENT} | {
        "access": registration.get("access"),
        "record": bytes.fromhex(registration["record"]),
        "address": registration["address"],
        "anchored": now if state.code else None,
        "revocation_anchored": now if any(state.revocation) else None,
        "erased": registration.get("erased"),
        "erase_again": registration.get("erased"),
    }


def _erased_values(registration: Mapping[str, Any], result_anchored: float | None) -> dict[str, Any]:
    """The columns of an erased asset. Its document also has the outcome and the revocation."""
    values = {name: registration[name] for name in ("revoked", "revocation_reason", "outcome")}
    values |= {"state": State.REGISTERED, "fields": registration.get("fields", {})}
    if Kind(registration["kind"]).is_made_by_job:
        values["request"] = {"erased": True}
        values["result_anchored"] = result_anchored
        values["state"] = State.FAILED if registration["outcome"] == FAILED else COMPLETED_STATE[registration["kind"]]
    return values


def _content_values(registration: Mapping[str, Any]) -> dict[str, Any]:
    """The columns of an asset that is not erased, before it has a result."""
    return {
        "state": State.QUEUED if Kind(registration["kind"]).is_made_by_job else State.REGISTERED,
        "salt": bytes.fromhex(registration["salt"]),
        "content_root": bytes.fromhex(registration["content_root"]),
        "fields": _fields(registration["metadata"]),
        "metadata": registration["metadata"],
        "request": registration["request"],
    }


def _index(connection: sa.Connection, registration: Mapping[str, Any], result: Mapping[str, Any] | None) -> None:
    """Make an asset searchable by its fields, its address before a migration, and the fields of its result."""
    asset = registration["id"]
    search.index(connection, asset, _fields(registration["metadata"]))
    if former := Metadata.from_json(registration["metadata"]).values().get(FORMER_ADDRESS):
        search.index(connection, asset, {FORMER_ADDRESS: former})
    if result is not None:
        search.index(connection, asset, _fields(result["metadata"]))


def _restore_idempotency_keys(connection: sa.Connection, asset: str, keys: Iterable[Mapping[str, Any]]) -> None:
    for key in keys:
        same = (idempotency.c.subject == key["subject"]) & (idempotency.c.key == key["key"])
        connection.execute(idempotency.delete().where(same))  # `sweep` forgets keys, so an older asset can have it too
        connection.execute(
            idempotency.insert().values(**{**key, "request": bytes.fromhex(key["request"]), "asset": asset})
        )


def _fields(document: dict[str, Any]) -> dict[str, Any]:
    """The fields of a sealed document that the registry did not set itself."""
    return {name: value for name, value in Metadata.from_json(document).values().items() if name not in DERIVED}


def _restore_files(connection: sa.Connection, asset: str, documents: list[dict[str, Any]]) -> None:
    positions: dict[str, int] = {}
    for item in documents:
        position = positions.setdefault(item["part"], 0)
        positions[item["part"]] += 1
        connection.execute(files.insert().values(asset=asset, position=position, **item))


def _choose_result(changes: list[dict[str, Any]], state: AssetState) -> dict[str, Any] | None:
    """The journalled result that is on the ledger, or else the last one."""
    results = [change for change in changes if change["change"] == "result"]
    for result in results:
        if any(state.result) and state.result == _digest(result):
            return result
    return results[-1] if results else None


def _digest(result: Mapping[str, Any]) -> bytes:
    return result_digest(
        result["outcome"],
        commitment(bytes.fromhex(result["salt"]), bytes.fromhex(result["content_root"])),
        Metadata.from_json(result["metadata"]).root,
        bytes.fromhex(result["provenance"]),
    )


def _result_values(
    registration: Mapping[str, Any], result: Mapping[str, Any], anchored: float | None
) -> dict[str, Any]:
    return {
        "state": COMPLETED_STATE[registration["kind"]] if result["outcome"] == COMPLETED else State.FAILED,
        "outcome": result["outcome"],
        "reason": result["reason"],
        "result_salt": bytes.fromhex(result["salt"]),
        "result_root": bytes.fromhex(result["content_root"]),
        "result_metadata": result["metadata"],
        "run": result["run"],
        "provenance": bytes.fromhex(result["provenance"]),
        "result_anchored": anchored,
    }


def _replay(connection: sa.Connection, row: Asset, change: Mapping[str, Any]) -> None:
    asset = row.id
    mine = assets.update().where(assets.c.id == asset)
    match change["change"]:
        case "share" | "unshare" | grants.GRANTED:
            replace_grant(connection, asset, change["change"], change)
        case "visibility":
            access = change.get("access", Access.OWN) if row.kind == Kind.TRANSLATION else None
            connection.execute(mine.values(visibility=change["visibility"], access=access))
            detail = {"visibility": change["visibility"]}
            note(connection, REGISTRY, "visibility", row, change["at"], detail=detail)  # the inbox looks for it
        case "alias":
            aliases.restore(connection, row, change)
        case requirements.REQUIRED:
            requirements.restore(connection, row, change)
        case pins.PINNED | pins.UNPINNED:
            pins.restore(connection, row, change)
        case moves.RECORDED:
            moves.restore_record(connection, row, change)
        case "attest":
            attestations.restore(connection, asset, change["attestation"])
        case "revoke":
            connection.execute(mine.values(revoked=float(change["time"]), revocation_reason=change["reason"]))
        case journal.REPAIR:
            damaged = files.c.asset == asset, files.c.key == change["damaged"]
            connection.execute(files.update().where(*damaged).values(key=change["intact"]))
        case "erase":  # sweep completes the erasure
            forget(connection, row, change["time"])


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
    if row.request is None or row.erased is not None:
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
