"""Job results. A job is completed once: the same completion again has no effect, a different one is refused."""

from __future__ import annotations

import hmac
from collections.abc import Mapping
from dataclasses import dataclass, replace
from hashlib import sha256
from typing import Any

import msgspec
import rfc8785
import sqlalchemy as sa

from polyshare.core import events
from polyshare.core.api import CompleteJob, File, KeepCheckpoints
from polyshare.core.api.complete_job import WORK_UPLOAD_PREFIX
from polyshare.core.domain.assets import COMPLETED_STATE, Action, State
from polyshare.core.domain.job_request import inputs_of
from polyshare.core.domain.manifest import Manifest
from polyshare.core.domain.metadata import Metadata
from polyshare.core.domain.saved import SAVED, SAVED_CHECKPOINTS, SAVED_MODEL, with_fetch_advice
from polyshare.core.earlier.format_1 import FORMER_ADDRESS
from polyshare.errors import Conflict, Forbidden, Invalid
from polyshare.registry.catalogue import outbox
from polyshare.registry.catalogue.asset_transitions import move_asset
from polyshare.registry.catalogue.assets import Asset, JobResult, get_asset
from polyshare.registry.catalogue.files import WORK
from polyshare.registry.catalogue.jobs import STARTED, JobRow, JobState, find_job, get_job, move_job
from polyshare.registry.catalogue.locks import lock_job
from polyshare.registry.catalogue.stages import add_stage
from polyshare.registry.catalogue.tables import files, jobs
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.documents import files_document
from polyshare.registry.operations.evaluations.admission import replace_after_evaluation
from polyshare.registry.operations.evaluations.pins import pin_before_change
from polyshare.registry.operations.jobs import checkpoints
from polyshare.registry.operations.jobs.completion import was_accepted
from polyshare.registry.operations.jobs.ingest_results import accept_failed_ingest, accept_ingest, finish_ingest
from polyshare.registry.operations.jobs.refutation import revoke_refuted, why_refuted
from polyshare.registry.operations.jobs.requests import authenticate, authorised, upload_of, uploads_of
from polyshare.registry.operations.jobs.stopping import stop_reason
from polyshare.registry.operations.journal.changes import JobEnded
from polyshare.registry.operations.registration.declare import manifest_of
from polyshare.registry.operations.registration.ledger_results import queue_result
from polyshare.registry.operations.uploads.blobs import Stored
from polyshare.registry.operations.uploads.lifecycle import collect, drop
from polyshare.registry.operations.webhooks.queue import announce
from polyshare.registry.operations.withholding import withhold
from polyshare.runner.jobs import dependencies_on
from polyshare.verify.ledger import COMPLETED, FAILED


@dataclass(frozen=True, slots=True)
class _Ending:
    """The stored files of a job that has ended. It has failed if there is a reason."""

    results: list[Stored]
    reports: list[Stored]
    work: list[Stored]
    reason: str | None = None

    def stopped(self, reason: str) -> _Ending:
        """The ending of a cancelled training.

        If it finished before it noticed, its model is kept in the report only.
        """
        saved = [replace(item, entry=replace(item.entry, path=SAVED_MODEL + item.entry.path)) for item in self.results]
        reports = sorted([*self.reports, *saved], key=lambda item: item.entry.path.encode())
        return _Ending([], reports, self.work, reason)


def complete(ports: Ports, job: str, token: str, body: CompleteJob) -> None:
    """Accept a job's result. Raises Conflict for missing outputs, Forbidden if a different result was accepted."""
    digest = _digest_of(body)
    with ports.catalogue.reading() as connection:
        row = authenticate(connection, ports, job, token)
        if row.completion is not None:
            if not hmac.compare_digest(row.completion, digest):
                raise Forbidden(f"job {job} was completed with a different result")
            if row.is_over:
                return
        elif row.attempt != body.attempt or row.state not in STARTED:
            raise Conflict(f"attempt {body.attempt} of job {job} is not running")
        asset = get_asset(connection, row.asset)
    if row.completion is None:
        if body.outcome == "failed":
            _accept_failure(ports, row, asset, body, digest)
        elif row.action is Action.INGEST and body.outcome == "ingested":
            accept_ingest(ports, row, asset, body, digest)
        elif body.outcome == COMPLETED_STATE.get(asset.kind):  # jobs report the name of the state
            _accept_result(ports, row, asset, body, digest)
        else:
            raise Invalid(f"a job to {row.action} can't have the outcome {body.outcome[:50]!r}")
    finish(ports, job)


