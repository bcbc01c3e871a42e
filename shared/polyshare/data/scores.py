"""The metrics of a model's answers, and those of its baseline."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

import numpy as np

_MOST_CLASSES = 30  # of a confusion matrix
_LEAST_GAIN = 0.02  # the share of the baseline's error that a useful model removes
_STANDARD_ERRORS = 2.5  # a smaller gain can be luck
_CLEAR_GAIN = 0.3  # this share counts even on few rows


@dataclass(frozen=True)
class Answers:
    """The true labels of some rows, and the answers of a model and of its baseline."""

    true: np.ndarray
    predicted: np.ndarray
    baseline: np.ndarray
    classifies: bool

    def take(self, rows: np.ndarray) -> Answers:
        return Answers(self.true[rows], self.predicted[rows], self.baseline[rows], self.classifies)

    def metrics(self) -> dict[str, float]:
        """Each metric, and that of the baseline as NAME_baseline."""
        found = metrics(self.predicted, self.true, classifies=self.classifies)
        trivial = metrics(self.baseline, self.true, classifies=self.classifies)
        return found | {f"{name}_baseline": value for name, value in trivial.items()}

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
        score = self.metrics()[main_metric(classifies=self.classifies)]
        spread = math.sqrt(score * (1 - score)) if self.classifies else 2 * min(1.0, 1 - score)
        return spread / math.sqrt(len(self.true))

    def counts(self, classes: np.ndarray) -> dict[str, Any]:
        """A confusion matrix or a histogram of the residuals. Neither shows a row."""
        if self.classifies:
            return _confusion(self.predicted, self.true, classes)
        return _residuals(self.predicted, self.true)


@dataclass(frozen=True)
class Tally:
    """Counts for each class that is a label or an answer."""

    rows: np.ndarray
    answers: np.ndarray
    hits: np.ndarray
    mistakes: np.ndarray  # the positions of the true classes and of the predicted ones: (2, wrong rows)

    @classmethod
    def of(cls, predicted: np.ndarray, true: np.ndarray) -> Tally:
        classes = np.union1d(true, predicted)
        pairs = np.searchsorted(classes, np.stack([true, predicted]))
        labels, answers = pairs
        is_hit = labels == answers
        count = partial(np.bincount, minlength=len(classes))
        return cls(count(labels), count(answers), count(labels[is_hit]), pairs[:, ~is_hit])


def pooled(parts: Sequence[Answers]) -> Answers:
    true = np.concatenate([part.true for part in parts])
    predicted = np.concatenate([part.predicted for part in parts])
    return Answers(true, predicted, np.concatenate([part.baseline for part in parts]), parts[0].classifies)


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
    """As in scikit-learn, a class that is only predicted counts in F1, and not in the balanced accuracy."""
    tally = Tally.of(predicted, true)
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


def _is_smaller(errors: np.ndarray, trivial: np.ndarray) -> bool:
    gains = trivial - errors
    noise = np.std(gains) / math.sqrt(len(gains))
    return _is_gain(np.mean(gains), noise, np.mean(trivial))


def _is_gain(gain: float, noise: float, trivial_error: float) -> bool:
    needed = np.clip(_STANDARD_ERRORS * noise, _LEAST_GAIN * trivial_error, _CLEAR_GAIN * trivial_error)
    return bool(gain > needed)


def _confusion(predicted: np.ndarray, true: np.ndarray, classes: np.ndarray) -> dict[str, Any]:
    """Rows by true and predicted class. Classes beyond the most frequent ones, and unknown labels, count as one."""
    frequency = Counter(true.tolist())
    kept = sorted(sorted(classes.tolist(), key=lambda one: -frequency[one])[:_MOST_CLASSES])
    places = {one: at for at, one in enumerate(kept)}
    matrix = np.zeros((len(kept) + 1, len(kept) + 1), int)
    for (label, answer), count in Counter(zip(true.tolist(), predicted.tolist(), strict=True)).items():
        matrix[places.get(label, -1), places.get(answer, -1)] += count
    names = [str(one) for one in kept]
    if matrix[-1].any() or matrix[:, -1].any():
        names.append("(other)")
    return {"classes": names, "confusion": matrix[: len(names), : len(names)].tolist()}


def _residuals(predicted: np.ndarray, true: np.ndarray) -> dict[str, Any]:
    """A histogram of true minus predicted values, with zero in its middle."""
    residuals = true - predicted.astype(np.float64)
    residuals = residuals[np.abs(residuals) < 1e300]  # without NaN, and with a finite range
    largest = float(np.abs(residuals).max(initial=0.0)) or 1.0
    counts, edges = np.histogram(residuals, 21, (-largest, largest))
    return {"edges": edges.tolist(), "residuals": counts.tolist()}
