"""Computes the metrics of a model's answers, and compares them with those of a trivial baseline.

The baseline always answers the most frequent class, or the mean. For rows in time, repeating the previous row's label
is a second comparison.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

import numpy as np

from polyshare.toolkit.data.previous import NONE

MAX_CLASS_SCORES = 50_000_000  # rows times classes; more would take too much memory
_MOST_CLASSES = 30  # of a confusion matrix
_LEAST_GAIN = 0.02  # the share of the baseline's error that a useful model removes
_STANDARD_ERRORS = 2.5  # a smaller gain can be luck
_CLEAR_GAIN = 0.3  # a model that removes this share of the error is useful even on few rows
_ROUNDING = 0.01  # of a sum of probabilities in float16
_LARGEST_LOGIT = 1e300  # the difference of two is finite


@dataclass(frozen=True)
class ClassScores:
    """For each row, a number for each of the `classes`. It is larger the more likely the class is."""

    classes: np.ndarray
    values: np.ndarray

    @classmethod
    def of(cls, classes: np.ndarray, outputs: np.ndarray) -> ClassScores:
        """Make scores from a model's probabilities or logits.

        A single output in each row belongs to the second class.
        """
        values = outputs.reshape(len(outputs), -1)
        if values.shape[1] == 1:
            second = values[:, 0].astype(np.float64)
        elif values.min() >= 0 and np.allclose(values.sum(axis=1), 1, atol=_ROUNDING):
            return cls(classes, values)
        elif values.shape[1] == 2:  # their probabilities would round to 0 and 1
            second = np.diff(_finite(values))[:, 0]
        else:
            return cls(classes, _softmax(_finite(values)))
        return cls(classes, np.column_stack([-second, second]))

    def of_class(self, label: Any) -> np.ndarray:
        """The scores of one class. A class that the model doesn't know has the same score in all rows."""
        places = np.flatnonzero(self.classes == label)
        return self.values[:, places[0]] if len(places) else np.zeros(len(self.values))


@dataclass(frozen=True)
class Previous:
    """The label of the row before each row. The first row of a series has none, and its value means nothing."""

    values: np.ndarray
    is_known: np.ndarray

    @classmethod
    def of(cls, labels: np.ndarray, rows: np.ndarray) -> Previous:
        """Look up the previous labels. `rows` has the position of the row before each row (see previous.py)."""
        return cls(labels[rows], rows != NONE)


@dataclass(frozen=True)
class LabelledAnswers:
    """The true labels of some rows, and the answers of a model and of its baseline."""

    true: np.ndarray
    predicted: np.ndarray
    baseline: np.ndarray
    classifies: bool
    scores: ClassScores | None = None
    positive: Any = None  # the class that the model is meant to find, if there are two
    previous: Previous | None = None  # if the rows have an order in time

    def take(self, rows: np.ndarray) -> LabelledAnswers:
        return replace(
            self,
            true=self.true[rows],
            predicted=self.predicted[rows],
            baseline=self.baseline[rows],
            scores=self.scores and replace(self.scores, values=self.scores.values[rows]),
            previous=self.previous and Previous(self.previous.values[rows], self.previous.is_known[rows]),
        )

    def metrics(self) -> dict[str, float]:
        """The model's metrics by name.

        The baseline's are named NAME_baseline, and the previous value's NAME_previous.
        """
        found = self._of_answers(self.predicted)
        trivial = self._of_answers(self.baseline)
        if rankings := list(self.rankings()):
            found |= _mean_of([one.metrics() for one in rankings])
            trivial |= _mean_of([one.trivial_metrics() for one in rankings])
        found |= {f"{name}_baseline": value for name, value in trivial.items()}
        if repeated := self.against_previous():
            found |= {f"{name}_previous": value for name, value in repeated._of_answers(repeated.baseline).items()}
        return found

    def rankings(self) -> Iterator[ScoreCounts]:
        """The score counts of the positive class, or else of each class that occurs.

        A class is skipped unless some rows have it and some don't.
        """
        if self.scores is None:
            return
        for label in np.unique(self.true) if self.positive is None else [self.positive]:
            is_member = self.true == label
            if is_member.any() and not is_member.all():
                yield ScoreCounts.of(is_member, self.scores.of_class(label))

    def against_previous(self) -> LabelledAnswers | None:
        """The rows that have a previous value, with that value as their baseline; None if there are none."""
        if self.previous is None or not self.previous.is_known.any():
            return None
        repeated = replace(self, baseline=self.previous.values, scores=None, previous=None)
        return repeated.take(self.previous.is_known)

    def loses_to_previous(self) -> bool:
        """Whether the previous value is a useful answer, and the model's answers are no better."""
        if self.previous is None or (repeated := self.against_previous()) is None:
            return False
        trivial = self.baseline[self.previous.is_known]
        previous_as_model = replace(repeated, predicted=repeated.baseline, baseline=trivial)
        return previous_as_model.beats_baseline() and not repeated.beats_baseline()

    def beats_baseline(self) -> bool:
        """Whether the model's errors are smaller than the baseline's, by more than luck would explain."""
        if not self.classifies:
            return _is_smaller((self.predicted - self.true) ** 2, (self.baseline - self.true) ** 2)
        wrong, trivially_wrong = 1.0 * (self.predicted != self.true), 1.0 * (self.baseline != self.true)
        if _is_smaller(wrong, trivially_wrong):
            return True
        # A model that finds a rare class is useful, even if it makes more mistakes.
        _, classes, counts = np.unique(self.true, return_inverse=True, return_counts=True)
        rates = np.bincount(classes, wrong) / counts
        noise = math.sqrt(np.sum(rates * (1 - rates) / counts)) / len(counts)
        trivial_rate = float(np.mean(np.bincount(classes, trivially_wrong) / counts))
        return _is_gain(trivial_rate - rates.mean(), noise, trivial_rate)

    def noise(self) -> float:
        """About the standard error of the main metric."""
        score = self._of_answers(self.predicted)[main_metric(classifies=self.classifies)]
        spread = math.sqrt(score * (1 - score)) if self.classifies else 2 * min(1.0, 1 - score)
        return spread / math.sqrt(len(self.true))

    def counts(self, classes: np.ndarray) -> dict[str, Any]:
        """A confusion matrix or a histogram of the residuals. Neither shows a row."""
        if self.classifies:
            return _confusion(self.predicted, self.true, classes)
        return _residuals(self.predicted, self.true)

    def _of_answers(self, predicted: np.ndarray) -> dict[str, float]:
        found = metrics(predicted, self.true, classifies=self.classifies)
        if self.positive is None or self.positive not in self.true:
            return found
        return found | Finds.of(predicted, self.true, self.positive).metrics()


