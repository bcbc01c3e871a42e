"""The bounds of a feature of numbers, and the limits beyond which a value is far outside them.

Everybody who can read a model sees its bounds. So they leave out the most extreme values, and are rounded.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from decimal import ROUND_CEILING, ROUND_FLOOR, Decimal
from typing import Any

import numpy as np

_MIN_VALUES = 10  # fewer values show no range, and each of them is an extreme
_MIN_TRIMMED = 2  # values that are left out at each end, but at most one in _MIN_VALUES
_VALUES_PER_TRIMMED = 200
_LEAST_WIDTH = Decimal("0.001")  # as a share of the bounds' size; a narrower range can consist of rounding errors
_MARGIN = 3  # the distance of the limits from the bounds, as a multiple of their width
# Codes such as -999 are far below a range that is hardly negative, even if that range is wide.
_NEGATIVE_LIMIT, _NEGATIVE_FACTOR = -100.0, 10


def limits(feature: Mapping[str, Any]) -> tuple[float, float]:
    """A value below the first limit or above the second is far outside the feature's bounds, if it has any."""
    if not feature.get("bounds"):
        return -math.inf, math.inf
    low, high = feature["bounds"]
    width = high - low
    if not width:  # a constant, or a flag that was hardly ever set
        width = max(abs(high), 1.0)
    negative_limit = min(_NEGATIVE_LIMIT, _NEGATIVE_FACTOR * low)
    return max(low - _MARGIN * width, negative_limit), high + _MARGIN * width


def of(values: np.ndarray) -> list[float] | None:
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
