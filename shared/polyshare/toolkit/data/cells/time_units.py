"""Reads a column of durations or Unix times in the unit that its training had, or refuses it."""

from __future__ import annotations

import datetime
import re
from collections.abc import Sequence
from contextlib import suppress

import numpy as np

from polyshare.toolkit.data.cells import dates, durations, moments, words
from polyshare.toolkit.data.decisions import TIME_UNITS
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import Unreadable
from polyshare.toolkit.data.table import Table

PER_SECOND = {"s": 1.0, "ms": 1e3, "us": 1e6, "ns": 1e9}
_EARLIEST, _LATEST = 5e8, 2.5e9  # 1985 to 2049, in seconds. So the ranges of the units don't overlap
_DAY = 86_400  # seconds
_DIGITS = 5  # of a second, which are exact in a float of days
_IN_UTC = {"offsets": ["+00:00"]}
_ISO_DAY = re.compile(r"\d{4}-\d\d-\d\d")
_EPOCH = datetime.date(1970, 1, 1)


def unix_unit(values: np.ndarray) -> str | None:
    """The unit in which all these numbers are Unix times."""
    return next((unit for unit in PER_SECOND if len(values) and _are_in(unit, values).all()), None)


def unix_unit_without_gaps(values: np.ndarray, options: Options) -> str | None:
    """Like `unix_unit`, without the times on the days in the parameter `missing`."""
    fitting = (
        unit for unit in PER_SECOND if unix_unit(values[~are_within(values, missing_spans(options, unit))]) == unit
    )
    return next(fitting, None)


def missing_spans(options: Options, unit: str) -> list[tuple[float, float]]:
    """The first Unix time of each day in the parameter `missing`, and that of the next day."""
    days = []
    for text in filter(_ISO_DAY.fullmatch, options.missing or ()):
        with suppress(ValueError):  # 0000-00-00 is only a word
            days.append((datetime.date.fromisoformat(text) - _EPOCH).days)
    length = _DAY * PER_SECOND[unit]
    return [(day * length, (day + 1) * length) for day in days]


def are_within(values: np.ndarray, spans: Sequence[tuple[float, float]]) -> np.ndarray:
    found = np.zeros(len(values), bool)
    for start, end in spans:
        found |= (values >= start) & (values < end)
    return found


def days_of(values: np.ndarray, unit: str) -> list[str]:
    """The different days of these Unix times, such as 1970-01-01."""
    days = np.unique(values // (_DAY * PER_SECOND[unit]))
    return [str(_EPOCH + datetime.timedelta(days=day)) for day in days.tolist()]


def in_other_unit(values: np.ndarray, unit: str) -> np.ndarray:
    """For each number, whether it is a Unix time in another unit."""
    return np.asarray(np.any([_are_in(other, values) for other in PER_SECOND if other != unit], axis=0))


def other_unit_problem(table: Table, name: str, values: np.ndarray, unit: str) -> Unreadable | None:
    rows = np.flatnonzero(in_other_unit(values, unit))
    if not len(rows):
        return None
    found = TIME_UNITS[unix_unit(values[rows[:1]]) or unit]
    return Unreadable(
        f"{table.where(rows[0], name)} looks like a Unix time in {found}, but the training data had "
        f"{TIME_UNITS[unit]}. Convert it, or write it as 2024-01-31T17:30Z"
    )


def of_dates(table: Table, name: str, rows: np.ndarray, unit: str, options: Options) -> np.ndarray:
    """The Unix times of the dates in these rows; NaN for other texts. Raises Unreadable."""
    spellings, codes = words.read(table.columns[name].take(rows))
    is_date = np.array(list(map(dates.looks_like, spellings)), bool)[codes]
    found = np.full(len(rows), np.nan)
    if is_date.any():
        dated = rows[is_date]
        column = Table(table.file, {name: table.columns[name].take(dated)}, table.lines[dated], table.separator)
        days = moments.moments_of(column, name, _IN_UTC, options)
        found[is_date] = np.round(days * _DAY, _DIGITS) * PER_SECOND[unit]
    return found


def of_durations(table: Table, name: str, unit: str) -> np.ndarray:
    """The durations that a column has as texts; NaN for other cells."""
    return durations.seconds(table.columns[name]) * PER_SECOND[unit]


def converted(values: np.ndarray, given: str, wanted: str) -> np.ndarray:
    return values if given == wanted else values * PER_SECOND[wanted] / PER_SECOND[given]


def no_unit_problem(table: Table, name: str, values: np.ndarray) -> Unreadable | None:
    """The error for a plain number, other than 0, in a column of durations; None if there is no such number.

    Its unit can't be assumed: pandas writes milliseconds to JSON, whatever the unit of a duration was.
    """
    rows = np.flatnonzero(np.nan_to_num(values))
    if not len(rows):
        return None
    return Unreadable(
        f"{table.where(rows[0], name)} is a number without a unit, or with one such as min, but the training data had "
        'durations. Write it as 1:30:00 or PT90M, as pandas does with to_json(date_format="iso")'
    )


def unit_notice(table: Table, name: str) -> str:
    """The notice that says in which unit durations are counted, for a model that records no unit."""
    unit = TIME_UNITS[table.durations[name]]
    return f"the durations in column {name!r} of {table.file} count as {unit}: the model records no unit"


def span(unit: str) -> tuple[float, float]:
    """The least and the largest number that counts as a Unix time in this unit."""
    return _EARLIEST * PER_SECOND[unit], _LATEST * PER_SECOND[unit]


def _are_in(unit: str, values: np.ndarray) -> np.ndarray:
    earliest, latest = span(unit)
    return (values >= earliest) & (values <= latest)
