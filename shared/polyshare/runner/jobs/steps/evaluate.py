"""The steps of an evaluation."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from polyshare.core.api import CompleteJob
from polyshare.core.domain.evaluation import PROBLEM
from polyshare.runner.jobs import evaluation
from polyshare.runner.jobs.scorer import ScorerRuns, ScoringFailed
from polyshare.runner.jobs.steps.attempt import Attempt
from polyshare.runner.sandbox.run import Finished, Run


def perform(attempt: Attempt) -> CompleteJob:
    """Score a translation on a dataset, and publish the scores."""
    options = attempt.document.evaluate or {}
    if "scorer" in options:
        return _with_scorer(attempt, options)
    layout = attempt.layout
    prepared = attempt.prepare()
    layout.make()
    attempt.fetch_inputs()
    run = evaluation.run_of(prepared, layout, options, attempt.limits, attempt.log)
    attempt.reporter.stage("running")
    sandbox = attempt.sandbox(prepared.reference)
    finished = attempt.execute(sandbox, replace(run, cores=attempt.place.cores))

    attempt.reporter.stage("publishing")
    report = attempt.publish_log()
    if finished.status != "done":
        failure = evaluation.failure_of(layout, attempt.with_advice(finished))
        return attempt.failure(failure.message, report, {PROBLEM: failure.problem})
    metadata = evaluation.keep_result(layout)
    entries = attempt.publish(layout.model, "the evaluation has no result")
    return attempt.success("evaluated", entries, metadata, report)


def _with_scorer(attempt: Attempt, options: Mapping[str, Any]) -> CompleteJob:
    gate = attempt.prepare()
    environment = attempt.prepare_environment(options["scorer_environment"])
    attempt.layout.make()
    attempt.fetch_inputs()

    def execute(run: Run) -> Finished:
        finished = attempt.execute(attempt.sandbox(gate.reference), replace(run, cores=attempt.place.cores))
        return attempt.with_advice(finished)

    attempt.reporter.stage("running")
    attempt.log.touch()  # the evaluation can fail before its first run
    try:
        metadata = ScorerRuns(attempt.layout, options, attempt.limits, attempt.log, execute).score(gate, environment)
    except ScoringFailed as failure:
        if failure.cause:
            attempt.end_log_with(failure.cause)
        attempt.reporter.stage("publishing")
        return attempt.failure(failure.message, attempt.publish_log(), {PROBLEM: failure.problem})

    attempt.reporter.stage("publishing")
    report = attempt.publish_log()
    entries = attempt.publish(attempt.layout.model, "the evaluation has no result")
    return attempt.success("evaluated", entries, metadata, report)
