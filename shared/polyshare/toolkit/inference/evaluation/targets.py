"""Pairs each column of labels with the part of a model's output that predicts it."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, counted, listed
from polyshare.toolkit.data.windows import WindowRule
from polyshare.toolkit.inference.evaluation import outliers, windows
from polyshare.toolkit.inference.evaluation.comparison import Collector, LabelComparison
from polyshare.toolkit.inference.evaluation.failure import Failure
from polyshare.toolkit.inference.evaluation.labels import Labels
from polyshare.toolkit.inference.evaluation.output import SUPPORTED, OutputBatch, ScoredOutput
from polyshare.toolkit.inference.evaluation.request import ScoringRequest
from polyshare.toolkit.inference.evaluation.task import ScoringTask


def collectors(
    output: ScoredOutput, first: OutputBatch, labels: Sequence[Labels], request: ScoringRequest, report: ReadingReport
) -> list[Collector]:
    """A collector of answers for each column of labels. The batch `first` shows the outputs' sizes. Raises Failure."""
    known = list(request.rules.get("classes") or [])
    if len(labels) == 1 and request.rules.get("has_alarm"):
        return [outliers.Detections(labels[0], request.positive, report, outliers.AUTOENCODER)]
    if len(labels) == 1 and not request.model_targets:
        if request.parameters.get("task") != "regression" and outliers.is_detector(output, first, known):
            return [outliers.Detections(labels[0], request.positive, report, outliers.SCIKIT_LEARN)]
        return [ScoringTask(output, first, known, labels[0], request, report)]
    if known:
        raise Failure("task", f"the model chooses one class for a row, but there are {len(labels)} columns of labels")
    width = math.prod(first.answers.shape[1:])
    predicted = request.model_targets
    if window := WindowRule.of(request.rules, Options()):
        predicted = list(windows.labels_of(predicted, window))
    places = _places([one.name for one in labels], predicted, width, output.name, report)
    if output.name == "label" or first.answers.dtype.kind == "b":
        output = replace(output, is_label=True)
    found: list[Collector] = []
    for own, at in zip(labels, places, strict=True):
        part = _part(first, at, width)
        found.append(_OfTarget(ScoringTask(output, part, _classes_of(part), own, request, report), at, width))
    return found


@dataclass(frozen=True)
class _OfTarget:
    """Collects one of the `width` answers of each row."""

    task: ScoringTask
    at: int
    width: int

    def add(self, batch: OutputBatch) -> None:
        self.task.add(_part(batch, self.at, self.width))

    def compare(self) -> LabelComparison:
        return self.task.compare()


def _places(names: Sequence[str], known: Sequence[str], width: int, output: str, report: ReadingReport) -> list[int]:
    """The position in the output of each target: by the names that the model knows, or else in their order."""
    expected = known or names
    if width != len(expected):
        values = counted(width, "value")
        raise Failure(
            "task", f"the output {output!r} has {values} for each row, and not one each for {listed(expected)}"
        )
    by_name = {key(name): at for at, name in enumerate(known)}
    if all(key(name) in by_name for name in names):
        return [by_name[key(name)] for name in names]
    if len(names) != width or any(key(name) in by_name for name in names):
        raise Failure(
            "labels",
            f"the model predicts {listed(known)}, and the labels are {listed(names)}. With --param target=A,B, name "
            f"some of the model's targets, or {width} other columns in their order",
        )
    report.notice(f"the model's {width} answers are compared with {listed(names)}, in this order")
    return list(range(width))


def _part(batch: OutputBatch, at: int, width: int) -> OutputBatch:
    """The outputs for one target. Scores are used if each target has one."""
    answers = batch.answers.reshape(len(batch.answers), -1)
    if answers.shape[1] != width:
        raise Failure("task", f"the size of the model's output varies; {SUPPORTED}")
    if batch.scores is None or batch.scores.shape[1] != width:
        return OutputBatch(answers[:, at])
    return OutputBatch(answers[:, at], batch.scores[:, [at]])


def _classes_of(part: OutputBatch) -> list[Any]:
    """The classes of one target: two if it has a boolean answer or a single score. Otherwise, none are known."""
    if part.answers.dtype.kind == "b":
        return [False, True]
    return [] if part.scores is None else [0, 1]