@dataclass(frozen=True)
class Finds:
    """The numbers of rows that have one class as their label, as their answer, and as both."""

    rows: int
    answers: int
    hits: int

    @classmethod
    def of(cls, predicted: np.ndarray, true: np.ndarray, label: Any) -> Finds:
        """Count the rows for the class `label`, which must occur in `true`."""
        is_label, is_answer = true == label, predicted == label
        return cls(int(is_label.sum()), int(is_answer.sum()), int(np.sum(is_label & is_answer)))

    def metrics(self) -> dict[str, float]:
        """The class's recall and precision. As in scikit-learn, a class that is never predicted has precision 0."""
        return {"recall": self.hits / self.rows, "precision": self.hits / max(self.answers, 1)}


@dataclass(frozen=True)
class ScoreCounts:
    """The numbers of rows of one class, and of the other rows, that have each score. The highest score comes first."""

    members: np.ndarray
    others: np.ndarray

    @classmethod
    def of(cls, is_member: np.ndarray, scores: np.ndarray) -> ScoreCounts:
        different, places = np.unique(scores, return_inverse=True)
        count = partial(np.bincount, minlength=len(different))
        return cls(count(places[is_member])[::-1], count(places[~is_member])[::-1])

    def metrics(self) -> dict[str, float]:
        precisions = np.cumsum(self.members) / np.cumsum(self.members + self.others)
        return {
            "roc_auc": float(np.average(share_above(self.members), weights=self.others)),
            "average_precision": float(np.average(precisions, weights=self.members)),
        }

    def trivial_metrics(self) -> dict[str, float]:
        """The metrics of a model that gives all rows the same score."""
        return ScoreCounts(self.members.sum(keepdims=True), self.others.sum(keepdims=True)).metrics()


@dataclass(frozen=True)
class ClassCounts:
    """Counts for each class that is a label or an answer."""

    rows: np.ndarray
    answers: np.ndarray
    hits: np.ndarray
    mistakes: np.ndarray  # the positions of the true classes and of the predicted ones: (2, wrong rows)

    @classmethod
    def of(cls, predicted: np.ndarray, true: np.ndarray) -> ClassCounts:
        classes, pairs = _numbered(predicted, true)
        labels, answers = pairs
        is_hit = labels == answers
        count = partial(np.bincount, minlength=len(classes))
        return cls(count(labels), count(answers), count(labels[is_hit]), pairs[:, ~is_hit])


def pooled(parts: Sequence[LabelledAnswers]) -> LabelledAnswers:
    """The answers of models with the same classes, without the previous values."""
    true = np.concatenate([part.true for part in parts])
    predicted = np.concatenate([part.predicted for part in parts])
    trivial = np.concatenate([part.baseline for part in parts])
    first = parts[0]
    scores = None
    if first.scores:
        scores = replace(first.scores, values=np.concatenate([part.scores.values for part in parts if part.scores]))
    return LabelledAnswers(true, predicted, trivial, first.classifies, scores, first.positive)


def share_above(counts: np.ndarray) -> np.ndarray:
    """For each score of a ScoreCounts, the share of the counted rows that have a higher one. Ties count half."""
    return np.asarray((np.cumsum(counts) - counts / 2) / counts.sum())


