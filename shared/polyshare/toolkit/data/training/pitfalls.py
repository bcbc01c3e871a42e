"""Warns of columns that give away the target, and so make a score misleading."""

from __future__ import annotations

import numpy as np

from polyshare.toolkit.data.encoding import Encoding, kind_of
from polyshare.toolkit.data.report import ReadingReport, as_typed, listed
from polyshare.toolkit.data.training.neighbours import ComparableLabels

_MIN_ROWS = 50  # fewer rows can fit by chance
_SAMPLE = 2000
_MAX_COLUMNS = 1000
_GIVEAWAY = 0.04  # the error of one column alone, as a share of the error of guessing
_MIN_ERRORS_OF_GUESSING = 20  # rows; a class with fewer rows can be apart by chance
_EXACT = 1e-3  # the error of a sum of columns, as a share of the target's standard deviation
_MAX_SUMMED = 100  # features; with more, no sum is searched


def check_giveaways(
    encoding: Encoding, x: np.ndarray, y: np.ndarray, report: ReadingReport, *, classifies: bool, time: str | None
) -> None:
    """Warn of columns from which the target can be read or added up. `x` has the first features of `encoding`.

    The column `time` is exempt: every target that changes slowly follows from it, and the split allows for that.
    """
    if len(y) < _MIN_ROWS:
        return
    rows = np.random.default_rng(0).choice(len(y), min(len(y), _SAMPLE), replace=False)
    features: dict[str, list[int]] = {}
    for at, one in enumerate(encoding[: min(x.shape[1], _MAX_COLUMNS)]):
        if one["column"] != time and "wave" not in one:
            features.setdefault(one["column"], []).append(at)
    if not features or len({one["column"] for one in encoding} - {time}) < 2:  # a model needs its only column
        return
    sample, labels = x[rows], ComparableLabels(y[rows], classifies=classifies)
    found = [name for name, places in features.items() if _decides(sample[:, places], labels)]
    if not found and not classifies:
        found = _summands(encoding, sample, y[rows])
    if found:
        report.warn_publicly(
            f"the target follows almost exactly from {listed(map(repr, found))}. If that is not known when the model "
            f"is used, the score is too high (--param drop={as_typed(','.join(found[:8]))})"
        )


def number_columns(encoding: Encoding, x: np.ndarray) -> dict[str, np.ndarray]:
    return {one["column"]: x[:, at] for at, one in enumerate(encoding) if kind_of(one) == "numbers"}


def _decides(x: np.ndarray, labels: ComparableLabels) -> bool:
    """Whether rows have almost the same label as the next row in the order of these features."""
    if labels.error_of_guessing * len(x) < _MIN_ERRORS_OF_GUESSING / 2:
        return False
    order = np.lexsort(x.T)
    return bool(labels.errors(order[:-1], order[1:]).mean() < _GIVEAWAY * labels.error_of_guessing)


def _summands(encoding: Encoding, x: np.ndarray, y: np.ndarray) -> list[str]:
    """The columns of which the target is a weighted sum; none if there is no such sum."""
    columns = number_columns(encoding, x)
    if not columns or len(columns) > min(_MAX_SUMMED, len(y) / 4):
        return []
    terms = np.column_stack(list(columns.values()))
    complete = np.isfinite(terms).all(axis=1)
    if complete.sum() < _MIN_ROWS:
        return []
    terms, y = terms[complete] - terms[complete].mean(axis=0), y[complete] - y[complete].mean()
    weights = np.linalg.lstsq(terms, y, rcond=None)[0]
    tolerance = _EXACT * np.std(y)
    if not np.std(terms @ weights - y) < tolerance:
        return []
    shares = np.abs(weights) * terms.std(axis=0)
    return [name for name, share in zip(columns, shares, strict=True) if share > tolerance]
