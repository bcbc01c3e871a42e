"""Runs a translation on a dataset, and scores its answers."""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np

from polyshare.data import scores
from polyshare.data.intervals import intervals
from polyshare.data.report import Report, Totals, counted
from polyshare.inference.evaluation import dataset, groups
from polyshare.inference.evaluation.failure import Failure, reported_as
from polyshare.inference.evaluation.request import Request
from polyshare.inference.evaluation.rows import Rows
from polyshare.inference.evaluation.task import Output, Task
from polyshare.inference.predictor import Predictor
from polyshare.inference.session import RunFailed

SCHEMA = "polyshare/evaluation/1"
_MAX_NAME, _MAX_LINE = 200, 1000  # characters; they keep the result below 1 MiB


def evaluate(model: Path, data: Path, request: Request) -> dict[str, Any]:
    """The content of evaluation.json for a translation's folder and a dataset's folder. Raises Failure."""
    report = Totals()
    findings = Report()  # apart, so that many warnings about single rows can't crowd them out
    with reported_as("model"):
        predictor = Predictor(model / "model.onnx", request.rules, threads=1)  # as many as a job has cores
    output = Output.of(predictor, request.rules, model / "certificate.json")
    with reported_as("data"):
        rows = dataset.read(data, predictor, request, report)
    _check_count(rows, request.least_rows)
    by_group = {} if rows.groups is None else groups.rows_by_group(rows.groups, request.by or "")

    with reported_as("inputs"), reported_as("model", RunFailed):
        batches = _outputs(rows, output.name)
        first = next(batches)
        task = Task(output, first, predictor.classes, rows.labels, request.task, findings)
        answered = np.concatenate([task.answers(batch) for batch in itertools.chain([first], batches)])
    answers, counts = _compared(task, answered)
    if not answers.beats_baseline():
        trivial = "the most frequent class" if task.classifies else "the mean"
        findings.warn(f"the model is no better than always answering {trivial}")

    return {
        "schema": SCHEMA,
        "task": "classification" if task.classifies else "regression",
        "target": rows.target[:_MAX_LINE],
        "rows": len(rows.labels),
        "inherited": {name: value[:_MAX_LINE] for name, value in rows.inherited.items()},
        "scores": _scores(answers),
        "counts": counts,
        "by": request.by,
        "groups": [_group(name, answers.take(positions)) for name, positions in by_group.items()],
        **_remarks([*findings.text(), *predictor.notices(report)]),
    }


def _check_count(rows: Rows, least: int) -> None:
    count = len(rows.labels)
    if not count:
        raise Failure("labels", f"{rows.labels.origin} has no labels: add them, or use --param target=COLUMN")
    if count < least:
        raise Failure("rows", f"the data have {counted(count, 'row')} with a label; the evaluation needs {least:,}")


def _outputs(rows: Rows, name: str) -> Iterator[np.ndarray]:
    """One output of the model, batch by batch."""
    for count, batches in rows.answer():
        if any(name not in batch for batch in batches):
            raise Failure("model", f"the model gives no output {name!r} for these inputs: check its translation")
        outputs = [np.atleast_1d(batch[name]) for batch in batches]
        if (answered := sum(map(len, outputs))) != count:
            raise Failure(
                "model", f"the model gives {counted(answered, 'answer')} to {counted(count, 'row')}: each row needs one"
            )
        yield from filter(len, outputs)


def _compared(task: Task, answered: np.ndarray) -> tuple[scores.Answers, dict[str, Any]]:
    """The answers beside the labels, and their confusion matrix or residuals."""
    if not task.classifies:
        answers = _with_baseline(*task.of_quantities(answered), classifies=False)
        return answers, answers.counts(np.empty(0))
    true, predicted, names = task.of_classes(answered)
    answers = _with_baseline(true, predicted, classifies=True)
    counts = answers.counts(np.arange(len(names)))
    by_position = {str(at): name[:_MAX_NAME] for at, name in enumerate(names)}
    return answers, counts | {"classes": [by_position.get(one, one) for one in counts["classes"]]}


def _with_baseline(true: np.ndarray, predicted: np.ndarray, *, classifies: bool) -> scores.Answers:
    return scores.Answers(true, predicted, scores.baseline(true, len(true), classifies=classifies), classifies)


def _group(name: str, answers: scores.Answers) -> dict[str, Any]:
    own = _with_baseline(answers.true, answers.predicted, classifies=answers.classifies)
    return {"name": name[:_MAX_NAME], "rows": len(own.true), "scores": _scores(own)}


def _scores(answers: scores.Answers) -> dict[str, dict[str, float]]:
    values = answers.metrics()
    found = {
        name: {"value": values[name], "low": low, "high": high, "baseline": values[f"{name}_baseline"]}
        for name, (low, high) in intervals(answers, values).items()
    }
    if not all(math.isfinite(number) for score in found.values() for number in score.values()):
        raise Failure("model", "the model's answers are too far from the labels for finite scores: check its inputs")
    return found


def _remarks(reported: list[str]) -> dict[str, list[str]]:
    """The notices and the warnings, without these words before them."""
    lines = [line[:_MAX_LINE] for line in dict.fromkeys(reported)]
    return {
        "notices": [line.removeprefix("notice: ") for line in lines if not line.startswith("warning: ")],
        "warnings": [line.removeprefix("warning: ") for line in lines if line.startswith("warning: ")],
    }
