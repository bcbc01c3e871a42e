"""A trial: a training on this machine that registers and uploads nothing."""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from polyshare.core.api import JobDocument, RegisterModel
from polyshare.core.disk import data_folder
from polyshare.core.disk.progress import Progress
from polyshare.core.domain.channels import check_channels
from polyshare.core.domain.job_request import seed_or_random, trained_by, training_code
from polyshare.core.domain.like import resume_warnings
from polyshare.core.domain.limits import size_limit, time_limit
from polyshare.core.domain.log_tail import LogFollower, with_cause
from polyshare.core.domain.metadata import DATA_REPORT
from polyshare.core.domain.reader_messages import explained
from polyshare.core.domain.recall import USE_ANYWAY
from polyshare.core.domain.saved import SAVED
from polyshare.core.domain.selection import few
from polyshare.errors import Conflict, Invalid, PolyshareError
from polyshare.runner.jobs import contract, outputs, packages, results, saved, sizing
from polyshare.runner.local import translation
from polyshare.runner.local.job import LocalJob, local_job
from polyshare.runner.local.registry import RegistryClient
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Finished, Prepared
from polyshare.runner.translation.answers import OtherAnswers
from polyshare.runner.translation.options import ConversionOptions
from polyshare.toolkit.reports import MESSAGES
from polyshare.verify.document import training_of


@dataclass(frozen=True, slots=True)
class Trial:
    """The outcome of a trial. Its folder has run.log, and files in `model`, `output`, `checkpoints` and `work`."""

    folder: Path
    succeeded: bool
    reason: str  # why a registered training would have failed
    metadata: dict[str, Any]  # that the model would get, such as its metrics
    warnings: list[str]
    translation: dict[str, Any] | None = (
        None  # the metadata of the model's translation, whose files are in `translation`
    )
    translation_failure: str = ""  # why the model does not translate; the trial succeeds nevertheless


def run_trial(
    client: RegistryClient,
    request: RegisterModel,
    add_code: Callable[[LocalJob], None],
    folder: Path | None,
    progress: Progress,
) -> Trial:
    """Train as the registry would for this request, and copy the outputs to `folder`.

    `add_code` puts the user's code and its packages into the job. Raises Conflict if `folder` is not empty.
    """
    check_channels(request.inputs, has_dataset=request.dataset is not None)
    if folder is not None and os.path.lexists(folder) and not _is_empty_folder(folder):
        raise Conflict(f"{folder} is not an empty folder: choose a new one for the trial's files")
    prepared = _prepare(request.image, progress)
    with local_job(client, allow_revoked=request.allow_revoked) as job:
        add_code(job)
        inputs = _add_inputs(client, job, request)
        program = request.program if job.layout.code.is_dir() else None
        seed = seed_or_random(request.seed, os.urandom)
        code = training_code(
            request.image, program, request.arguments or [], seed, observe=request.observe is not False
        )
        training = {"environment": request.image, "parameters": request.parameters, "inputs": inputs, **code}
        document = _document(request, job)
        useful = sizing.useful_cores(document.limits, document.estimates)
        cores = sizing.default_cores(useful, len(os.sched_getaffinity(0)))
        limits = sizing.limits_of(document, job.capacity(), cores)
        folder = _make_folder(folder)
        progress.note(sizing.describe(limits))
        finished = _run(job, prepared, contract.Invocation.of(training), limits, progress)
        reason = _reason(job, sizing.with_advice(finished, document, limits), limits)
        warnings = _copy_outputs(job, limits, folder) + results.warnings(job.layout)
        if not job.layout.has_packages:
            warnings += packages.not_installed(job.layout.code, prepared.reference)
        if request.resume is not None:
            warnings += resume_warnings(training_of(client.document(request.resume))["inputs"], inputs)
        metadata = {} if reason else results.metadata(job.layout)
        if messages := results.reader_messages(job.layout):
            (folder / MESSAGES).write_text(messages + "\n", "utf-8")
            if reason:
                reason = explained(reason, messages)
            else:
                metadata[DATA_REPORT] = messages
        trial = Trial(folder, not reason, reason, metadata, warnings)
        if trial.succeeded and request.translate is not False:
            choices = {"file": request.file, "signature": request.signature, "own_outputs": request.own_outputs}
            options = ConversionOptions.from_json({**choices, "trained_by": trained_by(training)})
            return _with_translation(trial, job, options, progress)
    return trial


