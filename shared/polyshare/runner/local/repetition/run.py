"""Runs a recorded training or evaluation again on this machine, from verified inputs."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from polyshare.core.api import AssetDocument
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.channels import COMPARED
from polyshare.core.domain.job_request import TRAINING_SCHEMA, EvaluationRequest, TrainingRequest
from polyshare.core.domain.log_tail import with_cause
from polyshare.core.domain.saved import RESUMED, spare_checkpoints
from polyshare.errors import Conflict
from polyshare.runner.jobs import contract, evaluation, outputs
from polyshare.runner.jobs.launcher.plan import RegisteredResult
from polyshare.runner.jobs.scorer import ScorerRuns, ScoringFailed
from polyshare.runner.local.job import LocalJob, first_gpus, local_job, some_cores
from polyshare.runner.local.registry import RegistryClient
from polyshare.runner.local.repetition.files import Folder
from polyshare.runner.local.repetition.stamps import Stamps
from polyshare.runner.sandbox.environment import prepare_environment
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Finished, Prepared, Run
from polyshare.verify.document import files_of, inputs_of

RECORDED_START = "the registered inputs"


@dataclass(frozen=True, slots=True)
class Repeated:
    job: LocalJob
    folder: Folder  # the files that a registry would have published
    stamps: Stamps
    start: str  # what the run started from


@dataclass(frozen=True, slots=True)
class RecordedJob:
    """A finished job. `build` has the internal parameters of its run record."""

    client: RegistryClient
    document: AssetDocument
    request: TrainingRequest | EvaluationRequest
    build: Mapping[str, Any]
    cache: Path  # of environments
    say: Callable[[str], None]
    allow_revoked: bool = False

    @property
    def limits(self) -> Limits:
        return Limits.from_json(self.build["limits"])

    @property
    def cores(self) -> int:
        """The number of cores that the recorded job saw, or as many as this machine has if that is fewer."""
        machine = self.build["class"]
        return len(some_cores(int(machine.get("cores") or machine.get("threads") or self.limits.cpus)))

    @property
    def saw_unknown_cores(self) -> bool:
        """Whether the record lacks the number of cores that a user's program saw, as on a cluster before revision 3."""
        run: Mapping[str, Any] = self.document.result.run if self.document.result else {}
        is_of_cluster = ":argo:" in run["predicate"]["runDetails"]["builder"]["id"]
        return is_of_cluster and self.request.get("program") is not None and "seed" not in self.request

    def check_gpus(self) -> None:
        """Raises Conflict if this machine has fewer GPUs than the job had."""
        try:
            first_gpus(self.limits.gpus)
        except Conflict as error:
            accelerator = self.build["class"].get("accelerator")
            raise Conflict(f"{error.message}: repeat it on a machine with {accelerator}") from error

    @contextmanager
    def repeated(self) -> Iterator[Repeated]:
        """Run the job. Its files are removed afterwards. Raises Conflict if it fails."""
        with local_job(self.client, allow_revoked=self.allow_revoked) as job:
            start = self._fetch(job)
            started = time.time()
            self._run(job)
            yield Repeated(job, self._result(job), Stamps(started, time.time()), start)

    def _fetch(self, job: LocalJob) -> str:
        """Download and verify the inputs. Returns what the repetition starts from."""
        document = self.document
        job.note_code_of(document)
        inputs = inputs_of(document)
        roles = [one.role for one in inputs]
        start = RECORDED_START
        for role, address, parent in inputs:
            if document.kind == Kind.EVALUATION.label and role.startswith(COMPARED):
                continue
            if parent is None or parent.id is None:
                advice = "ask its owner to share it"
                raise Conflict(f"you can't read the input {role!r} of {document.id}, {address}: {advice}")
            if role != RESUMED:
                job.add_input(role, parent.id, roles)
            elif not job.add_checkpoints(parent.id, with_work="resumes_work" in self.request):
                start = "the resumed training's files, which the ledger doesn't cover"
        job.add_source(document)
        return start

    def _run(self, job: LocalJob) -> None:
        request = self.request
        prepared = prepare_environment(request["environment"], self.cache, self.say)
        if request["schema"] == TRAINING_SCHEMA:
            invocation = replace(contract.Invocation.of(request), registered=self._registered())
            finished = job.run(prepared, invocation, self.limits, self.cores)
            if _has_failed(finished):
                raise Conflict(f"the training fails here: {finished.reason}")
            return
        if "scorer_environment" in request:
            self._run_scorer(job, prepared, prepare_environment(request["scorer_environment"], self.cache, self.say))
            return
        run = evaluation.run_of(prepared, job.layout, request, self.limits, job.log)
        finished = job.execute(replace(run, cores=some_cores(self.cores)))
        if _has_failed(finished):
            raise Conflict(f"the evaluation fails here: {evaluation.failure_of(job.layout, finished).message}")
        evaluation.keep_result(job.layout)

    def _run_scorer(self, job: LocalJob, gate: Prepared, environment: Prepared) -> None:
        def execute(run: Run) -> Finished:
            finished = job.execute(replace(run, cores=some_cores(self.cores)))
            if finished.status == "cancelled":
                raise KeyboardInterrupt
            return finished

        try:
            ScorerRuns(job.layout, self.request, self.limits, job.log, execute).score(gate, environment)
        except ScoringFailed as failure:
            raise Conflict(f"the evaluation fails here: {with_cause(failure.message, failure.cause)}") from failure

    def _registered(self) -> RegisteredResult:
        """Returns the digests of the registered model's files and of its spare checkpoints.

        The launcher takes the same files from the working folder, so it needn't know the rules that once chose them.
        """
        spare = spare_checkpoints(self.document.result.run if self.document.result else None) or {}
        return RegisteredResult(model={file.path: file.digest for file in files_of(self.document)}, spare=spare)

    def _result(self, job: LocalJob) -> Folder:
        model = job.layout.model
        found = outputs.survey(model, contract.MODEL, most_bytes=self.limits.disk_bytes)
        if found.problems:
            raise Conflict(f"the training fails here: {found.problems[0]}")
        digests = {entry.path: str(entry.digest) for entry in outputs.manifest(model, found.files).entries}
        folder = job.layout.work / "repeated"
        for output in found.files:
            outputs.copy(model, output, folder / output.path)
        return Folder(folder, digests)


def _has_failed(finished: Finished) -> bool:
    if finished.status == "cancelled":
        raise KeyboardInterrupt
    return finished.status != "done"
