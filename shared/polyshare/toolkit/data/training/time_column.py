"""Finds the column that says when each row was recorded."""

from __future__ import annotations

import itertools
import re
from collections.abc import Sequence
from contextlib import suppress

import numpy as np

from polyshare.toolkit.data.cells import time_units, words
from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import Unreadable
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.training import inference, keys
from polyshare.toolkit.data.training.folds import RowKey
from polyshare.toolkit.data.training.identifiers import ID_NAME
from polyshare.toolkit.data.training.neighbours import is_sorted

_UNITS = r"[mun\u03bc]?s(ec)?|secs|(milli|micro|nano)?seconds|min(s|utes)?|h(rs?|ours)?|d(ays)?"
_TIME_NAME = re.compile(
    r"(unix|epoch|utc|local|elapsed|test|total|relative)?"
    r"(time|timestamp|datetime|date|ts|epoch|year|yr|week|day|period|quarter|step|zeit|datum)"
    rf"(([(\[{{/,:]|in)?({_UNITS}|utc|index|id|num|no)[)\]}}]?)?"
    rf"|t[(\[/]({_UNITS})[)\]]?"
)
_MENTIONS_TIME = re.compile(r"time|date|stamp")
_BIRTH = re.compile(r"birth|born|^dob$|geburt|naissance|nacimiento|expir")
# The columns of a time that is stored in parts, and the factor that joins them as in 20240131.
_PARTS, _PART_BASE = ("year", "month", "day", "hour", "minute"), 100
_MIN_TIMES = 5  # different ones
_MAX_MISSING_TIMES = 0.1
_YEARS = 1800, 2100
_DAYS = 1800_00_00, 2100_00_00  # such as 20240131
_ONE_WAY = 0.8  # the share of steps in one direction among years that are sorted within each country or the like


def find(tables: Sequence[Table], names: Sequence[str], options: Options, orders: dict[str, str]) -> RowKey | None:
    """The best column for the time of each row. `orders` has the order of day and month, by column."""
    found: dict[tuple[bool, bool, int], RowKey] = {}  # the first column of each rank
    for name in names:
        has_dates = keys.has_dates(tables, name, options)
        if has_dates or has_time_name(name) or _are_unix_times(keys.first_numbers(tables[0], name, options)):
            with suppress(Unreadable):
                values = keys.instants_of(tables, name, options, orders.get(name))
                if _are_times(values, name, has_dates=has_dates):
                    rank = is_sorted(values), has_dates, len(np.unique(values))
                    found.setdefault(rank, RowKey(values, name))
    return found[max(found)] if found else None


def of_parts(tables: Sequence[Table], options: Options) -> RowKey | None:
    """The time of a log whose columns year, month and perhaps day and hour rise together from row to row."""
    values = np.zeros(sum(map(len, tables)))
    names = list(itertools.takewhile(tables[0].find, _PARTS))
    if len(names) < 2:
        return None
    try:
        for name in names:
            values = values * _PART_BASE + keys.times_of(tables, name, options)
    except Unreadable:
        return None
    is_log = np.all(np.diff(values) >= 0) and len(np.unique(values)) >= _MIN_TIMES
    return RowKey(values) if is_log else None


def unreadable(tables: Sequence[Table], names: Sequence[str], options: Options) -> list[str]:
    """The columns that are named like a time, and whose many different texts have digits but are no known dates."""
    found = []
    for name in names:
        is_suspicious = has_time_name(name) or _MENTIONS_TIME.search(key(name))
        if not is_suspicious or len(keys.first_numbers(tables[0], name, options)):
            continue
        texts = words.count(tables, name, options)
        has_digits = all(re.search(r"\d", text) for text in texts)
        if len(texts) > inference.MAX_CATEGORIES and has_digits and not _can_be_read(tables, name, options):
            found.append(name)
    return found


def has_time_name(name: str) -> bool:
    return _TIME_NAME.fullmatch(key(name)) is not None


def keeps_growing(values: np.ndarray, name: str) -> bool:
    """Whether a column of finite numbers is a clock, so that new rows will lie beyond its values."""
    return _are_unix_times(values) or (has_time_name(name) and is_sorted(values))


def _can_be_read(tables: Sequence[Table], name: str, options: Options) -> bool:
    return keys.has_dates(tables, name, options) or inference.has_times(tables, name, options)


def _are_times(values: np.ndarray, name: str, *, has_dates: bool) -> bool:
    """Whether a column's values are the times at which its rows were recorded.

    Years in no order don't count: they are more likely those of a car or a house. Nor do birthdays, unless they are
    sorted dates.
    """
    known = values[~np.isnan(values)]
    if len(known) < (1 - _MAX_MISSING_TIMES) * len(values) or len(np.unique(known)) < _MIN_TIMES:
        return False
    if _BIRTH.search(key(name)):
        return has_dates and is_sorted(known)
    if has_dates:
        return True
    if _are_unix_times(known) and not ID_NAME.fullmatch(name):
        return _goes_one_way(known) or has_time_name(name) or _MENTIONS_TIME.search(key(name)) is not None
    if not has_time_name(name):
        return False
    return is_sorted(known) or _is_within(known, *_DAYS) or (_is_within(known, *_YEARS) and _goes_one_way(known))


def _are_unix_times(values: np.ndarray) -> bool:
    return time_units.unix_unit(values) is not None


def _goes_one_way(values: np.ndarray) -> bool:
    steps = np.sign(np.diff(values))
    most_in_one_direction = max(np.sum(steps > 0), np.sum(steps < 0))
    return bool(most_in_one_direction >= _ONE_WAY * np.count_nonzero(steps))


def _is_within(values: np.ndarray, low: float, high: float) -> bool:
    return bool(low <= values.min() and values.max() <= high)
