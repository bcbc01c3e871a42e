"""Trains a model, and scores it on rows that it did not learn from.

Only the readers of the data see a warning from `report.warn`. All readers of the model see one from `warn_publicly`, so
such a warning must not quote the data.
"""

from __future__ import annotations

import io
import json
import math
from collections.abc import Callable, Mapping
from contextlib import nullcontext, redirect_stdout
from dataclasses import dataclass, field, replace
from typing import Any

import numpy as np

from polyshare.toolkit.data import scores
from polyshare.toolkit.data.report import ReadingReport, Topic, counted, listed
from polyshare.toolkit.data.scores import ClassScores, Finds, LabelledAnswers, Previous
from polyshare.toolkit.data.training.folds import Fold, with_every_class
from polyshare.toolkit.data.training.rows import Encoded, Rows
from polyshare.toolkit.data.training.series import group_columns
from polyshare.toolkit.programs.trainers.common import data
from polyshare.toolkit.programs.trainers.common.data import Refused

_TITLES = {"accuracy": "accuracy", "balanced_accuracy": "balanced accuracy", "r2": "R²", "rmse": "RMSE"}
_OF_CLASSES = {"roc_auc": "ROC AUC", "average_precision": "average precision"}
_PERIODS = 3  # parts of the latest rows, whose scores are compared
_UNSTEADY = {"accuracy": 0.1, "r2": 0.2}  # the difference between the parts' scores that gets a warning
_STANDARD_ERRORS = 4.5  # of a part's score; the parts hardly ever differ more by chance
_MIN_PART = 10  # rows
_SHOWN_CLASSES, _LONGEST_CLASS = 5, 50


@dataclass(frozen=True)
class FitRequest:
    """The rows and settings of one fit.

    A model that stops early finds its best number of boosting rounds or epochs on `held_out`. The final fit gets that
    number as `rounds` instead, and in `derived` the parameters with which the number was found.
    """

    trained: Rows
    held_out: Rows | None = None
    rounds: int | None = None
    derived: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True)
class Fitted:
    """A trained model. `predict` answers with labels or numbers. `rounds` is the best number of rounds or epochs.

    A classifier's `class_scores` answers with probabilities or logits. Their `classes` are those of the training rows,
    unless stated. `derived` has the parameters that the library derived from the limit on the rounds.
    """

    model: Any
    predict: Callable[[Any], np.ndarray]
    rounds: int = 0
    class_scores: Callable[[Any], np.ndarray] | None = None
    classes: np.ndarray | None = None
    derived: Mapping[str, Any] = field(default_factory=dict)


Fit = Callable[[FitRequest], Fitted]


def train(fit: Fit, rows: Encoded, *, stops_early: bool) -> tuple[Fitted, dict[str, float]]:
    """Train and score a model. Returns the result of the last call of `fit`, and its metrics.

    The scores are also added to the data report.
    """
    found: dict[str, LabelledAnswers] = {}
    if rows.validation is not None:
        method = f"the {counted(len(rows.validation.y), 'row')} of the validation files"
        rows.report.add(Topic.VALIDATION, method)
        rows.report.scored_on["validation"] = method
        final = fit(FitRequest(rows.train, _with_known_labels(rows.validation, rows)))
        found["validation"] = _answers(final, rows.train, rows.validation, rows)
    elif stops_early or rows.test is None:
        final, found = _validate(fit, rows, stops_early=stops_early)
    else:
        final = fit(FitRequest(rows.train))
    if rows.test is not None:
        found["test"] = _answers(final, rows.train, rows.test, rows)
        rows.report.scored_on["test"] = f"the {len(rows.test.y):,} rows of the test files"

    for split, held_out in (("validation", rows.validation), ("test", rows.test)):
        if held_out is not None and split in rows.previous:
            found[split] = replace(found[split], previous=Previous.of(held_out.y, rows.previous[split]))

    own = scores.metrics(final.predict(rows.train.x), rows.train.y, classifies=rows.classifies)
    metrics = {"train_rows": len(rows.train.y), "train_score": own[scores.main_metric(classifies=rows.classifies)]}
    for split, answers in found.items():
        prefix = "" if split == "test" else f"{split}_"
        if split in rows.report.optimistic:
            prefix = f"optimistic_{prefix}"
        metrics |= {prefix + name: value for name, value in answers.metrics().items()}
        metrics[f"{split}_rows"] = len(answers.true)
        _report_score(split, answers, rows.report)
        _report_classes(split, answers, rows)
        _report_previous(split, answers, rows)
    if found:
        split = "test" if "test" in found else "validation"
        evaluation = {"split": split, **found[split].counts(np.unique(rows.train.y))}
        (data.ROOT / "output/evaluation.json").write_text(json.dumps(evaluation) + "\n", "utf-8")
    return final, metrics


