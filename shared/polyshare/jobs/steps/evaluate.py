"""The steps of an evaluation."""

from __future__ import annotations

from dataclasses import replace

from polyshare.api import CompleteJob
from polyshare.domain.evaluation import PROBLEM
from polyshare.jobs import evaluation
from polyshare.jobs.steps.attempt import Attempt


def perform(attempt: Attempt) -> CompleteJob:
    """Score a translation on a dataset, and publish the scores."""
    layout = attempt.layout
    prepared = attempt.prepare()
    layout.make()
    attempt.fetch_inputs()
    run = evaluation.run_of(prepared, layout, attempt.document.evaluate or {}, attempt.limits, attempt.log)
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