def baseline(trained: np.ndarray, count: int, *, classifies: bool) -> np.ndarray:
    """The answers to `count` rows of a trivial model of the labels `trained`: their most frequent class, or mean."""
    if classifies:
        classes, counts = np.unique(trained, return_counts=True)
        return np.repeat(classes[np.argmax(counts)], count)
    return np.repeat(np.mean(trained, dtype=np.float64), count)


def main_metric(*, classifies: bool) -> str:
    return "accuracy" if classifies else "r2"


def metrics(predicted: np.ndarray, true: np.ndarray, *, classifies: bool) -> dict[str, float]:
    found = _of_classes(predicted, true) if classifies else _of_quantities(predicted, true)
    return {name: float(value) for name, value in found.items()}


def _of_classes(predicted: np.ndarray, true: np.ndarray) -> dict[str, Any]:
    """The metrics of a classifier.

    As in scikit-learn, a class that is only predicted counts in F1, and not in the balanced accuracy.
    """
    tally = ClassCounts.of(predicted, true)
    occurs = tally.rows > 0
    return {
        "accuracy": tally.hits.sum() / len(true),
        "balanced_accuracy": np.mean(tally.hits[occurs] / tally.rows[occurs]),
        "f1": np.mean(2 * tally.hits / (tally.rows + tally.answers)),
    }


def _of_quantities(predicted: np.ndarray, true: np.ndarray) -> dict[str, Any]:
    errors = np.asarray(predicted, np.float64) - true
    squares = math.fsum(errors**2)
    r2 = float(squares == 0)  # if all rows have the same value, as in scikit-learn
    if np.ptp(true):
        r2 = 1 - squares / math.fsum((true - np.mean(true, dtype=np.float64)) ** 2)
    return {"r2": r2, "mae": np.mean(np.abs(errors)), "rmse": math.sqrt(squares / len(true))}


def _mean_of(parts: Sequence[dict[str, float]]) -> dict[str, float]:
    return {name: math.fsum(part[name] for part in parts) / len(parts) for name in parts[0]}


def _finite(logits: np.ndarray) -> np.ndarray:
    return np.asarray(np.clip(logits.astype(np.float64), -_LARGEST_LOGIT, _LARGEST_LOGIT))


def _softmax(logits: np.ndarray) -> np.ndarray:
    powers = np.exp(logits - logits.max(axis=1, keepdims=True))
    return np.asarray(powers / powers.sum(axis=1, keepdims=True))


def _is_smaller(errors: np.ndarray, trivial: np.ndarray) -> bool:
    gains = trivial - errors
    noise = np.std(gains) / math.sqrt(len(gains))
    return _is_gain(np.mean(gains), noise, np.mean(trivial))


def _is_gain(gain: float, noise: float, trivial_error: float) -> bool:
    """Whether a reduction of the baseline's error is large enough to count. `noise` is its standard error."""
    needed = np.clip(_STANDARD_ERRORS * noise, _LEAST_GAIN * trivial_error, _CLEAR_GAIN * trivial_error)
    return bool(gain > needed)


def _confusion(predicted: np.ndarray, true: np.ndarray, classes: np.ndarray) -> dict[str, Any]:
    """Rows by true and predicted class. Classes beyond the most frequent ones, and unknown labels, count as one."""
    found, (labels, answers) = _numbered(predicted, true)
    frequency = dict(zip(found.tolist(), np.bincount(labels, minlength=len(found)).tolist(), strict=True))
    kept = sorted(sorted(classes.tolist(), key=lambda one: -frequency.get(one, 0))[:_MOST_CLASSES])
    by_class = {one: at for at, one in enumerate(kept)}
    places = np.array([by_class.get(one, -1) for one in frequency], int)
    matrix = np.zeros((len(kept) + 1, len(kept) + 1), int)
    np.add.at(matrix, (places[labels], places[answers]), 1)
    names = [str(one) for one in kept]
    if matrix[-1].any() or matrix[:, -1].any():
        names.append("(other)")
    return {"classes": names, "confusion": matrix[: len(names), : len(names)].tolist()}


def _numbered(predicted: np.ndarray, true: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """The classes that occur, and the positions of each row's label and answer among them: (2, rows)."""
    both = np.stack([true, predicted])
    if both.dtype.kind == "i" and 0 <= both.min(initial=0) <= both.max(initial=0) < both.size:  # no need to sort
        occurs = np.bincount(both.ravel()) > 0
        return np.flatnonzero(occurs), (np.cumsum(occurs) - 1)[both]
    classes = np.unique(both)
    return classes, np.searchsorted(classes, both)


def _residuals(predicted: np.ndarray, true: np.ndarray) -> dict[str, Any]:
    """A histogram of true minus predicted values, with zero in its middle."""
    residuals = true - predicted.astype(np.float64)
    residuals = residuals[np.abs(residuals) < 1e300]  # without NaN, and with a finite range
    largest = float(np.abs(residuals).max(initial=0.0)) or 1.0
    counts, edges = np.histogram(residuals, 21, (-largest, largest))
    return {"edges": edges.tolist(), "residuals": counts.tolist()}
