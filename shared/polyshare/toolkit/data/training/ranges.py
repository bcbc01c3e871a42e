"""Records the bounds of the training rows on the features of numbers and dates.

Everybody who can read a model sees its bounds. So they leave out the most extreme values, and are rounded.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from decimal import ROUND_CEILING, ROUND_FLOOR, Decimal

import numpy as np

from polyshare.toolkit.data import encoding
from polyshare.toolkit.data.encoding import Encoding, Feature
from polyshare.toolkit.data.training import codes, time_column

_MAX_ROWS = 100_000  # evenly spaced rows that show the bounds
_MIN_VALUES = 10  # fewer values show no range, and each of them is an extreme
_MIN_TRIMMED = 2  # values that are left out at each end, but at most one in _MIN_VALUES
_VALUES_PER_TRIMMED = 200
_LEAST_WIDTH = Decimal("0.001")  # as a share of the bounds' size; a narrower range can consist of rounding errors
_MAX_CODE_SHARE = 0.1  # a code such as 999 in more of the rows is an ordinary value for the model


def with_bounds(features: Encoding, x: np.ndarray) -> Encoding:
    """The features with the bounds of their columns in `x`. The bounds of a base model are only widened."""
    sample = x[:: len(x) // _MAX_ROWS + 1]
    return [_bounded(feature, sample[:, at]) for at, feature in enumerate(features)]


def _bounded(feature: Feature, column: np.ndarray) -> Feature:
    values = column[np.isfinite(column)]
    if feature.get("time") == "days":
        return _widened(feature, "years", _years(values))
    if encoding.kind_of(feature) != "numbers":
        return feature
    if not len(values):
        return feature
    key = "clock" if time_column.keeps_growing(values, feature["column"]) else "bounds"
    return _widened(feature, key, rounded_bounds(_without_rare_codes(values)))


def _widened(feature: Feature, key: str, found: Sequence[float] | None) -> Feature:
    if found is None:
        return feature
    both = [*found, *feature.get(key, ())]
    return {**feature, key: [min(both), max(both)]}


def _years(days: np.ndarray) -> list[int] | None:
    """The first and the last year of these days since 1970, without the extremes; None if there are too few."""
    if len(days) < _MIN_VALUES:
        return None
    trimmed = min(max(_MIN_TRIMMED, len(days) // _VALUES_PER_TRIMMED), len(days) // _MIN_VALUES)
    ends = np.floor(np.sort(days)[[trimmed, -1 - trimmed]]).astype("datetime64[D]")
    return [1970 + int(year) for year in ends.astype("datetime64[Y]").astype(int)]


def _without_rare_codes(values: np.ndarray) -> np.ndarray:
    """The values without error codes that are rare.

    So a sensor that already failed in the training is noticed later.
    """
    for code in codes.among(values):
        is_code = values == code
        if is_code.mean() <= _MAX_CODE_SHARE:
            values = values[~is_code]
    return values


def rounded_bounds(values: np.ndarray) -> list[float] | None:
    """The bounds of a column's finite values; None if there are too few."""
    if len(values) < _MIN_VALUES:
        return None
    ordered = np.sort(values)
    # In a column that is mostly zero, the other values are not extremes.
    varying = int(np.count_nonzero(ordered != ordered[len(ordered) // 2]))
    trimmed = max(_MIN_TRIMMED, varying // _VALUES_PER_TRIMMED)
    trimmed = min(trimmed, len(ordered) // _MIN_VALUES)
    low, high = Decimal(str(ordered[trimmed])), Decimal(str(ordered[-1 - trimmed]))
    size = max(abs(low), abs(high))
    width = size if low == high else max(high - low, _LEAST_WIDTH * size)
    found = [_rounded(low, width, ROUND_FLOOR), _rounded(high, width, ROUND_CEILING)]
    return found if all(map(math.isfinite, found)) else None


def _rounded(bound: Decimal, width: Decimal, direction: str) -> float:
    """A bound rounded at the first digit of the width, or at its own first digit if it is smaller."""
    if not bound:
        return 0.0
    step = Decimal(1).scaleb(min(abs(bound), width).adjusted())
    return float(bound.quantize(step, direction))
