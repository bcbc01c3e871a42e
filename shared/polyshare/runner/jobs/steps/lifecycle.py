"""Starts an attempt at a job, takes its steps, and reports how it ended.

Runners call `perform`. Only a training on a cluster is split into `fetch` and `publish`: it runs between them in a pod
of its own, so it can outlive the workflow's step.

An attempt is *fenced* if the registry no longer accepts it, because it is finished, cancelled or replaced.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, TypeVar

import httpx

from polyshare.core.api import CompleteJob, JobDocument
from polyshare.core.domain.assets import Action
from polyshare.core.domain.job import Job
from polyshare.errors import Invalid, PolyshareError, Unavailable
from polyshare.runner.jobs.ingest.copy import ingest
from polyshare.runner.jobs.remote import Fenced, Remote
from polyshare.runner.jobs.reporter import Reporter
from polyshare.runner.jobs.steps import evaluate, train
from polyshare.runner.jobs.steps.attempt import Attempt
from polyshare.runner.jobs.steps.place import Workspace
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Finished, never

_TEMPORARY_ERRORS = (Unavailable, OSError, MemoryError, httpx.HTTPError)
_T = TypeVar("_T")
_log = logging.getLogger("polyshare.runner")


def perform(job: Job, client: httpx.Client, place: Workspace, *, cancelled: Callable[[], bool] = never) -> bool:
    """Run a job and report its outcome. A permanent error is reported as the job's failure.

    Raises errors.Unavailable if the job should be retried later. Returns False if this attempt is fenced.
    """
    completion = _run_step(job, client, place, _perform_action, cancelled=cancelled)
    return completion is not None


def give_up(job: Job, client: httpx.Client, place: Workspace, reason: str) -> None:
    """Report a job as failed without running it."""
    _run_step(job, client, place, lambda attempt: attempt.abort(reason))


def wait(job: Job, client: httpx.Client, place: Workspace, for_room: Callable[[Limits, Reporter], None]) -> bool:
    """Call `for_room`, which waits until the job's resources are free. False if it fails or the attempt is fenced."""

    def find_room(attempt: Attempt) -> bool:
        for_room(attempt.limits, attempt.reporter)
        return True

    return _run_step(job, client, place, find_room) is True


def fetch(job: Job, client: httpx.Client, place: Workspace) -> train.PreparedTraining | None:
    """Prepare a training that runs elsewhere. Returns None if it failed or was fenced."""
    result = _run_step(job, client, place, train.prepare)
    return result if isinstance(result, train.PreparedTraining) else None


def publish(
    job: Job,
    client: httpx.Client,
    place: Workspace,
    document: JobDocument,
    begun: Mapping[str, Any],
    finished: Finished,
    machine: Mapping[str, str],
) -> bool:
    """Publish a training that ran elsewhere, with its log at log_path(place.work). False if the attempt is fenced."""
    step = partial(train.resume, begun=begun, finished=finished, machine=machine)
    completion = _run_step(job, client, place, step, document=document)
    return completion is not None


def keep_checkpoints(job: Job, client: httpx.Client, place: Workspace, document: JobDocument) -> None:
    """Upload the checkpoints of a training whose run was lost, for its next attempt."""
    _run_step(job, client, place, train.keep_checkpoints, document=document)


def _run_step(
    job: Job,
    client: httpx.Client,
    place: Workspace,
    step: Callable[[Attempt], _T],
    *,
    cancelled: Callable[[], bool] = never,
    document: JobDocument | None = None,
) -> _T | CompleteJob | None:
    """Return the result of `step`, the completion of the job if the step failed, or None if the attempt is fenced.

    A completion is reported to complete_job.
    """
    remote = Remote(job, client, cancelled=cancelled)
    try:
        if document is None:
            document = remote.start()
        with Reporter(remote) as reporter:
            attempt = Attempt(job, document, remote, place, reporter, cancelled)
            result = _result_or_failure(step, attempt)
            if attempt.is_stopped():
                return None
        if isinstance(result, CompleteJob):
            _report_completion(attempt, result)
    except Fenced:
        return None
    return result


def _result_or_failure(step: Callable[[Attempt], _T], attempt: Attempt) -> _T | CompleteJob:
    """Call `step`, and turn a permanent error into the completion of a failed job."""
    try:
        return step(attempt)
    except (Fenced, *_TEMPORARY_ERRORS):
        raise
    except PolyshareError as error:
        return attempt.abort(error.message)
    except Exception as error:  # caused by the job's files, so a retry would fail too
        _log.exception("job %s", attempt.job.id)
        problem = f"{type(error).__name__}: {error}"[:500]
        return attempt.abort(f"the platform can't process the job's files: {problem}")


def _report_completion(attempt: Attempt, completion: CompleteJob) -> None:
    try:
        attempt.remote.complete(completion)
    except Invalid as error:  # invalid outputs: the job failed
        attempt.remote.complete(attempt.failure(error.message))


def _perform_action(attempt: Attempt) -> CompleteJob:
    """Run the whole job. Raises PolyshareError with the reason of a failure."""
    if attempt.job.action == Action.INGEST:
        return _ingest(attempt)
    if attempt.job.action == Action.TRAIN:
        return train.perform(attempt)
    if attempt.job.action == Action.EVALUATE:
        return evaluate.perform(attempt)
    from polyshare.runner.jobs.steps import (
        translate,  # late: other actions start faster without the translation's modules
    )

    return translate.perform(attempt)


def _ingest(attempt: Attempt) -> CompleteJob:
    attempt.reporter.stage("fetching")
    entries = ingest(attempt.remote, attempt.document.channels, attempt.place.work, attempt.reporter.say)
    completion = attempt.success("ingested", entries)
    completion.run = {}  # a dataset has no run record
    return completion
