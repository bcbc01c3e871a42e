"""The steps of a training."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from msgspec.structs import asdict

from polyshare.api import CompleteJob, JobDocument
from polyshare.domain.manifest import Entry
from polyshare.domain.saved import INTERRUPTED, LOST_ATTEMPT, RESUMED, SAVED_CHECKPOINTS
from polyshare.errors import Invalid, printable
from polyshare.jobs import contract, files, packages, results, saved
from polyshare.jobs.steps.attempt import Attempt
from polyshare.sandbox.run import Finished, Run


@dataclass(frozen=True, slots=True)
class PreparedTraining:
    """The run of a training, and the data that `resume` needs in another process."""

    run: Run
    document: JobDocument
    begun: Mapping[str, Any]  # of the run record


def perform(attempt: Attempt) -> CompleteJob:
    """Prepare, run and publish a training on this machine."""
    run = prepare(attempt).run
    sandbox = attempt.sandbox(attempt.record.environment)
    attempt.refuse_imported_code(lambda: _has_code(attempt))
    if 0 < len(run.cores) < run.limits.cpus:
        gap = f"--cpus is {run.limits.cpus}, but the threads share the {len(run.cores)} available on this machine"
        attempt.record.gaps = (*attempt.record.gaps, gap)
        attempt.reporter.say(f"{gap}\n")
    attempt.reporter.stage("running")
    finished = attempt.execute(sandbox, run, attempt.reporter.stopping.is_set)
    return _publish(attempt, finished)


def prepare(attempt: Attempt) -> PreparedTraining:
    """Prepare the environment and the inputs of a training."""
    document, layout, record = attempt.document, attempt.layout, attempt.record
    prepared = attempt.prepare()
    layout.make()
    invocation = contract.Invocation.of(asdict(document))
    channels = attempt.fetch_inputs()
    cores = attempt.place.cores_for(attempt.limits.cpus)
    run = contract.training(
        prepared, layout, invocation, channels, attempt.limits, attempt.log, cores=cores, devices=attempt.place.gpus
    )
    record.resumed_from = _restore_checkpoints(attempt)
    record.wheels = packages.installed(prepared, layout)
    if not layout.has_packages:
        record.warnings = packages.not_installed(layout.code, prepared.reference)
    return PreparedTraining(run, document, record.begun())


def resume(attempt: Attempt, begun: Mapping[str, Any], finished: Finished, machine: Mapping[str, str]) -> CompleteJob:
    """Publish a training that ran elsewhere."""
    attempt.record.resume(begun)
    attempt.record.machine = machine
    attempt.record.finished = finished
    return _publish(attempt, finished)


def keep_checkpoints(attempt: Attempt) -> None:
    """Upload the checkpoints of a lost run, and pass them on to the next attempt."""
    attempt.reporter.stage(INTERRUPTED)
    if entries := attempt.publish_saved(saved.CHECKPOINTS):
        attempt.remote.keep_checkpoints([entry.to_json() for entry in entries])


def _has_code(attempt: Attempt) -> bool:
    from polyshare.jobs import imported_code  # late: other trainings start faster without it

    roles = attempt.job.imported_roles
    return any(imported_code.in_folder(attempt.layout.channel(role)) for role in roles)


def _restore_checkpoints(attempt: Attempt) -> str:
    """Fill the folder of checkpoints. Returns their origin; empty if there are none."""
    if any(attempt.layout.checkpoints.iterdir()):
        return LOST_ATTEMPT
    entries = attempt.entries_of(RESUMED)
    if not entries:
        return ""
    staged = attempt.place.work / "restored"  # an interrupted download must not pass for checkpoints
    with attempt.waiting_for_room():
        files.fetch(attempt.remote, [(RESUMED, entry, staged / entry.path) for entry in entries])
    (staged / SAVED_CHECKPOINTS).rename(attempt.layout.checkpoints)
    return attempt.document.resumed_from


def _publish(attempt: Attempt, finished: Finished) -> CompleteJob:
    attempt.reporter.stage("publishing")
    results.keep_evaluation(attempt.layout, attempt.log.parent)
    attempt.publish_work()
    report = attempt.publish_log()
    try:
        entries = _publish_model(attempt, finished)
    except Invalid as error:
        report += attempt.publish_saved(saved.EVERYTHING)
        reasons = [f"the training failed: {error.message}", *attempt.record.warnings, attempt.work_advice]
        return attempt.failure("; ".join(filter(None, reasons)), report)
    report += attempt.publish_saved(saved.BESIDE_A_MODEL)
    metadata = results.metadata(attempt.layout)
    if warnings := [*attempt.record.warnings, *results.warnings(attempt.layout)]:
        metadata["warnings"] = printable("; ".join(filter(None, [*warnings, attempt.work_advice])))
    if attempt.record.resumed_from:
        metadata["resumed_from"] = attempt.record.resumed_from
    return attempt.success("trained", entries, metadata, report)


def _publish_model(attempt: Attempt, finished: Finished) -> list[Entry]:
    """Raises Invalid with the reason if the run made no model."""
    if finished.status != "done":
        raise Invalid(results.reason(attempt.layout, attempt.with_advice(finished)))
    return attempt.publish(attempt.layout.model, saved.NO_MODEL, contract.MODEL)
