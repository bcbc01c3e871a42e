"""Repeats a training or an evaluation here, in the same environment, from the same inputs, and compares it."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any

from polyshare.core import api
from polyshare.core.api import AssetDocument
from polyshare.core.domain.assets import reference_of
from polyshare.core.domain.job import PLAIN_PROCESS
from polyshare.core.domain.job_request import (
    CONTRACT_REVISION,
    TRAINING_SCHEMA,
    TRANSLATION_SCHEMA,
    TrainingRequest,
    trained_by,
)
from polyshare.core.domain.recall import USE_ANYWAY
from polyshare.core.domain.saved import OBSERVED
from polyshare.errors import Erased, Invalid, NotFound
from polyshare.runner.earlier.records import class_of
from polyshare.runner.hardware import conform
from polyshare.runner.jobs.contract import Invocation
from polyshare.runner.jobs.record import CONTRACT, MACHINE_CORES, SANDBOX, START
from polyshare.runner.local import translation
from polyshare.runner.local.registry import RegistryClient
from polyshare.runner.local.repetition import causes, environments, files
from polyshare.runner.local.repetition.run import RECORDED_START, RecordedJob, Repeated
from polyshare.runner.local.repetition.same_model import ModelComparison
from polyshare.runner.sandbox.environment import machine_class
from polyshare.runner.translation.options import ConversionOptions
from polyshare.verify.checks import DIFFERENT, MATCH, MISMATCH, SAME_MODEL
from polyshare.verify.document import files_of, job_request_of

_STEP = re.compile(r"(?:checkpoint|ckpt|epoch|step)[-_=]?(\d+)")  # checkpoint-500/…, epoch=1-step=500.ckpt
_ONLY_LOGS = (
    "the other differing files are named as logs, which can contain times, but nothing shows that they are logs"
)
_ONLY_UNPAIRED = "some files have no counterpart in the other run, as with random names, so they were not compared"
_VARIES = "two runs here give other bytes too, as with durations or a random layout of the file"
_MAX_DETAIL = 950  # characters; an attestation adds its own words


@dataclass(frozen=True, slots=True)
class Repetition:
    """The outcome of a repeated training. Results can be compared only on machines of the same class.

    A run that resumed from a lost attempt is a class of its own: its repetition has to start at the beginning.
    """

    outcome: api.Repeated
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
    client: RegistryClient,
    ref: str | AssetDocument,
    definitions: Callable[[str], api.Definitions],
    cache: Path,
    say: Callable[[str], None],
    *,
    trust_environment: bool = False,
    allow_revoked: bool = False,
) -> Repetition:
    """Repeat a job. `cache` is the folder of environments; `say` shows the progress.

    `definitions` gets the files of an asset's environments from the registry, by the asset's id. An environment that
    no known release has is installed from them, but only with `trust_environment`.
    Raises Invalid if `ref` is neither a trained model nor an evaluation, Conflict if it is recalled or fails here.
    """
    document = client.checked_document(ref)
    request = job_request_of(document)
    if request is None or request["schema"] == TRANSLATION_SCHEMA or document.result is None or not files_of(document):
        raise Invalid(f"{document.id} is not a trained model or a finished evaluation")
    if not allow_revoked:
        document.refuse_revoked(reference_of(document), USE_ANYWAY)
    build = document.result.run["predicate"]["buildDefinition"]["internalParameters"]
    recorded = RecordedJob(client, document, request, build, cache, say, allow_revoked)
    recorded.check_gpus()
    stored = partial(definitions, document.id)
    for reference in filter(None, (request["environment"], request.get("scorer_environment"))):
        environments.provide(stored, str(reference), cache, trusted=trust_environment)
    with recorded.repeated() as repeated:
        found = _by_bytes(recorded, repeated)
        if found.outcome == MATCH or request["schema"] != TRAINING_SCHEMA:
            return found
        say("the bytes differ, so the models are compared")
        return _by_models(recorded, request, repeated, found)


def _by_bytes(recorded: RecordedJob, repeated: Repeated) -> Repetition:
    theirs = _digests(recorded.document)
    ours = repeated.folder.digests
    are_same = {path: ours.get(path) == theirs.get(path) for path in sorted({*ours, *theirs})}
    differences = {path: str(files.FileDifference.BYTES) for path, is_same in are_same.items() if not is_same}
    machine = machine_class(recorded.limits.cpus, recorded.cores, with_gpus=bool(recorded.limits.gpus))
    if repeated.job.sandbox_name == PLAIN_PROCESS:
        machine[SANDBOX] = PLAIN_PROCESS
    differs = _other_conditions(recorded, repeated, machine)
    outcome: api.Repeated
    if not differences:
        outcome = MATCH
    elif differs:
        outcome = DIFFERENT
    else:
        outcome = MISMATCH
    return Repetition(outcome, are_same, machine, differs, differences=differences)


def _digests(document: AssetDocument) -> dict[str, str]:
    return {file.path: file.digest for file in files_of(document)}


def _other_conditions(recorded: RecordedJob, repeated: Repeated, machine: Mapping[str, str]) -> dict[str, str]:
    """By property, how the first run's conditions differ from the repetition's."""
    first = {START: RECORDED_START, **class_of(recorded.build["class"])}
    ours = {**machine, "cores": str(recorded.cores), START: repeated.start}
    ours[CONTRACT] = str(min(Invocation.of(recorded.request).revision, CONTRACT_REVISION))
    if recorded.saw_unknown_cores:
        first["cores"] = "all of a cluster's node"
    if MACHINE_CORES in recorded.build and causes.first_use("cpu_count", repeated.job.source):
        first["cpu_count"] = str(recorded.build[MACHINE_CORES])
        ours["cpu_count"] = str(os.cpu_count())
    differing = [name for name in first if _as_set(first[name]) != _as_set(ours.get(name, ""))]
    found = {name: f"{first[name]}, not {ours.get(name)}" for name in differing}
    if SANDBOX in first or SANDBOX in ours:
        found[SANDBOX] = f"{PLAIN_PROCESS} has other paths in each run"
    return found


def _as_set(value: str) -> set[str]:
    """Split a property of a machine into a set. A machine lists all its GPUs, but a training sees only its own."""
    return set(value.split(", "))


def _by_models(recorded: RecordedJob, request: TrainingRequest, repeated: Repeated, found: Repetition) -> Repetition:
    comparison = _comparison(recorded, request, repeated)
    finding = comparison.decide()
    pairs = comparison.pairs
    outcome = SAME_MODEL if finding.is_same else found.outcome
    shown = finding.shown
    source = repeated.job.source
    is_open = finding.is_open or any(pair.is_unpaired for pair in pairs)  # a missing file can change a translation
    if is_open and outcome == MISMATCH and (excuse := _excuse(recorded, repeated, pairs)):
        outcome = DIFFERENT
        shown = [*shown, excuse]
    return replace(
        found,
        outcome=outcome,
        first_checkpoint=_first_checkpoint(pair.path for pair in pairs if pair.is_unexplained),
        differences={pair.path: str(pair.difference) for pair in pairs if pair.difference},
        shown=shown,
        causes=causes.likely(request, source, recorded.limits) if outcome == MISMATCH else [],
    )


def _excuse(recorded: RecordedJob, repeated: Repeated, pairs: list[files.Pair]) -> str:
    """Returns a reason why the remaining differences don't prove a mismatch, or an empty text if there is none.

    The remaining differences are in files that no comparison of translations covers.
    """
    doubted = [pair for pair in pairs if pair.is_in_doubt and not pair.is_unpaired]
    if any(pair.is_unpaired for pair in pairs):  # the observer's descriptions then have other paths, or are missing
        doubted = [pair for pair in doubted if not pair.path.startswith(f"{OBSERVED}/")]
    if not doubted:
        return _ONLY_UNPAIRED
    if all(files.may_be_log(repeated.folder, pair) for pair in doubted):
        return _ONLY_LOGS
    if not causes.is_random(repeated.job.source) and _varies_here(recorded, repeated, doubted):
        return _VARIES
    return ""


def _comparison(recorded: RecordedJob, request: TrainingRequest, repeated: Repeated) -> ModelComparison:
    job = repeated.job
    registered = files.Folder(job.download(recorded.document, "registered"), _digests(recorded.document))

    def translate(model: Path, file: str | None, signature: Mapping[str, Any] | None) -> Path:
        recorded.say(f"translating the {model.name} model")
        options = ConversionOptions(file=file, signature=signature, compares_files=True, trained_by=trained_by(request))
        return translation.translate(job, model, options, recorded.cache, recorded.say).model.parent

    def distance(first: Path, second: Path) -> str:
        return conform.distance(first, second, data=translation.data_of(job), cache=recorded.cache)

    chosen = _request_of_translation(recorded)
    pairs = files.compare(registered, repeated.folder, repeated.stamps)
    file, signature = chosen.get("file"), chosen.get("signature")
    return ModelComparison(registered, repeated.folder, pairs, translate, distance, file, signature)


def _request_of_translation(recorded: RecordedJob) -> Mapping[str, Any]:
    """Returns the request of the model's registered translation; empty if it has none that the user can read."""
    with suppress(Erased, NotFound):
        if translated := recorded.client.translation(recorded.document):
            return job_request_of(translated) or {}
    return {}


def _varies_here(recorded: RecordedJob, repeated: Repeated, doubted: list[files.Pair]) -> bool:
    """Train once more, and return whether all `doubted` files differ again. Their bytes then prove nothing."""
    recorded.say("the training runs once more, to see whether these files differ each time")
    with recorded.repeated() as again:
        between_runs = files.compare(repeated.folder, again.folder, again.stamps)
    varying = {pair.registered for pair in between_runs if pair.is_unexplained}
    return all(pair.repeated in varying for pair in doubted)


def _first_checkpoint(paths: Iterable[str]) -> str:
    """The checkpoint of the earliest step."""
    steps = {path: [int(number) for number in _STEP.findall(path)] for path in paths}
    return min((path for path in steps if steps[path]), key=lambda path: steps[path], default="")
