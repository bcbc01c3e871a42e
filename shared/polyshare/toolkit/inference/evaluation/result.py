"""Turns comparisons into the scores of evaluation.json: of all rows, and of each class, group and target."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

import numpy as np

from polyshare.toolkit.data import intervals, scores
from polyshare.toolkit.data.report import ReadingReport
from polyshare.toolkit.data.scores import Finds, LabelledAnswers
from polyshare.toolkit.inference.evaluation.comparison import LabelComparison
from polyshare.toolkit.inference.evaluation.failure import Failure

MAX_CLASSES = 100  # that get scores of their own; each is a field of the result's metadata
_MAX_TARGETS = 200  # that get scores of their own
_MAX_NAME = 200  # characters; the limits keep the result below 1 MiB

Scores = dict[str, dict[str, float]]  # for each metric: its value, low, high, baseline, and perhaps previous


def of_targets(targets: Sequence[LabelledAnswers]) -> Scores:
    """The mean over the targets, of each metric that all of them have. Raises Failure."""
    first, *others = each = [_scores(answers) for answers in targets]
    shared = [name for name in first if all(name in one for one in others)]
    return {name: _mean([one[name] for one in each]) for name in shared}


def of_group(name: str, targets: Sequence[LabelledAnswers], rows: np.ndarray) -> dict[str, Any]:
    """The name, size and scores of a group of rows. The baseline is computed from the group's own labels."""
    own = []
    for answers in targets:
        part = answers.take(rows)
        own.append(replace(part, baseline=scores.baseline(part.true, len(rows), classifies=part.classifies)))
    return _entry(name, len(rows), of_targets(own))


def on_rows(targets: Sequence[LabelledAnswers], rows: np.ndarray) -> dict[str, float]:
    """The value of each metric on some of the rows."""
    return {name: score["value"] for name, score in of_group("", targets, rows)["scores"].items()}


def of_classes_on_rows(comparison: LabelComparison, rows: np.ndarray) -> dict[str, float]:
    """As `on_rows`, for metrics such as recall:fault. Only the classes that occur in these rows have them."""
    part = comparison.answers.take(rows)
    found: dict[str, float] = {}
    for label in np.unique(part.true)[:MAX_CLASSES]:
        name = comparison.labels[label][:_MAX_NAME]
        values = Finds.of(part.predicted, part.true, label).metrics()
        found |= {f"{metric}:{name}": value for metric, value in values.items()}
    return found


def of_each_target(
    names: Sequence[str], targets: Sequence[LabelledAnswers], report: ReadingReport
) -> list[dict[str, Any]]:
    if len(names) > _MAX_TARGETS:
        report.notice(f"only the first {_MAX_TARGETS} targets have scores of their own")
    pairs = list(zip(names, targets, strict=True))[:_MAX_TARGETS]
    return [_entry(name, len(answers.true), _scores(answers)) for name, answers in pairs]


def details(comparison: LabelComparison, report: ReadingReport) -> dict[str, Any]:
    """The fields that only a single target has: its residuals, or its confusion matrix and its classes."""
    answers = comparison.answers
    counts = answers.counts(np.arange(len(comparison.classes)))
    if not answers.classifies:
        return {"counts": counts}
    by_position = {str(at): name[:_MAX_NAME] for at, name in enumerate(comparison.classes)}
    positive = comparison.labels.get(answers.positive)
    return {
        "counts": counts | {"classes": [by_position.get(one, one) for one in counts["classes"]]},
        "positive": positive and positive[:_MAX_NAME],
        "classes": _of_each_class(comparison, report),
    }


def _of_each_class(comparison: LabelComparison, report: ReadingReport) -> list[dict[str, Any]]:
    rows = np.bincount(comparison.answers.true)
    kept = sorted(comparison.labels, key=lambda at: (-rows[at], comparison.labels[at]))[:MAX_CLASSES]
    if len(kept) < len(comparison.labels):
        report.notice(f"only the {MAX_CLASSES} most frequent classes have scores of their own")
    return [_entry(comparison.labels[at], int(rows[at]), _of_class(comparison.answers, at)) for at in sorted(kept)]


def _of_class(answers: LabelledAnswers, label: int) -> Scores:
    finds = Finds.of(answers.predicted, answers.true, label)
    trivial = Finds.of(answers.baseline, answers.true, label).metrics()
    values = finds.metrics() | {f"{name}_baseline": value for name, value in trivial.items()}
    return _with_parts(values, intervals.of_finds(finds))


def _scores(answers: LabelledAnswers) -> Scores:
    values = answers.metrics()
    found = _with_parts(values, intervals.intervals(answers, values))
    if not all(math.isfinite(number) for score in found.values() for number in score.values()):
        raise Failure("model", "the model's answers are too far from the labels for finite scores: check its inputs")
    return found


def _with_parts(values: Mapping[str, float], ends: Mapping[str, intervals.Interval]) -> Scores:
    found = {}
    for name, (low, high) in ends.items():
        found[name] = {"value": values[name], "low": low, "high": high, "baseline": values[f"{name}_baseline"]}
        if f"{name}_previous" in values:
            found[name]["previous"] = values[f"{name}_previous"]
    return found


def _mean(each: Sequence[Mapping[str, float]]) -> dict[str, float]:
    """Average each part of a metric over the targets.

    The targets share their rows, so their errors can coincide. Averaging the ends of the intervals allows for that.
    """
    shared = [part for part in each[0] if all(part in one for one in each)]
    return {part: math.fsum(one[part] for one in each) / len(each) for part in shared}


def _entry(name: str, rows: int, found: Scores) -> dict[str, Any]:
    return {"name": name[:_MAX_NAME], "rows": rows, "scores": found}
