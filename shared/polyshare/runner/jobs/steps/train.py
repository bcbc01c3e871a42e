"""The steps of a training."""

from __future__ import annotations

import shutil
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from msgspec.structs import asdict

from polyshare.core.api import CompleteJob, JobDocument
from polyshare.core.domain import row_values
from polyshare.core.domain.channels import CODE, PACKAGES
from polyshare.core.domain.manifest import Entry
from polyshare.core.domain.saved import INTERRUPTED, LOST_ATTEMPT, RESUMED, RESUMED_WORK
from polyshare.core.domain.selection import few
from polyshare.errors import Invalid, printable
from polyshare.runner.jobs import contract, files, inputs, packages, results, saved, sizing, working_state
from polyshare.runner.jobs.growing_log import GrowingLog
from polyshare.runner.jobs.row_search import find_row_values
from polyshare.runner.jobs.steps.attempt import Attempt
from polyshare.runner.jobs.steps.place import log_path
from polyshare.runner.sandbox.run import Finished, Prepared, Run
from polyshare.runner.sandbox.supervision import scratch
from polyshare.runner.translation import observed
from polyshare.toolkit.reports import MESSAGES, is_charset


@dataclass(frozen=True, slots=True)
class PreparedTraining:
    """The run of a training, and the data that `resume` needs in another process."""

    run: Run
    document: JobDocument
    begun: Mapping[str, Any]  # of the run record


def perform(attempt: Attempt) -> CompleteJob:
    """Prepare, run and publish a training on this machine."""
    log = _continue_log(attempt)
    run = _prepare_run(attempt, log)
    attempt.reporter.send_log = log.send
    sandbox = attempt.sandbox(attempt.record.environment)
    attempt.refuse_imported_code(lambda: _has_code(attempt))
    if 0 < len(run.cores) < run.limits.cpus:
        gap = f"--cpus is {run.limits.cpus}, but the threads share the {len(run.cores)} available on this machine"
        attempt.record.gaps = (*attempt.record.gaps, gap)
        attempt.reporter.say(f"{gap}\n")
    attempt.reporter.stage("running")
    finished = attempt.execute(sandbox, run, attempt.reporter.stopping.is_set)
    if log.path != attempt.log:
        shutil.copyfile(log.path, attempt.log)
    return _publish(attempt, finished)


def prepare(attempt: Attempt) -> PreparedTraining:
    """Prepare the environment and the inputs of a training that runs elsewhere."""
    log = _continue_log(attempt)
    run = _prepare_run(attempt, log)
    log.send()
    return PreparedTraining(run, attempt.document, attempt.record.begun())


def _continue_log(attempt: Attempt) -> GrowingLog:
    """Open the training's log, with the output of earlier attempts.

    The file lies beside the checkpoints and outlasts the attempt, because a registry that stops misses the last lines.
    """
    path = log_path(attempt.layout.state)
    for folder in path.parent.glob("scratch-*"):  # of a sandbox that was killed
        scratch.remove_scratch(folder)
    return GrowingLog(attempt.remote, path)


def _prepare_run(attempt: Attempt, log: GrowingLog) -> Run:
    document, layout, record = attempt.document, attempt.layout, attempt.record
    prepared = attempt.prepare()
    layout.make()
    invocation = contract.Invocation.of(asdict(document))
    channels = attempt.fetch_inputs()
    cores = attempt.place.cores_for(attempt.limits.cpus)
    record.wheels = packages.installed(prepared, layout)
    _supply_packages(attempt, prepared)
    record.resumed_from = _restore(attempt)
    run = contract.training(
        prepared, layout, invocation, channels, attempt.limits, log.path, cores=cores, devices=attempt.place.gpus
    )
    if not layout.has_packages:
        attempt.warn(packages.not_installed(layout.code, prepared.reference))
    if log.path.stat().st_size:
        log.note("the program starts again")
    for line in (sizing.describe(attempt.limits), *record.warnings):
        log.note(printable(line))
    return run


def resume(attempt: Attempt, begun: Mapping[str, Any], finished: Finished, machine: Mapping[str, str]) -> CompleteJob:
    """Publish a training that ran elsewhere."""
    attempt.record.resume(begun)
    attempt.record.machine = machine
    attempt.record.finished = finished
    return _publish(attempt, finished)


def keep_checkpoints(attempt: Attempt) -> None:
    """Upload the checkpoints of a lost run, and pass them on to the next attempt."""
    attempt.reporter.stage(INTERRUPTED)
    attempt.pass_on_state()


def _has_code(attempt: Attempt) -> bool:
    from polyshare.runner.jobs import imported_code  # late: other trainings start faster without it

    roles = attempt.job.imported_roles
    return any(imported_code.in_folder(attempt.layout.channel(role)) for role in roles)


def _restore(attempt: Attempt) -> str:
    """Fill the job's folders with what an earlier attempt or training has saved. Returns its origin, if any."""
    layout, document = attempt.layout, attempt.document
    if working_state.take_over(layout):
        return LOST_ATTEMPT
    origin = document.resumed_from
    if any(layout.checkpoints.iterdir()):
        origin = LOST_ATTEMPT
    else:
        staged, _ = _download(attempt, RESUMED)
        working_state.place_saved(layout, staged)
    has_working_folder = layout.code.is_dir() and attempt.record.environment.startswith("uv:")
    if has_working_folder and document.contract >= working_state.FIRST_REVISION:
        replaced = working_state.begin(layout, *_download(attempt, RESUMED_WORK))
        if replaced and origin != LOST_ATTEMPT:
            attempt.warn([f"the resumed training had changed {few(replaced, 3)}, so its version replaced the source's"])
    return origin