def keep_checkpoints(ports: Ports, job: str, token: str, body: KeepCheckpoints) -> None:
    """Accept the checkpoints of a lost run, and end its attempt. Raises Conflict for missing files, Invalid."""
    with ports.catalogue.reading() as connection:
        row = authorised(connection, ports, job, token, body.attempt)
        asset = get_asset(connection, row.asset)
    if row.action is not Action.TRAIN or not all(file.path.startswith(SAVED) for file in body.files):
        raise Invalid(f"only trainings have checkpoints, and their paths are like {SAVED_CHECKPOINTS}NAME")
    saved = checkpoints.SavedWork(_collected(ports, row, asset, body.files), _collected_work(ports, row, asset, body))
    checkpoints.write(ports, asset.organisation, upload_of(row), saved)
    # Argo can't see how an evicted step has ended. Its repetition would wait for a volume that nobody needs any more.
    with ports.catalogue.transaction() as connection:
        is_attempt = jobs.c.id == job, jobs.c.attempt == body.attempt
        connection.execute(jobs.update().where(*is_attempt).values(deadline=ports.clock.now()))


def fail(ports: Ports, job: str, reason: str) -> None:
    """End a job that the platform could not complete; its result contains the reason."""
    with ports.catalogue.reading() as connection:
        row = get_job(connection, job)
        asset = get_asset(connection, row.asset)
    if row.completion is None and not row.is_over:
        body = CompleteJob(attempt=row.attempt, outcome="failed", reason=reason)
        _accept_failure(ports, row, asset, body, _digest_of(body))
    finish(ports, job)


def finish(ports: Ports, job: str) -> None:
    """Journal an accepted result and queue it for the ledger. `sweep` repeats this after a crash."""
    with ports.catalogue.reading() as connection:
        row = find_job(connection, job)  # the job of a repeated upload to the inbox is deleted when it ends
        if row is None or row.completion is None or row.is_over:
            return
        asset = get_asset(connection, row.asset)
    for upload in uploads_of(row):  # files of lost and failed attempts
        drop(ports, asset.organisation, upload)
    if row.action is Action.INGEST:
        finish_ingest(ports, row, asset)
        return
    with ports.catalogue.transaction() as connection:
        lock_job(connection, job)
        if get_job(connection, job).is_over:
            return
        journal.append(connection, ports, asset.id, _accepted_result(connection, asset, ports.clock.now()))
        end = State.FAILED if asset.outcome == FAILED else COMPLETED_STATE[asset.kind]
        if end == State.TRANSLATED:
            pin_before_change(connection, ports, asset)
        move_asset(connection, asset.id, end)
        if end == State.FAILED and row.action is Action.TRANSLATE:
            revoke_refuted(connection, ports, asset)
        if end == State.EVALUATED:
            replace_after_evaluation(connection, ports, asset)
        move_job(connection, job, JobState.FAILED if end == State.FAILED else JobState.DONE)
        add_stage(connection, asset.id, end, ports.clock.now(), asset.reason)
        queue_result(connection, ports, asset)
        outbox.append(connection, events.RESULT_RECORDED, subject=asset.id, ports=ports)
        if end == State.FAILED:
            announce(connection, ports, "failed", [asset.id])


def _digest_of(body: CompleteJob) -> bytes:
    return sha256(msgspec.json.encode(body)).digest()


def _result_of(asset: Asset) -> JobResult:
    assert asset.result is not None
    return asset.result


def _accepted_result(connection: sa.Connection, asset: Asset, now: float) -> JobEnded:
    """The change that `_accept` has applied."""
    result = _result_of(asset)
    mine = sa.select(files).where(files.c.asset == asset.id).order_by(files.c.part, files.c.position)
    rows = files_document(connection.execute(mine).mappings())
    return JobEnded(
        at=now,
        outcome=result.outcome,
        reason=asset.reason,
        is_cancelled=bool(asset.is_cancelled),
        salt=result.salt.hex(),
        content_root=result.root.hex(),
        metadata=result.metadata,
        run=result.run,
        provenance=result.provenance.hex(),
        files=[row for row in rows if row["part"] in ("result", "report")],
        work=[row for row in rows if row["part"] == WORK],
    )


def _accept_result(ports: Ports, row: JobRow, asset: Asset, body: CompleteJob, digest: bytes) -> None:
    if not body.files:
        raise Invalid("a completed job has at least one output file")
    _check_inputs(asset, body.run)
    if row.action is Action.TRANSLATE:
        onnx = next((file.digest for file in body.files if file.path == "model.onnx"), "")
        with ports.catalogue.reading() as connection:
            reason = why_refuted(connection, asset, onnx, body.metadata, ports.clock.now())
        if reason:
            _accept_failure(ports, row, asset, msgspec.structs.replace(body, reason=reason, metadata={}), digest)
            return
    results, reports = (_collected(ports, row, asset, listed) for listed in (body.files, body.report))
    _accept(ports, row, asset, body, digest, _Ending(results, reports, _collected_work(ports, row, asset, body)))


