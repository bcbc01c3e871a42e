"""Repeats a training or an evaluation here, in the same environment, from the same inputs, and compares it."""

from __future__ import annotations

import os
import re
import time
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from polyshare.api import AssetDocument
from polyshare.client.local import translation
from polyshare.client.local.job import LocalJob, first_gpus, local_job, some_cores
from polyshare.client.repetition import causes, environments, files
from polyshare.client.repetition.same_model import Comparison
from polyshare.client.repetition.stamps import Stamps
from polyshare.domain.assets import Kind
from polyshare.domain.channels import TRAINED
from polyshare.domain.job_request import TRAINING_SCHEMA, TRANSLATION_SCHEMA, TrainingRequest, trained_by
from polyshare.domain.saved import RESUMED
from polyshare.errors import Conflict, Invalid
from polyshare.hardware import conform
from polyshare.jobs import contract, evaluation, outputs
from polyshare.jobs.record import CONTRACT, MACHINE_CORES, START
from polyshare.sandbox.environment import machine_class, prepare
from polyshare.sandbox.limits import Limits
from polyshare.sandbox.run import Finished
from polyshare.translation.options import ConversionOptions
from polyshare.verify.attestations import DIFFERENT, MATCH, MISMATCH, SAME_MODEL, Reproduced
from polyshare.verify.document import files_of, inputs_of, job_request_of

if TYPE_CHECKING:
    from polyshare.client import Client

_STEP = re.compile(r"(?:checkpoint|ckpt|epoch|step)[-_=]?(\d+)")  # checkpoint-500/…, epoch=1-step=500.ckpt
_RECORDED_START = "the registered inputs"
_MAX_DETAIL = 950  # characters; an attestation adds its own words


@dataclass(frozen=True, slots=True)
class Repetition:
    """The outcome of a repeated training. Results can be compared only on machines of the same class.

    A run that resumed from a lost attempt is a class of its own: its repetition has to start at the beginning.
    """

    outcome: Reproduced
    files: dict[str, bool]  # by path, whether the bytes are the same
    machine: dict[str, str]  # the class of this machine
    differs: dict[str, str] = field(default_factory=dict)  # from the first machine, by property
    first_checkpoint: str = ""  # the earliest checkpoint with other bytes, if the training left some
    differences: dict[str, str] = field(default_factory=dict)  # by path, how a file differs
    shown: list[str] = field(default_factory=list)  # the results of comparing the models
    causes: list[str] = field(default_factory=list)  # the likely ones, of a mismatch

    @property
    def detail(self) -> str:
        """One line, for an attestation."""
        by_difference: dict[str, list[str]] = {}
        for path, difference in self.differences.items():
            by_difference.setdefault(difference, []).append(path)
        listed = [f"{difference}: {', '.join(paths)}" for difference, paths in by_difference.items()]
        return "; ".join([*self.shown, *self.causes[:1], *listed])[:_MAX_DETAIL]


def reproduce(
    client: Client,
    ref: str | AssetDocument,
    cache: Path,
    say: Callable[[str], None],
    *,
    trust_environment: bool = False,
) -> Repetition:
    """Repeat a job. `cache` is the folder of environments; `say` shows the progress.

    An environment that no known release has is installed only with `trust_environment`.
    Raises Invalid if `ref` is neither a trained model nor an evaluation, Conflict if the job fails here.
    """
    document = client.checked_document(ref)
    request = job_request_of(document)
    if request is None or request["schema"] == TRANSLATION_SCHEMA or document.result is None or not files_of(document):
        raise Invalid(f"{document.id} is not a trained model or a finished evaluation")
    build = document.result.run["predicate"]["buildDefinition"]["internalParameters"]
    limits = Limits.from_json(build["limits"])
    _check_gpus(limits, build["class"])
    cores = len(some_cores(int(build["class"].get("cores") or build["class"].get("threads") or limits.cpus)))
    environments.provide(client._connection, document, request["environment"], cache, trusted=trust_environment)
    with local_job(client) as job:
        start = _fetch(job, document)
        prepared = prepare(request["environment"], cache, say)
        started = time.time()
        if request["schema"] == TRAINING_SCHEMA:
            finished = job.run(prepared, contract.Invocation.of(request), limits, cores)
            _check_finished(finished, "training", finished.reason)
        else:
            run = evaluation.run_of(prepared, job.layout, request, limits, job.log)
            finished = job.execute(replace(run, cores=some_cores(cores)))
            _check_finished(finished, "evaluation", evaluation.failure_of(job.layout, finished).message)
            evaluation.keep_result(job.layout)
        stamps = Stamps(started, time.time())
        repeated = _keep_result(job, limits)
        here = machine_class(limits.cpus, cores, with_gpus=bool(limits.gpus))
        differs = _other_conditions(build, {**here, START: start, CONTRACT: str(request.get("contract", 1))}, job)
        found = _by_bytes(document, repeated, here, differs)
        if found.outcome == MATCH or request["schema"] != TRAINING_SCHEMA:
            return found
        say("the bytes differ, so the models are compared")
        comparison = _comparison(client, document, job, request, repeated, stamps, cache, say)
        return _by_models(found, comparison, causes.likely(request, job.source, limits))


