"""Warns of columns that make a score misleading: those that give away the target, and codes for missing values."""

from __future__ import annotations

import re
from collections.abc import Collection

import numpy as np

from polyshare.data.encoding import Encoding, kind_of
from polyshare.data.report import Report, as_typed, counted, listed
from polyshare.data.training.neighbours import Labels

_MIN_ROWS = 50  # fewer rows can fit by chance
_SAMPLE = 2000
_MAX_COLUMNS = 1000
_GIVEAWAY = 0.04  # the error of one column alone, as a share of the error of guessing
_MIN_ERRORS_OF_GUESSING = 20  # rows; a class with fewer rows can be apart by chance
_EXACT = 1e-3  # the error of a sum of columns, as a share of the target's standard deviation
_MAX_SUMMED = 100  # features; with more, no sum is searched
_CODE = re.compile(r"-?(9+[89]|8{3,}|7{3,})(\.9+)?|-9|-[1-9]0{2,}|-?3276[78]|65535|-?214748364[78]|4294967295|-127")
_CODE_GAP = 1  # the least distance of a code from the other values, as a multiple of their range


def check_giveaways(
    encoding: Encoding, x: np.ndarray, y: np.ndarray, report: Report, *, classifies: bool, time: str | None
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
    if len(features) < 2:  # the only column is all that a model can use
        return
    sample, labels = x[rows], Labels(y[rows], classifies=classifies)
    found = [name for name, places in features.items() if _decides(sample[:, places], labels)]
    if not found and not classifies:
        found = _summands(encoding, sample, y[rows])
    if found:
        report.warn(
            f"the target follows almost exactly from {listed(map(repr, found))}. If that is not known when the model "
            f"is used, the score is too high (--param drop={as_typed(','.join(found[:8]))})"
        )


def check_codes(columns: dict[str, np.ndarray], stated: Collection[str], report: Report) -> None:
    """Warn of numbers such as -999 that are far from a column's other values. `stated` is the parameter `missing`."""
    places: dict[str, list[str]] = {}
    for name, values in columns.items():
        for code in _codes(values):
            places.setdefault(f"{code:.12g}", []).append(f"{name!r} ({counted(int(np.sum(values == code)), 'row')})")
    for text, names in places.items():
        report.warn(
            f"{text} is far from the other values of {listed(names, 4)}. If it is a code for a missing value, "
            f"use --param missing={','.join([*stated, *places])}"
        )


def number_columns(encoding: Encoding, x: np.ndarray) -> dict[str, np.ndarray]:
    return {one["column"]: x[:, at] for at, one in enumerate(encoding) if kind_of(one) == "numbers"}


def _decides(x: np.ndarray, labels: Labels) -> bool:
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


def _codes(values: np.ndarray) -> list[float]:
    """The smallest and the largest value, if they look like codes and are far from the others."""
    extremes = sorted({float(np.fmin.reduce(values)), float(np.fmax.reduce(values))})
    suspects = [one for one in extremes if _CODE.fullmatch(f"{one:.12g}")]
    if not suspects:
        return []
    others = values[np.isfinite(values) & ~np.isin(values, suspects)]
    if not len(others):
        return []
    low, high = others.min(), others.max()
    margin = _CODE_GAP * (high - low)
    return [one for one in suspects if one < 0 <= low or not low - margin <= one <= high + margin]