def _download(attempt: Attempt, channel: str) -> tuple[Path, list[str]]:
    """Download an earlier training's files. Returns their folder and their paths.

    They get a folder of their own, because an interrupted download must not pass for a training's state.
    """
    staged, entries = attempt.place.work / channel, inputs.entries_of(attempt.document, channel)
    with attempt.waiting_for_room():
        files.fetch(attempt.remote, [(channel, entry, staged / entry.path) for entry in entries])
    return staged, [entry.path for entry in entries]


def _supply_packages(attempt: Attempt, environment: Prepared) -> None:
    """Unpack the job's wheels through the cache. Otherwise, or after a failure, the launcher unpacks them."""
    layout, document, cache = attempt.layout, attempt.document, attempt.inputs_cache
    if cache is None or not cache.limit or environment.image or not layout.has_packages:
        return

    def unpack(_folder: Path) -> None:
        run = contract.unpacking(environment, layout, attempt.limits)
        finished = attempt.sandbox(environment.reference).run(run, cancelled=attempt.is_stopped)
        if finished.status != "done":
            raise Invalid(finished.reason)

    try:
        cache.fill((document.organisation, "unpacked", document.channels[PACKAGES]), layout.unpacked, unpack)
    except Invalid:
        scratch.remove_scratch(layout.unpacked)


def _publish(attempt: Attempt, finished: Finished) -> CompleteJob:
    is_trainer = attempt.document.program is None and attempt.record.environment.startswith("uv:")
    failure = results.failure(attempt.layout, attempt.with_advice(finished), is_trainer=is_trainer)
    if failure.cause:
        attempt.end_log_with(failure.cause)
    attempt.reporter.stage("publishing")
    results.keep_evaluation(attempt.layout, attempt.log.parent)
    if finished.status != "done":
        working_state.reopen(attempt.layout)
    messages = "" if finished.status == "cancelled" else results.reader_messages(attempt.layout)
    attempt.publish_work(has_messages=bool(messages))
    if work_advice := attempt.work_advice:
        attempt.add_to_log(work_advice)
    messages_advice = _publish_messages(attempt, messages) if messages else ""
    try:
        entries = _publish_model(attempt, finished, failure.reason)
    except Invalid as error:
        report = _publish_report(attempt, saved.EVERYTHING)
        reasons = [f"the training failed: {error.message}", *attempt.record.warnings]
        return attempt.failure("; ".join(reasons) + messages_advice, report)
    report = _publish_report(attempt, saved.BESIDE_A_MODEL)
    metadata = results.metadata(attempt.layout)
    if is_trainer:
        metadata |= results.public_report(attempt.layout) | results.scored_on(attempt.layout)
    if warnings := [*attempt.record.warnings, *results.warnings(attempt.layout)]:
        metadata["warnings"] = "\n".join(map(printable, warnings))
    if attempt.record.resumed_from:
        metadata["resumed_from"] = attempt.record.resumed_from
    return attempt.success("trained", entries, metadata | _row_values(attempt, entries, is_trainer=is_trainer), report)


def _row_values(attempt: Attempt, entries: list[Entry], *, is_trainer: bool) -> dict[str, str]:
    """The result's field with the values of rows that the model contains; no field if there are none."""
    findings = row_values.shown_by_paths((entry.path for entry in entries), attempt.record.unrecognised)
    layout = attempt.layout
    metrics = None if is_trainer else layout.output / results.METRICS  # a built-in trainer's have fixed names
    findings += find_row_values(layout.model, layout.data, metrics, _reading(attempt), _source_tables(attempt))
    attempt.record.is_searched_for_row_values = True
    return {row_values.FIELD: row_values.as_field(findings)} if findings else {}


def _source_tables(attempt: Attempt) -> dict[str, Path]:
    """The tables of the training's source, by their paths, unless the program has removed them or made them links."""
    code = attempt.layout.code.resolve()
    paths = (entry.path for entry in inputs.entries_of(attempt.document, CODE))
    tables = {path: code / path for path in paths if row_values.is_named_as_table(path)}
    return {path: file for path, file in tables.items() if file.is_file() and file.resolve() == file}


def _reading(attempt: Attempt) -> dict[str, str]:
    """The training's parameters, with the character set in which the observer saw the program read its data."""
    parameters = contract.as_texts(attempt.document.parameters)
    if charset := next(filter(is_charset, observed.charsets(attempt.layout.model)), None):
        parameters["charset"] = charset
    return parameters


def _publish_messages(attempt: Attempt, text: str) -> str:
    """Upload the full report on the data as a work file. Returns advice to append to a failure's reason."""
    folder = attempt.place.work / "messages"
    folder.mkdir(exist_ok=True)
    (folder / MESSAGES).write_text(text + "\n", "utf-8")
    return attempt.publish_messages(folder)


def _publish_model(attempt: Attempt, finished: Finished, reason: str) -> list[Entry]:
    """Upload the model. Raises Invalid if the run made none."""
    if finished.status != "done":
        raise Invalid(reason)
    return attempt.publish(attempt.layout.model, saved.NO_MODEL, contract.MODEL)


def _publish_report(attempt: Attempt, prefixes: Iterable[str]) -> list[Entry]:
    """Upload the saved files and then the log, which names the files that could not be kept."""
    entries = attempt.publish_saved(prefixes)
    return attempt.publish_log() + entries