def _validate(fit: Fit, rows: Encoded, *, stops_early: bool) -> tuple[Fitted, dict[str, LabelledAnswers]]:
    """Fit and score a model for each fold of the training rows. Returns the final model, and the folds' answers."""
    folds = _folds(rows)
    if not folds:
        why = "there are too few rows, times or groups" if rows.split.holds_out else rows.split.reason
        rows.report.add(Topic.VALIDATION, f"none; {why}")
        return fit(FitRequest(rows.train)), {}
    parts, rounds = [], []
    for at, fold in enumerate(folds):
        trained, held_out = rows.train.take(fold.trained), rows.train.take(fold.held_out)
        print(f"validation {at + 1} of {len(folds)}: training on {len(trained.y)} rows")
        try:
            with _quiet() if at else nullcontext():  # the log's curves are those of the first fold
                fitted = fit(FitRequest(trained, held_out if stops_early else None))
        except Refused as error:
            rows.report.warn(f"there is no validation score, because a part of the rows is not enough: {error}")
            return fit(FitRequest(rows.train)), {}
        # The baseline comes from all rows. Holding out many rows of a class makes another class the most frequent in
        # the rest, so a fold's own baseline would score too low. With a split by time, it must not know later rows.
        parts.append(_answers(fitted, trained if rows.split.time else rows.train, held_out, rows))
        rounds.append(fitted.rounds)
    del trained, held_out
    rows.report.add(Topic.VALIDATION, rows.split.describe(folds))
    rows.report.scored_on["validation"] = rows.split.held_out_rows(folds)
    _check_steadiness(parts, folds, rows)
    if data.base() and rows.test is None:
        rows.report.optimistic.add("validation")
        rows.report.warn_publicly(
            "if the base model has learnt some of these rows, the score is too high: pass new rows as test"
        )
    lacks_little = rows.split.is_random and len(folds) == 1  # a random tenth is not worth a second long training
    if not (stops_early and lacks_little):
        print(f"training on all {len(rows.train.y)} rows")
        final = FitRequest(rows.train)
        if stops_early:
            final = replace(final, rounds=int(np.median(rounds)), derived=fitted.derived)
        with _quiet():
            fitted = fit(final)
    answers = scores.pooled(parts)
    if "train" in rows.previous:
        order = np.concatenate([fold.held_out for fold in folds])
        answers = replace(answers, previous=Previous.of(rows.train.y, rows.previous["train"][order]))
    return fitted, {"validation": answers}


def _folds(rows: Encoded) -> list[Fold]:
    y = rows.train.y
    folds = rows.split.folds(y, cross_validate=rows.test is None and rows.train.x.ndim == 2)
    if not rows.classifies:
        return folds
    complete = [with_every_class(fold, y) for fold in folds]
    lent = sum(len(new.trained) - len(old.trained) for old, new in zip(folds, complete, strict=True))
    if lent and not rows.split.is_random:
        rows.report.warn_publicly(
            "a class occurs only in the held-out time or group, so the score says little about it. If the rows are "
            "only sorted by their class, use --param split=random"
        )
    return [fold for fold in complete if len(fold.held_out)]


def _answers(fitted: Fitted, trained: Rows, held_out: Rows, rows: Encoded) -> LabelledAnswers:
    baseline = scores.baseline(trained.y, len(held_out.y), classifies=rows.classifies)
    answers = LabelledAnswers(held_out.y, np.ravel(fitted.predict(held_out.x)), baseline, rows.classifies)
    if not rows.classifies:
        return answers
    return replace(answers, scores=_class_scores(fitted, held_out, rows), positive=rows.positive)


def _class_scores(fitted: Fitted, held_out: Rows, rows: Encoded) -> ClassScores | None:
    classes = np.unique(rows.train.y) if fitted.classes is None else fitted.classes
    if fitted.class_scores is None or len(held_out.y) * len(classes) > scores.MAX_CLASS_SCORES:
        return None
    return ClassScores.of(classes, np.asarray(fitted.class_scores(held_out.x)))


def _with_known_labels(held_out: Rows, rows: Encoded) -> Rows:
    """The held-out rows whose labels occur in the training rows. A loss can't be computed for the others."""
    if not rows.classifies:
        return held_out
    return held_out.take(np.flatnonzero(np.isin(held_out.y, rows.train.y)))


