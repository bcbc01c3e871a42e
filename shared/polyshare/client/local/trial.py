"""A trial: a training on this machine that registers and uploads nothing."""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from polyshare.api import JobDocument, RegisterModel
from polyshare.client.local import trial_translation
from polyshare.client.local.job import LocalJob, local_job
from polyshare.client.registration.package_dataset import build_packages
from polyshare.client.registration.training import TrainingPlan
from polyshare.client.registration.training_packages import replace_packages
from polyshare.disk import data_folder
from polyshare.disk.progress import Progress
from polyshare.domain.channels import PACKAGES, check_channels
from polyshare.domain.job_request import CONTRACT_REVISION, trained_by
from polyshare.domain.log_tail import LogFollower
from polyshare.domain.saved import SAVED
from polyshare.errors import Conflict, Invalid, PolyshareError
from polyshare.jobs import contract, outputs, packages, results, saved, sizing
from polyshare.sandbox import environment, machine
from polyshare.sandbox.limits import Limits
from polyshare.sandbox.run import Finished, Prepared

if TYPE_CHECKING:
    from polyshare.client import Client


@dataclass(frozen=True, slots=True)
class Trial:
    """The outcome of a trial. Its folder has run.log, and the files in `model`, `output` and `checkpoints`."""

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
    client: Client, plan: TrainingPlan, folder: Path | None, progress: Progress, *, needs_packages: bool
) -> Trial:
    """See `Client.trial`. With `needs_packages`, requirements that can't be resolved are an error."""
    request = plan.request
    check_channels(request.inputs, has_dataset=request.dataset is not None)
    if folder is not None and os.path.lexists(folder) and not _is_empty_folder(folder):
        raise Conflict(f"{folder} is not an empty folder: choose a new one for the trial's files")
    prepared = _prepare(request.image, progress)
    with local_job(client) as job:
        _add_code(job, plan)
        if plan.requirements is not None:
            _add_packages(job, request, plan.requirements, progress, required=needs_packages)
        inputs = _add_inputs(client, job, request)
        document = _document(request, job)
        document.inputs = inputs
        limits = _limits(document, job)
        folder = _make_folder(folder)
        finished = _run(job, prepared, document, limits, progress)
        reason = _reason(job, sizing.with_advice(finished, document, limits), limits)
        warnings = _copy_outputs(job, limits, folder) + results.warnings(job.layout)
        if not job.layout.has_packages:
            warnings += packages.not_installed(job.layout.code, prepared.reference)
        metadata = {} if reason else results.metadata(job.layout)
        trial = Trial(folder, not reason, reason, metadata, warnings)
        if trial.succeeded and request.translate:
            return _with_translation(trial, job, plan, progress)
    return trial


def _with_translation(trial: Trial, job: LocalJob, plan: TrainingPlan, progress: Progress) -> Trial:
    progress.note("translating the model to ONNX")
    request = plan.request
    program = request.program if job.layout.code.is_dir() else None
    training = {
        "environment": request.image,
        "program": program,
        "contract": CONTRACT_REVISION,
        "observe": request.observe,
    }
    if program is not None:  # the run has changed its copy of the source
        job.layout.code.rename(job.layout.work / "used-code")
        _add_code(job, plan)
    usual = _limits(_document(RegisterModel(image=request.image), job), job)  # not those chosen for the training
    prepare = partial(_prepare, progress=progress)
    try:
        metadata = trial_translation.translate(job.layout, trial.folder, trained_by(training), prepare, usual)
    except PolyshareError as error:
        return replace(trial, translation_failure=error.message)
    return replace(trial, translation=dict(metadata))


def _is_empty_folder(path: Path) -> bool:
    return path.is_dir() and not any(path.iterdir())


def _make_folder(chosen: Path | None) -> Path:
    """The default is outside the working folder, which may be the source of the next training."""
    if chosen is None:
        return Path(tempfile.mkdtemp(prefix="polyshare-trial-"))
    try:
        chosen.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise Invalid(f"{chosen} can't be created: {error.strerror}") from error
    return chosen


