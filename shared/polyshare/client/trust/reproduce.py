"""Repeats a training or an evaluation here, in the same environment, from the same inputs, and compares it."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

from polyshare.api import AssetDocument, Repeated
from polyshare.client.local.job import LocalJob, local_job
from polyshare.domain.assets import Kind
from polyshare.domain.channels import TRAINED
from polyshare.domain.job_request import TRAINING_SCHEMA, TRANSLATION_SCHEMA, EvaluationRequest, TrainingRequest
from polyshare.domain.saved import RESUMED
from polyshare.errors import Conflict, Invalid
from polyshare.jobs import contract, evaluation, outputs
from polyshare.jobs.record import CONTRACT, START
from polyshare.sandbox.environment import machine_class, prepare
from polyshare.sandbox.limits import Limits
from polyshare.verify.attestations import DIFFERENT, MATCH, MISMATCH
from polyshare.verify.document import files_of, inputs_of, job_request_of

if TYPE_CHECKING:
    from polyshare.client import Client

_STEP = re.compile(r"(?:checkpoint|ckpt|epoch|step)[-_=]?(\d+)")  # checkpoint-500/…, epoch=1-step=500.ckpt
_RECORDED_START = "the registered inputs"


@dataclass(frozen=True, slots=True)
class Repetition:
    """The outcome of a repeated training. Results can be compared only on machines of the same class.

    A run that resumed from a lost attempt is a class of its own: its repetition has to start at the beginning.
    """

    outcome: Repeated
    files: dict[str, bool]  # by path, whether the bytes are the same
    machine: dict[str, str]  # the class of this machine
    differs: dict[str, str] = field(default_factory=dict)  # from the first machine, by property
    first_checkpoint: str = ""  # the earliest checkpoint with other bytes, if the training left some


def reproduce(client: Client, ref: str | AssetDocument, cache: Path, say: Callable[[str], None]) -> Repetition:
    """Repeat a job. `cache` is the folder of environments; `say` shows the progress of installing one.

    Raises Invalid if `ref` is neither a trained model nor an evaluation, Conflict if the job fails here.
    """
    document = client.checked_document(ref)
    request = job_request_of(document)
    if request is None or request["schema"] == TRANSLATION_SCHEMA or document.result is None or not files_of(document):
        raise Invalid(f"{document.id} is not a trained model or a finished evaluation")
    build = document.result.run["predicate"]["buildDefinition"]["internalParameters"]
    limits = Limits.from_json(build["limits"])
    if limits.gpus:
        raise Invalid(f"{document.id} was trained on a GPU: repeat it with polyshare model add --like {document.id}")
    with local_job(client) as job:
        start = _fetch(job, document)
        if request["schema"] == TRAINING_SCHEMA:
            _train(job, request, limits, cache, say)
        else:
            _evaluate(job, request, limits, cache, say)
        found = outputs.survey(job.layout.model, contract.MODEL, most_bytes=limits.disk_bytes)
        if found.problems:
            raise Conflict(f"the training fails here: {found.problems[0]}")
        mine = {entry.path: str(entry.digest) for entry in outputs.manifest(job.layout.model, found.files).entries}
    theirs = {file.path: file.digest for file in files_of(document)}
    files = {path: mine.get(path) == theirs.get(path) for path in sorted({*mine, *theirs})}
    here = machine_class(limits.cpus)
    ours = {**here, START: start, CONTRACT: str(request.get("contract", 1))}
    first = {START: _RECORDED_START, **build["class"]}
    differs = {name: f"{value}, not {ours.get(name)}" for name, value in first.items() if value != ours.get(name)}
    outcome: Repeated
    if all(files.values()):
        outcome = MATCH
    elif differs:
        outcome = DIFFERENT
    else:
        outcome = MISMATCH
    return Repetition(outcome, files, here, differs, _first_checkpoint(path for path in files if not files[path]))


def _first_checkpoint(paths: Iterable[str]) -> str:
    """The checkpoint of the earliest step."""
    steps = {path: [int(number) for number in _STEP.findall(path)] for path in paths}
    return min((path for path in steps if steps[path]), key=lambda path: steps[path], default="")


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


def _train(job: LocalJob, request: TrainingRequest, limits: Limits, cache: Path, say: Callable[[str], None]) -> None:
    """Run the training. Raises Conflict if it fails."""
    invocation = contract.Invocation(
        request.get("parameters") or {},
        request.get("program"),
        request.get("contract", 1),
        request.get("arguments", ()),
        request.get("observe", True),
        request["inputs"],
    )
    try:
        finished = job.run(prepare(request["environment"], cache, say), invocation, limits)
    except (KeyError, TypeError) as error:
        raise Invalid(f"the training's request is malformed: {error!r}") from error
    if finished.status == "cancelled":
        raise KeyboardInterrupt
    if finished.status != "done":
        raise Conflict(f"the training fails here: {finished.reason}")


def _evaluate(
    job: LocalJob, request: EvaluationRequest, limits: Limits, cache: Path, say: Callable[[str], None]
) -> None:
    """Run the evaluation. Raises Conflict if it fails."""
    prepared = prepare(request["environment"], cache, say)
    finished = job.execute(evaluation.run_of(prepared, job.layout, request, limits, job.log))
    if finished.status == "cancelled":
        raise KeyboardInterrupt
    if finished.status != "done":
        raise Conflict(f"the evaluation fails here: {evaluation.failure_of(job.layout, finished).message}")
    evaluation.keep_result(job.layout)