def _report_score(split: str, answers: LabelledAnswers, report: ReadingReport) -> None:
    found = answers.metrics()
    shown = _with_baselines(found, _TITLES)
    baseline = "the most frequent class" if answers.classifies else "the mean"
    report.add(
        Topic.SCORE, f"{', '.join(shown)} on {counted(len(answers.true), f'{split} row')}; the baseline is {baseline}"
    )
    if len(np.unique(answers.true)) == 1:
        report.warn_publicly(f"all {split} rows have the same target, so their score says little")
    elif not answers.beats_baseline():
        report.warn_publicly(f"on the {split} rows, the model is no better than always answering {baseline}")
    elif found.get("r2", 1) <= 0:
        report.warn_publicly(f"R² on the {split} rows is not above 0: the model explains none of their differences")


def _report_classes(split: str, answers: LabelledAnswers, rows: Encoded) -> None:
    """Add a classifier's ROC AUC, average precision, and the recall and precision of its classes to the report.

    Accuracy says little about a rare class. The classes with the lowest recall come first.
    """
    if not answers.classifies:
        return
    if shown := _with_baselines(answers.metrics(), _OF_CLASSES):
        meaning = "ROC AUC and average precision are means over the classes"
        if answers.positive is not None:
            meaning = f"the positive class is {_named(answers.positive)}"
        rows.report.add(Topic.SCORE, f"{', '.join(shown)} on the {split} rows; {meaning}")
    classes = np.intersect1d(answers.true, rows.train.y)  # the other labels are no classes of the model
    each = {label: Finds.of(answers.predicted, answers.true, label).metrics() for label in classes}
    worst_first = sorted(each, key=lambda label: each[label]["recall"])
    pairs = (f"{_named(label)} {each[label]['recall']:.3f} / {each[label]['precision']:.3f}" for label in worst_first)
    rows.report.add(Topic.SCORE, f"recall / precision on the {split} rows: {listed(pairs, _SHOWN_CLASSES)}")


def _report_previous(split: str, answers: LabelledAnswers, rows: Encoded) -> None:
    repeated = answers.against_previous()
    if repeated is None:
        return
    found = repeated.metrics()
    shown = [f"{title} {_rounded(name, found[f'{name}_baseline'])}" for name, title in _TITLES.items() if name in found]
    series = rows.rules.get("series", {})
    names = [repr(name) for name in group_columns(series)]
    if series.get("by_file"):
        names.append("file")
    group = " and ".join(names)
    value = f"the previous value of the same {group}" if group else "the previous value"
    count = counted(len(repeated.true), f"{split} row")
    rows.report.add(Topic.SCORE, f"repeating {value} gets {', '.join(shown)} on {count}")
    if answers.beats_baseline() and answers.loses_to_previous():
        rows.report.warn_publicly(
            f"on the {split} rows, the model is no better than repeating {value}. If that value is known at the time "
            "of a prediction, add it as a column"
        )


def _with_baselines(found: dict[str, float], titles: dict[str, str]) -> list[str]:
    return [
        f"{title} {_rounded(name, found[name])} (baseline {_rounded(name, found[f'{name}_baseline'])})"
        for name, title in titles.items()
        if name in found
    ]


def _named(label: Any) -> str:
    return repr(str(label)[:_LONGEST_CLASS])


def _check_steadiness(parts: list[LabelledAnswers], folds: list[Fold], rows: Encoded) -> None:
    """Warn if the score depends much on the period or on the groups, since the next ones will differ again."""
    if rows.split.is_random:
        return
    everything = scores.pooled(parts)
    if time := rows.split.time:
        times = np.concatenate([time.values[fold.held_out] for fold in folds])
        parts = [everything.take(period) for period in np.array_split(np.argsort(times, kind="stable"), _PERIODS)]
    name = scores.main_metric(classifies=rows.classifies)
    found = [part.metrics()[name] for part in parts if len(part.true) >= _MIN_PART]
    by_chance = _STANDARD_ERRORS * everything.noise() * math.sqrt(len(parts))
    if found and np.ptp(found) > max(_UNSTEADY[name], by_chance):
        what = "periods" if time else "folds"
        rows.report.warn_publicly(
            f"the score is unsteady: the {what} of the validation get {_TITLES[name]} {min(found):.2f} to "
            f"{max(found):.2f}. New rows can differ as much"
        )


def _rounded(name: str, value: float) -> str:
    if abs(value) >= 1000:
        return f"{value:,.0f}"
    return f"{value:.4g}" if name == "rmse" else f"{value:z.3f}"


def _quiet() -> redirect_stdout[io.StringIO]:
    return redirect_stdout(io.StringIO())
