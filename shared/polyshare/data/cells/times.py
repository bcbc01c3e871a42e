"""The time of day in cells, and the features of dates and times."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from polyshare.data.cells import dates, stamps
from polyshare.data.table import Cells, distinct, flags

HOURS = 24
PERIODS = {"hour": HOURS, "weekday": 7, "month": 12}
_CLOCK = r"(?P<hour>\d\d?):(?P<minute>[0-5]\d)(?::(?P<second>[0-6]\d(?:\.\d+)?))?(?:.?(?P<half>[ap])\.?m\.?)?"
_WAVES = {"sin": np.sin, "cos": np.cos}
_WAVE_DIGITS = 9  # so that sin(π) is 0, and all platforms get the same number


def after_date(cells: Cells) -> np.ndarray:
    """The hours since midnight of each cell's time, as written and whatever its time zone. NaN without a time."""
    values, codes = distinct(cells)
    return np.asarray(_hours(stamps.usual(values), rf"[t\s]{_CLOCK}")[codes])


def alone(cells: Cells) -> np.ndarray:
    """The hours since midnight of cells that have only a time, such as 17:30, 17.30.00 or 5:30 pm; else NaN."""
    values, codes = distinct(cells)
    with_colons = pc.replace_substring_regex(values, r"^\s*(\d\d?)\.(\d\d)\.(\d\d)\s*$", r"\1:\2:\3")
    hours = _hours(with_colons, rf"^\s*{_CLOCK}\s*$")[codes]
    return np.where(hours <= HOURS, hours, np.nan)


def position(days: np.ndarray, cycle: str) -> np.ndarray:
    """The hour, weekday or month, counted from 0. `days` are those since 1970, with the time of day as a fraction."""
    if cycle == "hour":
        return np.asarray(np.round(days % 1 * HOURS * 3600) / 3600)
    if cycle == "month":
        return dates.part(np.floor(days), "month") - 1
    return dates.part(np.floor(days), "weekday")


def feature(days: np.ndarray, described: Mapping[str, Any]) -> np.ndarray:
    """The values of a feature with the key `time`, which polyshare.data.encoding describes."""
    if described["time"] == "days":
        return days
    found = position(days, described["time"])
    if "wave" not in described:
        return found
    angle = 2 * np.pi * described["cycles"] * found / PERIODS[described["time"]]
    return np.asarray(np.round(_WAVES[described["wave"]](angle), _WAVE_DIGITS))


def _hours(texts: Any, pattern: str) -> np.ndarray:
    found = pc.extract_regex(pc.utf8_lower(texts), pattern)

    def number(name: str) -> np.ndarray:
        digits = pc.utf8_lpad(pc.struct_field(found, name), 1, "0")
        return np.asarray(digits.cast(pa.float64()).to_numpy(zero_copy_only=False))

    half = pc.struct_field(found, "half").fill_null("")
    hour = number("hour")
    hour = np.where(flags(pc.equal(half, "")), hour, hour % 12 + 12 * flags(pc.equal(half, "p")))
    return np.asarray(hour + number("minute") / 60 + number("second") / 3600)
