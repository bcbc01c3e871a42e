"""Parses the time of day in cells, and computes the features of dates and times."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from polyshare.toolkit.data.cells import dates, stamps, zones
from polyshare.toolkit.data.table import Cells, distinct, flags, texts

HOURS = 24
PERIODS = {"hour": HOURS, "weekday": 7, "month": 12}
_CLOCK = r"(?P<hour>\d\d?):(?P<minute>[0-5]\d)(?::(?P<second>[0-6]\d(?:\.\d+)?))?"
_HALF = r".?(?P<half>[ap])\.?m\.?"
# A name such as America/Lima doesn't start with "am".
_AFTER_DATE = rf"(?i)[t\s]{_CLOCK}(?:[,:]\d+)?(?:(?P<name>{zones.NAME})|{_HALF})?(?P<rest>.*)"
_ALONE = rf"(?i)^\s*{_CLOCK}(?:{_HALF})?\s*$"
WAVE_DIGITS = 9  # so that sin(π) is 0, and all platforms get the same number


@dataclass(frozen=True)
class Clocks:
    """The time of day in each cell of a column, as written. `minutes` and `seconds` are NaN without a time."""

    minutes: np.ndarray  # whole ones, since midnight
    seconds: np.ndarray
    suffixes: list[str]  # the different texts that follow the times
    codes: np.ndarray  # the position of each cell's suffix

    def by_zone(self) -> Iterator[tuple[zones.Stated, np.ndarray]]:
        """Each zone that cells state, with the rows of these cells."""
        stated = {code: zone for code, suffix in enumerate(self.suffixes) if (zone := zones.stated(suffix))}
        if stated:
            ends = np.cumsum(np.bincount(self.codes))
            rows = np.split(np.argsort(self.codes, kind="stable"), ends)
            yield from ((zone, rows[code]) for code, zone in stated.items())


def after_date(cells: Cells) -> Clocks:
    """The times in cells that have dates."""
    if (seconds := stamps.seconds(texts(cells))) is not None:
        minutes = np.floor(seconds / 60)
        return Clocks(minutes % (60 * HOURS), seconds - 60 * minutes, [""], np.zeros(len(cells), np.int32))
    values, rows = distinct(cells)
    found = pc.extract_regex(stamps.usual(values), _AFTER_DATE)
    joined = pc.binary_join_element_wise(pc.struct_field(found, "name"), pc.struct_field(found, "rest"), "")
    suffixes, codes = distinct(pa.chunked_array([joined.fill_null("")]))
    return Clocks(_minutes(found)[rows], _number(found, "second")[rows], suffixes.to_pylist(), codes[rows])


def hours_of(minutes: np.ndarray, seconds: np.ndarray) -> np.ndarray:
    """The hours since midnight, from the fields of `Clocks`."""
    return np.asarray(minutes // 60 + minutes % 60 / 60 + seconds / 3600)


def alone(cells: Cells) -> np.ndarray:
    """The hours since midnight of cells that have only a time, such as 17:30, 17.30.00 or 5:30 pm; else NaN."""
    values, codes = distinct(cells)
    with_colons = pc.replace_substring_regex(values, r"^\s*(\d\d?)\.(\d\d)\.(\d\d)\s*$", r"\1:\2:\3")
    found = pc.extract_regex(with_colons, _ALONE)
    hours = hours_of(_minutes(found), _number(found, "second"))[codes]
    return np.where(hours <= HOURS, hours, np.nan)


def position(days: np.ndarray, cycle: str) -> np.ndarray:
    """The hour, weekday or month, counted from 0. `days` are those since 1970, with the time of day as a fraction."""
    if cycle == "hour":
        return np.asarray(np.round(days % 1 * HOURS * 3600) / 3600)
    if cycle == "month":
        return dates.part(np.floor(days), "month") - 1
    return dates.part(np.floor(days), "weekday")


class TimeFeatures:
    """Computes the features of a column of dates or times, which polyshare.toolkit.data.encoding describes."""

    def __init__(self, features: Sequence[Mapping[str, Any]]) -> None:
        sources = list(map(source_of, features))
        self._sources = list(dict.fromkeys(sources))
        self._columns = np.array(list(map(self._sources.index, sources)))
        waves = {at: each for at, each in enumerate(features) if "wave" in each}
        self._waves = np.array(list(waves), int)
        self._turns = np.array([2 * np.pi * wave["cycles"] for wave in waves.values()])
        self._periods = np.array([PERIODS[wave["time"]] for wave in waves.values()])
        self._is_sine = np.array([wave["wave"] == "sin" for wave in waves.values()], bool)

    def __call__(self, days: np.ndarray) -> np.ndarray:
        """A row of features for each of these days since 1970."""
        found = np.array([_source(days, *source) for source in self._sources]).T[:, self._columns]
        angles = self._turns * found[:, self._waves] / self._periods
        found[:, self._waves] = np.where(self._is_sine, np.sin(angles), np.cos(angles)).round(WAVE_DIGITS)
        return found


def source_of(feature: Mapping[str, Any]) -> tuple[str, str]:
    """The key and the name of the quantity from which a feature is computed, such as ("time", "weekday")."""
    return ("part", feature["part"]) if "part" in feature else ("time", feature["time"])


def _source(days: np.ndarray, key: str, name: str) -> np.ndarray:
    if key == "part":
        return dates.part(days, name)
    return days if name == "days" else position(days, name)


def _minutes(found: Any) -> np.ndarray:
    """The whole minutes since midnight in the matches of a pattern with a clock."""
    half = pc.utf8_lower(pc.struct_field(found, "half").fill_null(""))
    hour = _number(found, "hour")
    hour = np.where(flags(pc.equal(half, "")), hour, hour % 12 + 12 * flags(pc.equal(half, "p")))
    return np.asarray(60 * hour + _number(found, "minute"))


def _number(found: Any, group: str) -> np.ndarray:
    digits = pc.utf8_lpad(pc.struct_field(found, group), 1, "0")
    return np.asarray(digits.cast(pa.float64()).to_numpy(zero_copy_only=False))