def _with_translation(trial: Trial, job: LocalJob, options: ConversionOptions, progress: Progress) -> Trial:
    progress.note("translating the model to ONNX")
    target = trial.folder / "translation"
    try:
        translated = translation.translate(
            job, trial.folder / "model", options, _cache(), _say(progress), target, trial.folder / "work"
        )
    except OtherAnswers as error:
        error.write_details(target)
        return replace(trial, translation_failure=". ".join([error.message, *error.details[:3]]))
    except PolyshareError as error:
        return replace(trial, translation_failure=error.message)
    shutil.move(translated.model.parent, target)
    return replace(trial, translation=dict(translated.metadata))


def _is_empty_folder(path: Path) -> bool:
    return path.is_dir() and not any(path.iterdir())


def _make_folder(chosen: Path | None) -> Path:
    """Create the folder for the trial's files.

    The default is a temporary folder, because the current folder may be the source of the next training.
    """
    if chosen is None:
        return Path(tempfile.mkdtemp(prefix="polyshare-trial-"))
    try:
        chosen.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise Invalid(f"{chosen} can't be created: {error.strerror}") from error
    return chosen


def _prepare(image: str, progress: Progress) -> Prepared:
    pinned = image if "@sha256:" in image else environment.resolve_environment(image)
    return environment.prepare_environment(pinned, _cache(), _say(progress))


def _cache() -> Path:
    return data_folder.environments(data_folder.find())


def _say(progress: Progress) -> Callable[[str], None]:
    return lambda text: progress.note(text.rstrip("\n"))


def _add_inputs(client: RegistryClient, job: LocalJob, request: RegisterModel) -> dict[str, str]:
    """Download the request's inputs and any checkpoints to resume from. Returns the ids of the inputs, by role."""
    ids = {}
    inputs = request.inputs if request.dataset is None else {"dataset": request.dataset, **request.inputs}
    for role, ref in inputs.items():
        document = client.checked_document(ref, proven=False)
        if role == "dataset" and document.kind != "dataset":
            raise Invalid(f"{ref} is not a dataset")
        if not request.allow_revoked:
            document.refuse_revoked(ref, USE_ANYWAY)
        job.add_input(role, document, inputs.keys())
        ids[role] = document.id
    if request.resume is not None:
        job.add_checkpoints(request.resume, with_work=job.layout.code.is_dir())
    return ids


def _document(request: RegisterModel, job: LocalJob) -> JobDocument:
    """Returns a job document with the limits that a registry would set if its operator had configured none."""
    estimates = job.estimates()
    chosen = {
        "wall_seconds": time_limit(request.seconds) or estimates["wall_seconds"],
        "memory_bytes": size_limit("memory", request.memory),
        "disk_bytes": size_limit("disk", request.disk),
        "cpus": request.cpus,
        "gpus": request.gpus,
    }
    return JobDocument(
        job="trial",
        attempt=1,
        action="train",
        asset="",
        organisation="",
        deadline=0,
        limits={name: value for name, value in chosen.items() if value is not None},
        estimates=estimates,
    )


def _run(
    job: LocalJob, prepared: Prepared, invocation: contract.Invocation, limits: Limits, progress: Progress
) -> Finished:
    """Run the job, and show each line of its log as a note."""
    follower, last_tail = LogFollower(), ""

    def show(tail: str, *, is_final: bool = False) -> None:
        nonlocal last_tail
        last_tail = tail
        for line in follower.news(tail, is_final=is_final):
            progress.note(line.rstrip("\r\n").expandtabs())

    finished = job.run(prepared, invocation, limits, limits.cpus, show)
    show(last_tail, is_final=True)
    return finished


def _reason(job: LocalJob, finished: Finished, limits: Limits) -> str:
    if finished.status != "done":
        return with_cause(*results.failure(job.layout, finished, is_trainer=not job.layout.code.is_dir()))
    try:
        outputs.survey(job.layout.model, contract.MODEL, most_bytes=limits.disk_bytes).whole(saved.NO_MODEL)
    except Invalid as error:
        return error.message
    return ""


def _copy_outputs(job: LocalJob, limits: Limits, target: Path) -> list[str]:
    """Copy the log and the files that a registry would keep. Returns the warnings about them."""
    shutil.copyfile(job.log, target / job.log.name)
    warnings = []
    for folder, found in saved.find(job.layout, saved.EVERYTHING, limits.disk_bytes):
        warnings += saved.warnings(found)
        for output in found.files:
            outputs.copy(folder, output, target / output.path.removeprefix(SAVED))
    kept = []
    for folder, found in saved.work(job.layout, limits.disk_bytes):
        kept += found.files
        for output in found.files:
            outputs.copy(folder, output, target / "work" / output.path)
    if lost := saved.not_kept(job.layout, kept):
        warnings.append(f"these files of the working folder could not be kept: {few(lost, 3)}")
    return warnings
