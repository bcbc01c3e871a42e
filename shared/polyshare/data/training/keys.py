"""Finds and reads the columns that say when a row was recorded, and to which patient or machine it belongs."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

import numpy as np
import pyarrow as pa

from polyshare.data import encoding
from polyshare.data.cells import numbers, times, words
from polyshare.data.options import Options
from polyshare.data.report import Report, Unreadable
from polyshare.data.table import Cells, Table, key, texts
from polyshare.data.training import inference
from polyshare.data.training.folds import Key
from polyshare.data.training.neighbours import is_sorted

_PEOPLE = "patient|pat|pt|subject|subj|participant|person|individual|proband|donor|child|user|customer|client|speaker"
_THINGS = (
    "machine|maschine|device|unit|engine|motor|sensor|mote|node|station|meter|turbine|pump|battery|vehicle|animal|rat|"
    "mouse|chick|cow|dog"
)
_OTHERS = "asset|equipment|building|site|plant|batch|run|profile|session|recording"  # often ordinary categories
_NUMBERED = "id|identifier|no|nr|nbr|num|number|code|key|name|#"
_IDENTIFIED = re.compile(
    rf"(({_PEOPLE}|{_THINGS}|{_OTHERS})({_NUMBERED})|patient|subject|participant|id|pid|mrn|serial(no|number))"
)
_PERHAPS_IDENTIFIED = re.compile(f"{_PEOPLE}|{_THINGS}")  # these can also be the names of measurements
_TIME_NAME = re.compile(
    r"(unix|epoch|utc|local|elapsed)?(time|timestamp|datetime|date|ts|epoch|year|yr|week|day|period|quarter|step|zeit|datum)"
    r"([(\[]?(s|ms|sec|seconds|min|h|utc|index|id|num|no)[)\]]?)?"
)
_BIRTH = re.compile(r"birth|born|^dob$|geburt|naissance|nacimiento|expir")
_MIN_GROUPS = 3
_MIN_UNNAMED_GROUPS = 8  # fewer values are categories, which the model will meet again
_MAX_RUNS = 1.2  # stretches of rows per group
_MIN_SHARED = 0.25  # the share of rows that repeat an earlier row's group
_MIN_TIMES = 5  # different ones
_MAX_MISSING_TIMES = 0.1
_HEAD = 200  # rows that show whether a column has dates
_YEARS = 1800, 2100
_TIMESTAMPS = (1800_00_00, 2100_00_00), (5e8, 4e9), (5e11, 4e12)  # 20240131, and Unix time in s and in ms
_ONE_WAY = 0.8  # the share of steps in one direction among years that are sorted within each country or the like


def column(tables: Sequence[Table], name: str) -> Cells:
    """The cells of a column in all tables, as texts."""
    return pa.chunked_array(
        [chunk for one in tables for chunk in texts(one.columns[one.need(name)]).chunks], pa.string()
    )


def groups_of(cells: Cells, options: Options) -> np.ndarray:
    """The group of each row, numbered from 0. A row without a value is a group of its own."""
    values, codes = words.read(cells)
    numbers_by_text: dict[str, int] = {}
    absent = words.missing_texts(options)
    numbered = [
        -1 if text in absent else numbers_by_text.setdefault(words.fold(text), len(numbers_by_text)) for text in values
    ]
    groups = np.array(numbered)[codes]
    missing = np.flatnonzero(groups < 0)
    groups[missing] = len(numbers_by_text) + np.arange(len(missing))
    return np.asarray(groups)


def find_groups(tables: Sequence[Table], names: Sequence[str], options: Options) -> list[Key]:
    """The columns that are named like identifiers of people or things and repeat, with the fewest groups first.

    So patients come before their sessions.
    """
    found = []
    for name in names:
        is_identifier = _IDENTIFIED.fullmatch(key(name))
        if not is_identifier and not _PERHAPS_IDENTIFIED.fullmatch(key(name)):
            continue
        groups = groups_of(column(tables, name), options)
        has_numbers = len(_first_numbers(tables[0], name, options)) > 0
        if _repeat(groups, _MIN_GROUPS) and (is_identifier or not has_numbers or _are_together(groups)):
            found.append(Key(groups, name))
    return sorted(found, key=lambda one: one.values.max())


def is_part_of(inner: Key, outer: Key) -> bool:
    """Whether each of the `inner` groups lies within one of the `outer` groups."""
    pairs = np.unique(inner.values * (outer.values.max() + 1) + outer.values)
    return len(pairs) == len(np.unique(inner.values))


def possible_groups(tables: Sequence[Table], name: str, rows: np.ndarray, options: Options) -> np.ndarray | None:
    """The groups of these rows, if the column is more like an identifier than like a measurement or a category."""
    values = _first_numbers(tables[0], name, options)
    if np.any(values != np.floor(values)):
        return None
    groups = groups_of(column(tables, name).take(rows), options)
    if not _repeat(groups, _MIN_UNNAMED_GROUPS):
        return None
    has_many_texts = not len(values) and np.sum(np.bincount(groups) > 1) > inference.MAX_CATEGORIES
    is_together = _are_together(groups[np.argsort(rows)])
    return groups if inference.IDENTIFIER.fullmatch(name) or has_many_texts or is_together else None


def times_of(tables: Sequence[Table], name: str, options: Options, order: str | None = None) -> np.ndarray:
    """The dates, times of day or numbers of a column, with NaN for gaps. Raises Unreadable."""
    tables = [_only(table, name) for table in tables]
    heads = [table.head(_HEAD) for table in tables]
    if inference.has_dates(heads, name, options):
        order = order or inference.date_order(tables, [name], options)
        return inference.joined([encoding.moments_of(table, name, order, options) for table in tables])
    if inference.has_times(heads, name, options):
        return times.alone(column(tables, name))
    return inference.joined([encoding.numbers_of(table, name, "", options, Report()) for table in tables])


def find_time(tables: Sequence[Table], names: Sequence[str], options: Options, orders: dict[str, str]) -> Key | None:
    """The column that best tells when rows were recorded. `orders` has those of day and month.

    Dates count, and so do numbers under a name such as `time`, if they are timestamps or are in order. Years in no
    order don't count: they are more likely those of a car or a house.
    """
    heads = [table.head(_HEAD) for table in tables]
    found: dict[tuple[bool, bool, int], Key] = {}  # the first column of each rank
    for name in names:
        if _BIRTH.search(key(name)):
            continue
        has_dates = not len(_first_numbers(tables[0], name, options)) and inference.has_dates(heads, name, options)
        if has_dates or _TIME_NAME.fullmatch(key(name)):
            with suppress(Unreadable):
                values = times_of(tables, name, options, orders.get(name))
                if _are_times(values, has_dates=has_dates):
                    rank = is_sorted(values), has_dates, len(np.unique(values))
                    found.setdefault(rank, Key(values, name))
    return found[max(found)] if found else None


def _only(table: Table, name: str) -> Table:
    """The table with only this column, under exactly this name. Raises Unreadable."""
    return replace(table, columns={name: table.columns[table.need(name)]})


def _first_numbers(table: Table, name: str, options: Options) -> np.ndarray:
    values = numbers.read(_only(table, name).head(_HEAD), name, options).values
    return np.asarray(values[~np.isnan(values)])


def _repeat(groups: np.ndarray, least: int) -> bool:
    """Whether there are enough groups, and enough rows that share theirs."""
    sizes = np.bincount(groups)
    return bool(np.sum(sizes > 1) >= least and 1 - np.count_nonzero(sizes) / len(groups) >= _MIN_SHARED)


def _are_together(groups: np.ndarray) -> bool:
    """Whether the rows of each group follow each other, apart from a few exceptions."""
    return bool(np.count_nonzero(np.diff(groups)) < _MAX_RUNS * len(np.unique(groups)))


def _are_times(values: np.ndarray, *, has_dates: bool) -> bool:
    known = values[~np.isnan(values)]
    if len(known) < (1 - _MAX_MISSING_TIMES) * len(values) or len(np.unique(known)) < _MIN_TIMES:
        return False
    if has_dates or is_sorted(known) or any(_is_within(known, *bounds) for bounds in _TIMESTAMPS):
        return True
    steps = np.sign(np.diff(known))
    most_in_one_direction = max(np.sum(steps > 0), np.sum(steps < 0))
    return _is_within(known, *_YEARS) and bool(most_in_one_direction >= _ONE_WAY * np.count_nonzero(steps))


def _is_within(values: np.ndarray, low: float, high: float) -> bool:
    return bool(low <= values.min() and values.max() <= high)