def _accept_failure(ports: Ports, row: JobRow, asset: Asset, body: CompleteJob, digest: bytes) -> None:
    reason = body.reason.strip() or "the job gave no reason"
    if row.action is Action.INGEST:
        accept_failed_ingest(ports, row, asset, body, digest, reason)
        return
    reports, work = _collected(ports, row, asset, body.report), _collected_work(ports, row, asset, body)
    if not reports and not work and row.action is Action.TRAIN:  # its program did not run again after a lost attempt
        reports, work = checkpoints.newest(ports, asset.organisation, uploads_of(row))
    _accept(ports, row, asset, body, digest, _Ending([], reports, work, reason))


def _accept(ports: Ports, row: JobRow, asset: Asset, body: CompleteJob, digest: bytes, ending: _Ending) -> None:
    """Store a result with its salts. It does not change afterwards."""
    if FORMER_ADDRESS in body.metadata:
        raise Invalid(f"the metadata field {FORMER_ADDRESS} is set by the registry: leave it out")
    try:
        provenance = sha256(rfc8785.dumps(body.run)).digest()
    except rfc8785.CanonicalizationError as error:
        raise Invalid(f"the run record has no canonical JSON form: {error}") from error
    with ports.catalogue.transaction() as connection:
        if was_accepted(connection, row, body, digest):
            return
        metadata = body.metadata
        if stopped := stop_reason(connection, asset.id):  # read under the job's lock, which `cancel` takes too
            ending, metadata = ending.stopped(stopped), {}
        manifest = Manifest.of(item.entry for item in ending.results)
        fields = {**metadata, "outcome": body.outcome, "files": len(manifest.entries), "bytes": manifest.size}
        reason = ending.reason
        if reason:
            report = [item.entry.path for item in ending.reports]
            has_work = row.action is Action.TRAIN and bool(ending.work)
            reason = with_fetch_advice(reason, asset.id, report, has_work=has_work)
            fields |= {"outcome": "failed", "reason": reason}
        move_job(connection, row.id, JobState.PUBLISHING, completion=digest)
        move_asset(connection, asset.id, State.PUBLISHING)
        change = JobEnded(
            at=ports.clock.now(),
            outcome=FAILED if reason else COMPLETED,
            reason=reason,
            is_cancelled=bool(stopped),
            salt=ports.random.bytes(32).hex(),
            content_root=manifest.content_root.hex(),
            metadata=Metadata.seal(fields, ports.random.bytes).to_json(),
            run=body.run,
            provenance=provenance.hex(),
            files=[item.row("result") for item in ending.results] + [item.row("report") for item in ending.reports],
            work=[item.row(WORK) for item in ending.work],
        )
        change.apply(connection, asset)  # this locks the asset, so `share` comes before or after both steps
        withhold(connection, ports, get_asset(connection, asset.id))


def _collected(ports: Ports, row: JobRow, asset: Asset, listed: list[File]) -> list[Stored]:
    return collect(ports, asset.organisation, upload_of(row), manifest_of(listed), {}) if listed else []


def _collected_work(ports: Ports, row: JobRow, asset: Asset, body: CompleteJob | KeepCheckpoints) -> list[Stored]:
    if not body.work:
        return []
    if row.action not in (Action.TRAIN, Action.TRANSLATE):
        raise Invalid("only trainings and translations have work files")
    manifest = manifest_of(body.work)
    stored = collect(ports, asset.organisation, upload_of(row), manifest, {}, path_prefix=WORK_UPLOAD_PREFIX)
    positions = {file.path: position for position, file in enumerate(body.work)}
    return sorted(stored, key=lambda item: positions[item.entry.path])


def _check_inputs(asset: Asset, run: Mapping[str, Any]) -> None:
    """Raises Invalid unless the run record lists every input with its digest."""
    try:
        dependencies = run["predicate"]["buildDefinition"]["resolvedDependencies"]
        used = {item["name"]: item["digest"] for item in dependencies}
    except (KeyError, TypeError) as error:
        raise Invalid("the run record does not list its inputs in resolvedDependencies") from error
    for wanted in dependencies_on(inputs_of(asset.job_request)):
        if used.get(wanted["name"]) != wanted["digest"]:
            raise Invalid(f"the run record does not list input {wanted['name'][:200]!r} with its digest")