def _check_gpus(limits: Limits, machine: Mapping[str, str]) -> None:
    try:
        first_gpus(limits.gpus)
    except Conflict as error:
        raise Conflict(f"{error.message}: repeat it on a machine with {machine.get('accelerator')}") from error


def _fetch(job: LocalJob, document: AssetDocument) -> str:
    """Download and verify the inputs. Returns what the repetition starts from."""
    inputs = inputs_of(document)
    roles = [one.role for one in inputs]
    start = _RECORDED_START
    for role, address, parent in inputs:
        if document.kind == Kind.EVALUATION.label and role.startswith(TRAINED):  # they don't change its files
            continue
        if parent is None or parent.id is None:
            raise Conflict(f"you can't read the input {role!r} of {document.id}, {address}: ask its owner to share it")
        if role != RESUMED:
            job.add_input(role, parent.id, roles)
        elif not job.add_checkpoints(parent.id):
            start = "checkpoints that no run record names"
    job.add_source(document)
    return start


def _check_finished(finished: Finished, job: str, reason: str) -> None:
    if finished.status == "cancelled":
        raise KeyboardInterrupt
    if finished.status != "done":
        raise Conflict(f"the {job} fails here: {reason}")


def _keep_result(job: LocalJob, limits: Limits) -> files.Folder:
    """The files that a registry would have published."""
    found = outputs.survey(job.layout.model, contract.MODEL, most_bytes=limits.disk_bytes)
    if found.problems:
        raise Conflict(f"the training fails here: {found.problems[0]}")
    digests = {entry.path: str(entry.digest) for entry in outputs.manifest(job.layout.model, found.files).entries}
    folder = job.layout.work / "repeated"
    for output in found.files:
        outputs.copy(job.layout.model, output, folder / output.path)
    return files.Folder(folder, digests)


def _other_conditions(build: Mapping[str, Any], ours: Mapping[str, str], job: LocalJob) -> dict[str, str]:
    """By property, how the first run's conditions differ from the repetition's."""
    first = {START: _RECORDED_START, **build["class"]}
    ours = {"cores": ours["threads"], **ours}
    if MACHINE_CORES in build and causes.first_use("cpu_count", job.source):
        first["cpu_count"] = str(build[MACHINE_CORES])
        ours["cpu_count"] = str(os.cpu_count())
    differing = [name for name in first if _as_set(first[name]) != _as_set(ours.get(name, ""))]
    return {name: f"{first[name]}, not {ours.get(name)}" for name in differing}


def _as_set(value: str) -> set[str]:
    """A class lists all GPUs of its machine, but a training sees only its own."""
    return set(value.split(", "))


def _by_bytes(
    document: AssetDocument, repeated: files.Folder, machine: dict[str, str], differs: dict[str, str]
) -> Repetition:
    theirs = {file.path: file.digest for file in files_of(document)}
    are_same = {path: repeated.digests.get(path) == theirs.get(path) for path in sorted({*repeated.digests, *theirs})}
    differences = {path: str(files.Difference.BYTES) for path, is_same in are_same.items() if not is_same}
    outcome: Reproduced
    if not differences:
        outcome = MATCH
    elif differs:
        outcome = DIFFERENT
    else:
        outcome = MISMATCH
    return Repetition(outcome, are_same, machine, differs, _first_checkpoint(differences), differences)


def _comparison(
    client: Client,
    document: AssetDocument,
    job: LocalJob,
    request: TrainingRequest,
    repeated: files.Folder,
    stamps: Stamps,
    cache: Path,
    say: Callable[[str], None],
) -> Comparison:
    registered = files.Folder(job.download(document, "registered"), {f.path: f.digest for f in files_of(document)})

    def translate(model: Path, file: str | None, signature: Mapping[str, Any] | None) -> Path:
        say(f"translating the {model.name} model")
        options = ConversionOptions(file=file, signature=signature, trained_by=trained_by(request))
        return translation.translate(job, model, options, cache, say).model.parent

    def distance(first: Path, second: Path) -> str:
        return conform.distance(first, second, data=translation.data_of(job), cache=cache)

    translated = client.translation(document)
    chosen: Mapping[str, Any] = (translated and job_request_of(translated)) or {}
    pairs = files.compare(registered, repeated, stamps)
    return Comparison(registered, repeated, pairs, translate, distance, chosen.get("file"), chosen.get("signature"))


def _by_models(found: Repetition, comparison: Comparison, likely: list[str]) -> Repetition:
    finding = comparison.decide()
    pairs = comparison.pairs
    differences = {pair.path: str(pair.difference) for pair in pairs if pair.difference}
    first_checkpoint = _first_checkpoint(pair.path for pair in pairs if pair.is_unexplained)
    found = replace(found, differences=differences, first_checkpoint=first_checkpoint, shown=finding.shown)
    if finding.is_same:
        return replace(found, outcome=SAME_MODEL)
    return replace(found, causes=likely) if found.outcome == MISMATCH else found


def _first_checkpoint(paths: Iterable[str]) -> str:
    """The checkpoint of the earliest step."""
    steps = {path: [int(number) for number in _STEP.findall(path)] for path in paths}
    return min((path for path in steps if steps[path]), key=lambda path: steps[path], default="")
