"""Runs a translation (an ONNX model) on a dataset and scores its answers, inside the sandbox of an evaluation job."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import numpy as np

from polyshare.toolkit.data.report import Line, ReadingReport, Topic, Totals, counted
from polyshare.toolkit.data.scores import LabelledAnswers, Previous
from polyshare.toolkit.inference.evaluation import dataset, groups, result, seen, targets
from polyshare.toolkit.inference.evaluation.comparison import LabelComparison
from polyshare.toolkit.inference.evaluation.failure import Failure, reported_as
from polyshare.toolkit.inference.evaluation.output import OutputBatch, ScoredOutput
from polyshare.toolkit.inference.evaluation.request import ScoringRequest
from polyshare.toolkit.inference.evaluation.rows import LabelledRows
from polyshare.toolkit.inference.predictor import Predictor
from polyshare.toolkit.inference.session import RunFailed

SCHEMA = "polyshare/evaluation/1"
SEEN, EQUAL, UNSEEN, COMMON = APART = "seen", "equal", "unseen", "common"  # keys that evaluation.json leaves out
_MAX_LINE = 1000  # characters; the limit keeps the result below 1 MiB


@dataclass(frozen=True)
class Champion:
    """A second translation, with which the evaluated one is compared.

    The fields are its folder, its options, and the folders of the datasets that it was trained on.
    """

    model: Path
    request: ScoringRequest
    trained: Sequence[Path]


def evaluate(
    model: Path, data: Path, request: ScoringRequest, trained: Sequence[Path] = (), champion: Champion | None = None
) -> dict[str, Any]:
    """The content of evaluation.json for a translation's folder and a dataset's folder. Raises Failure.

    `trained` are the folders of the datasets that the model was trained on. With these, the result can have further
    keys. SEEN counts the scored rows that were also in the training. UNSEEN has the metrics of the other rows, if there
    are enough. EQUAL counts rows that are in both datasets, but perhaps only by chance. With a `champion`, COMMON has
    the metrics of both models on the rows that neither was trained on.
    """
    report = Totals()
    findings = ReadingReport()  # separate from `report`, whose many warnings about rows could crowd these out
    predictor, output, rows = _load(model, data, request, report)
    by_group = {} if rows.groups is None else groups.rows_by_group(rows.groups, request.by or "")

    comparisons = _compare(rows, output, request, findings)
    answers = [_with_previous(one.answers, rows) for one in comparisons]
    names = [labels.name for labels in rows.labels]
    for name, own in zip(names, answers, strict=True):
        _warn_of_trivial(own, f"for {name!r}, the model" if len(names) > 1 else "the model", findings)
    if len(comparisons) == 1:
        details = result.details(comparisons[0], findings)
    else:
        details = {"targets": result.of_each_target(names, answers, findings)}

    new = np.arange(len(rows))
    if trained:
        details[SEEN], new = seen.find(rows, data, trained, list(predictor.columns), request)
        if details[SEEN] and len(new) >= seen.MIN_UNSEEN:
            details[UNSEEN] = result.on_rows(answers, new)
        if not details[SEEN] and len(new) < len(rows):
            details[EQUAL] = len(rows) - len(new)
    if champion:
        details[COMMON] = _on_common_rows(champion, data, rows, comparisons, new)
    if report.unscored:
        details["unscored_files"] = report.unscored

    inherited = rows.inherited | comparisons[0].inherited
    return {
        "schema": SCHEMA,
        "task": "classification" if answers[0].classifies else "regression",
        "target": rows.target[:_MAX_LINE],
        "rows": len(rows),
        "inherited": {name: value[:_MAX_LINE] for name, value in inherited.items()},
        "scores": result.of_targets(answers),
        **details,
        "by": request.by,
        "groups": [result.of_group(name, answers, positions) for name, positions in by_group.items()],
        **_remarks([*findings.text(), *predictor.notices(report)]),
    }


def _load(
    model: Path, data: Path, request: ScoringRequest, report: ReadingReport
) -> tuple[Predictor, ScoredOutput, LabelledRows]:
    with reported_as("model"):
        predictor = Predictor(model / "model.onnx", request.rules, threads=1)  # an evaluation job gets one core
    output = ScoredOutput.of(predictor, request.rules, model / "certificate.json")
    with reported_as("data"):
        rows = dataset.read(data, predictor, request, report)
    _check_count(rows, request.least_rows)
    return predictor, output, rows


def _on_common_rows(
    champion: Champion, data: Path, rows: LabelledRows, own: Sequence[LabelComparison], new: np.ndarray
) -> dict[str, Any]:
    """Score both models on the rows that neither was trained on. With too few such rows, there are no scores.

    `new` has the positions of the rows that the evaluated model has not seen.
    """
    predictor, output, its_rows = _load(champion.model, data, champion.request, Totals())
    if (its_rows.target, its_rows.files, len(its_rows)) != (rows.target, rows.files, len(rows)):
        raise Failure("labels", "the two models have different labels or rows: choose them with --param target=COLUMN")
    rival_seen = 0
    if champion.trained:
        rival_seen, its_new = seen.find(its_rows, data, champion.trained, list(predictor.columns), champion.request)
        new = np.intersect1d(new, its_new)
    found = {"rows": len(new), "rival_seen": rival_seen, "scores": {}}
    if len(new) < seen.MIN_UNSEEN:
        return found
    own_scores = _on_rows(own, new)
    its_scores = _on_rows(_compare(its_rows, output, champion.request, ReadingReport()), new)
    return found | {"scores": {name: [own_scores[name], its_scores[name]] for name in own_scores if name in its_scores}}


def _on_rows(comparisons: Sequence[LabelComparison], rows: np.ndarray) -> dict[str, float]:
    found = result.on_rows([one.answers for one in comparisons], rows)
    if len(comparisons) == 1 and comparisons[0].answers.classifies:
        found |= result.of_classes_on_rows(comparisons[0], rows)
    return found


def _check_count(rows: LabelledRows, least: int) -> None:
    count = len(rows)
    if not count and len(rows.labels) > 1:
        raise Failure("labels", "no row has a label for all targets: evaluate each with --param target=COLUMN")
    if not count:
        raise Failure("labels", f"{rows.labels[0].origin} has no labels: add them, or use --param target=COLUMN")
    if count < least:
        raise Failure("rows", f"the data have {counted(count, 'row')} with a label; the evaluation needs {least:,}")


def _compare(
    rows: LabelledRows, output: ScoredOutput, request: ScoringRequest, findings: ReadingReport
) -> list[LabelComparison]:
    """Run the model, and put its answers beside the labels of each target."""
    with reported_as("inputs"), reported_as("model", RunFailed):
        batches = _batches(rows, output)
        first = next(batches)
        collectors = targets.collectors(output, first, rows.labels, request, findings)
        for batch in itertools.chain([first], batches):
            for collector in collectors:
                collector.add(batch)
    found = [collector.compare() for collector in collectors]
    if len({one.answers.classifies for one in found}) > 1:
        raise Failure(
            "task", "some targets have classes, and others quantities: evaluate each with --param target=COLUMN"
        )
    return found


def _batches(rows: LabelledRows, output: ScoredOutput) -> Iterator[OutputBatch]:
    for count, runs in rows.answer():
        batches = list(map(output.batch, runs))
        if (answered := sum(len(batch.answers) for batch in batches)) != count:
            raise Failure(
                "model", f"the model gives {counted(answered, 'answer')} to {counted(count, 'row')}: each row needs one"
            )
        yield from (batch for batch in batches if len(batch.answers))


def _with_previous(answers: LabelledAnswers, rows: LabelledRows) -> LabelledAnswers:
    return answers if rows.previous is None else replace(answers, previous=Previous.of(answers.true, rows.previous))


def _warn_of_trivial(answers: LabelledAnswers, subject: str, findings: ReadingReport) -> None:
    if not answers.beats_baseline():
        trivial = "the most frequent class" if answers.classifies else "the mean"
        findings.warn(f"{subject} is no better than always answering {trivial}")
    elif answers.loses_to_previous():
        findings.warn(f"{subject} is no better than repeating the previous value")


def _remarks(reported: list[str]) -> dict[str, list[str]]:
    """Sort the lines of a report into notices and warnings, and remove the prefixes "notice" and "warning"."""
    notices, warnings = [], []
    for reported_line in dict.fromkeys(reported):
        line = Line.parse(reported_line[:_MAX_LINE])
        if line.is_warning:
            warnings.append(line.text)
        else:
            notices.append(line.text if line.topic == Topic.NOTICE else str(line))
    return {"notices": notices, "warnings": warnings}