def _prepare(image: str, progress: Progress) -> Prepared:
    pinned = image if "@sha256:" in image else environment.resolve(image)
    cache = data_folder.environments(data_folder.find())
    return environment.prepare(pinned, cache, lambda text: progress.note(text.rstrip("\n")))


def _add_code(job: LocalJob, plan: TrainingPlan) -> None:
    """Copy the files that a registration would upload."""
    for source in plan.sources:
        target = job.layout.code / source.path
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(source.file, target)
    if not plan.sources and plan.earlier is not None:
        job.add_source(plan.earlier)


def _add_packages(job: LocalJob, request: RegisterModel, file: Path, progress: Progress, *, required: bool) -> None:
    def resolve(lines: Sequence[str]) -> None:
        folder = job.layout.work / "packages"
        if build_packages(lines, packages.describe_here(request.image), file.parent, folder, progress):
            folder.rename(job.layout.channel(PACKAGES))

    replace_packages(request, file, resolve, progress, required=required)


def _add_inputs(client: Client, job: LocalJob, request: RegisterModel) -> dict[str, str]:
    """Returns the ids of the inputs, by role."""
    ids = {}
    inputs = request.inputs if request.dataset is None else {"dataset": request.dataset, **request.inputs}
    for role, ref in inputs.items():
        document = client.checked_document(ref, proven=False)
        if role == "dataset" and document.kind != "dataset":
            raise Invalid(f"{ref} is not a dataset")
        if not request.allow_revoked:
            document.refuse_revoked(ref, "use another, or set allow_revoked")
        job.add_input(role, document, inputs.keys())
        ids[role] = document.id
    if request.resume is not None:
        job.add_checkpoints(request.resume)
    return ids


def _document(request: RegisterModel, job: LocalJob) -> JobDocument:
    """The document that a registry without limits of its own would give this job."""
    estimates = sizing.estimate(sum(path.stat().st_size for path in job.layout.data.rglob("*") if path.is_file()))
    chosen = {
        "wall_seconds": request.seconds or estimates["wall_seconds"],
        "memory_bytes": request.memory,
        "disk_bytes": request.disk,
        "cpus": request.cpus,
        "gpus": request.gpus,
    }
    has_code = job.layout.code.is_dir()
    return JobDocument(
        job="trial",
        attempt=1,
        action="train",
        asset="",
        organisation="",
        deadline=0,
        program=request.program if has_code else None,
        contract=CONTRACT_REVISION if has_code else 1,
        arguments=request.arguments,
        observe=request.observe,
        parameters=request.parameters,
        limits={name: value for name, value in chosen.items() if value is not None},
        estimates=estimates,
    )


def _limits(document: JobDocument, job: LocalJob) -> Limits:
    capacity = sizing.Capacity(machine.usable_memory(), shutil.disk_usage(job.layout.work).free)
    cores = min(document.estimates["cpus"], len(os.sched_getaffinity(0)))
    return sizing.limits_of(document, capacity, cores)


def _run(job: LocalJob, prepared: Prepared, document: JobDocument, limits: Limits, progress: Progress) -> Finished:
    """Run the job, and show each line of its log as a note."""
    follower, last_tail = LogFollower(), ""

    def show(tail: str, *, is_final: bool = False) -> None:
        nonlocal last_tail
        last_tail = tail
        for line in follower.news(tail, is_final=is_final):
            progress.note(line.rstrip("\r\n").expandtabs())

    invocation = contract.Invocation.of(document)
    finished = job.run(prepared, invocation, limits, show)
    show(last_tail, is_final=True)
    return finished


def _reason(job: LocalJob, finished: Finished, limits: Limits) -> str:
    if finished.status != "done":
        return results.reason(job.layout, finished)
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
            path = target / output.path.removeprefix(SAVED)
            path.parent.mkdir(parents=True, exist_ok=True)
            with outputs.opened(folder, output) as fd, open(fd, "rb", closefd=False) as file, path.open("xb") as copy:
                shutil.copyfileobj(file, copy)
    return warnings
