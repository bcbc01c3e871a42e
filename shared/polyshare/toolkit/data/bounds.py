"""Computes the limits beyond which a new value is far outside the training data, or looks like an error code.

A feature records the training's range under one of three keys: `bounds` for numbers, `clock` for numbers that keep
growing, such as a Unix time, and `years` for dates. An *unset clock* is a device's clock that still shows a default
date, such as 1970-01-01.
"""

from __future__ import annotations

import datetime
import math
from collections.abc import Mapping
from typing import Any, NamedTuple

import numpy as np

_MARGIN = 3  # the distance of the limits from the bounds, as a multiple of their width
_CLOCK_MARGIN = 100  # likewise above a `clock`, which keeps growing; a wrong unit is a thousand times as far
_LEAST_YEARS = 10  # the least distance of the limits for dates: new rows are always later than the training's
_YEAR = 365.2425  # days
_DAY = 86_400  # seconds
# Codes such as -99 are far below a range that is hardly negative, even if that range is wide.
_NEGATIVE_LIMIT, _NEGATIVE_FACTOR = -98.0, 10
_NINES = (*(10**digits - 1 for digits in range(3, 11)), 999.9, 999.99, 9999.9, 9999.99, 99999.9)
_LARGEST = (32767, 32768, 65535, 2**31 - 1, 2**31, 2**32 - 1, 1e20, 3276.7, 3276.8, 6553.5, 327.67, 327.68, 655.35)
_NEGATIVE = (99, 99.9, 99.99, 127, 128, 273.15, 777, 888, 998, 6999, 7777, 7999, 8888, 9998)
# A far value is an error code, and no real extreme, if it is one of these, or if it is at least as large as HUGE.
CODES = (*_NINES, *_LARGEST, *(-code for code in (*_NINES, *_LARGEST, *_NEGATIVE)))
HUGE = 1e30
# The years in which clocks start, or with which programs fill a date that is unknown.
UNSET_YEARS = (1, 1601, 1753, 1899, 1900, 1904, 1970, 1980, 2000, 2106, 9999)
UNIX_YEAR = 1970
_EPOCH = datetime.date(UNIX_YEAR, 1, 1)


class UnsetClock(NamedTuple):
    """The dates of a clock that was never set, as days since 1970. The `end` is not among them."""

    year: int
    start: int
    end: int


def usual_limits(feature: Mapping[str, Any]) -> tuple[float, float]:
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


def are_far_below(feature: Mapping[str, Any], values: np.ndarray, written: np.ndarray) -> np.ndarray:
    """For each number, whether it is far below the bounds although a unit's conversion has made it small.

    `written` are the numbers before the conversion, and `values` those after it. For example, -999 W is far below 0.2
    kW.
    """
    low = feature["bounds"][0] if feature.get("bounds") else -math.inf
    return (written < _NEGATIVE_LIMIT) & (values < min(_NEGATIVE_FACTOR * low, 0))


def unset_clocks(feature: Mapping[str, Any]) -> list[UnsetClock]:
    """The default dates of clocks that lie far outside a feature's `years`. In some zones, they start a day earlier."""
    if not feature.get("years"):
        return []
    first, last = feature["years"]
    margin = max(_LEAST_YEARS, last + 1 - first)
    found = []
    for year in UNSET_YEARS:
        start = (datetime.date(year, 1, 1) - _EPOCH).days
        if not first - margin <= year <= last + margin:
            found.append(UnsetClock(year, start - 1, start + math.ceil(_YEAR)))
        elif year == UNIX_YEAR and year < first - _LEAST_YEARS:
            # A long series has a wide margin, within which a date in 1970 can be real. But the day of Unix time 0 is
            # still suspect.
            found.append(UnsetClock(year, start - 1, start + 1))
    return found


def unset_unix_time(feature: Mapping[str, Any], per_second: float) -> float:
    """The Unix time below which a feature's `clock` was never set: the end of 1970."""
    return _YEAR * _DAY * per_second if feature.get("clock") else -math.inf


def usual_days(feature: Mapping[str, Any]) -> tuple[float, float]:
    """The days since 1970 between which a date is neither far nor that of an unset clock."""
    earliest, latest = limits_of_days(feature)
    for clock in unset_clocks(feature):
        if clock.year < feature["years"][0]:
            earliest = max(earliest, clock.end)
        else:
            latest = min(latest, clock.start - 1)
    return earliest, latest


def limits_of_days(feature: Mapping[str, Any]) -> tuple[float, float]:
    """Like `usual_limits`, for the `years` of a feature of dates. The limits are days since 1970."""
    if not feature.get("years"):
        return -math.inf, math.inf
    first, last = feature["years"]
    margin = max(_LEAST_YEARS, _MARGIN * (last + 1 - first))
    return (first - margin - 1970) * _YEAR, (last + 1 + margin - 1970) * _YEAR
