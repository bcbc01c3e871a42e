"""The limits beyond which a value is far outside the bounds that a training recorded for a feature of numbers."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any

_MARGIN = 3  # the distance of the limits from the bounds, as a multiple of their width
_CLOCK_MARGIN = 100  # likewise for a clock, which runs on. Another unit is a thousand times as far
_LEAST_YEARS = 10  # of the distance for dates: new rows are always later than the training's
_YEAR = 365.2425  # days
# Codes such as -99 are far below a range that is hardly negative, even if that range is wide.
_NEGATIVE_LIMIT, _NEGATIVE_FACTOR = -98.0, 10
_NINES = (*(10**digits - 1 for digits in range(3, 11)), 999.9, 999.99, 9999.9, 9999.99, 99999.9)
_LARGEST = (32767, 32768, 65535, 2**31 - 1, 2**31, 2**32 - 1, 1e20, 3276.7, 3276.8, 6553.5, 327.67, 327.68, 655.35)
_NEGATIVE = (
    99,
    99.9,
    99.99,
    127,
    128,
    273.15,
    777,
    888,
    998,
    1000,
    6999,
    7777,
    7999,
    8888,
    9998,
    *range(100, 1000, 100),
)
# A far value is an error code, and no real extreme, if it is one of these, or if it is at least as large as HUGE.
CODES = (*_NINES, *_LARGEST, *(-code for code in (*_NINES, *_LARGEST, *_NEGATIVE)))
HUGE = 1e30


def limits(feature: Mapping[str, Any]) -> tuple[float, float]:
    """A value below the first limit or above the second is far outside the feature's bounds, if it has any."""
    if feature.get("clock"):
        first, last = feature["clock"]
        width = (last - first) or max(abs(last), 1.0)
        return first - _MARGIN * width, last + _CLOCK_MARGIN * width
    if not feature.get("bounds"):
        return -math.inf, math.inf
    low, high = feature["bounds"]
    width = high - low
    if not width:  # a constant, or a flag that was hardly ever set
        width = max(abs(high), 1.0)
    negative_limit = min(_NEGATIVE_LIMIT, _NEGATIVE_FACTOR * low)
    return max(low - _MARGIN * width, negative_limit), high + _MARGIN * width


def limits_of_days(feature: Mapping[str, Any]) -> tuple[float, float]:
    """Like `limits`, for the `years` of a feature of dates. The limits are days since 1970."""
    if not feature.get("years"):
        return -math.inf, math.inf
    first, last = feature["years"]
    margin = max(_LEAST_YEARS, _MARGIN * (last + 1 - first))
    return (first - margin - 1970) * _YEAR, (last + 1 + margin - 1970) * _YEAR
