"""Cuts a table into windows of consecutive rows, for a model that takes several rows of a time series at once.

A *reading* is one row. The rows of each machine, or other group, form a *series* of their own. A *step* is the time
between two consecutive rows of a series.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any

import numpy as np
import pyarrow as pa
from numpy.lib.stride_tricks import sliding_window_view

from polyshare.toolkit.data import number_columns
from polyshare.toolkit.data.cells import moments, numbers, words
from polyshare.toolkit.data.cells import times as clock
from polyshare.toolkit.data.options import NONE, Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable, as_typed, counted, listed
from polyshare.toolkit.data.rules import Rules, SeriesRules
from polyshare.toolkit.data.table import Table, texts
from polyshare.toolkit.data.training import keys
from polyshare.toolkit.data.training.series import group_columns

_HOUR = 3600  # seconds
_SECONDS = 24 * _HOUR  # in a day
_NIGHT = 5 * _HOUR  # from 23:00; clocks are put back in this time
_ISO_TIMES = pa.timestamp("us"), pa.timestamp("us", "UTC")  # without an offset, and with one
IRREGULAR = 1.5  # the factor by which a step in time may differ from those of the training
_SPAN = "If windows may span such steps, use --param span_gaps=true"


class TooFewRows(Unreadable):
    """A file has no full window."""


@dataclass(frozen=True)
class WindowRule:
    """How a model cuts windows. The certificate's `window` and `series` explain the fields."""

    rows: int
    by_column: bool = False
    ahead: Sequence[int] = (0,)
    interval: float | None = None
    steps: Sequence[float] = ()
    takes_missing: bool = False
    time: Sequence[str] = ()  # one column, or those of the date and the time of day
    group: Sequence[str] = ()
    order: str | None = None

    @classmethod
    def of(cls, rules: Rules, options: Options) -> WindowRule | None:
        """The rule of a model; None if it takes no windows. The parameters `time` and `group` replace its columns."""
        window = rules.get("window")
        if not window:
            return None
        series = rules.get("series") or {}
        time = [options.time] if options.time else time_columns(series)
        group = [options.group] if options.group else group_columns(series)
        time, group = ([] if names == [NONE] else names for names in (time, group))
        found = cls(**window, time=time, group=group, order=series.get("order"))
        return replace(found, steps=(0, np.inf)) if options.span_gaps else found

    @property
    def keys(self) -> list[str]:
        """The columns that identify a row's series and its time."""
        return [*self.group, *self.time]

    def with_interval(self, series: np.ndarray, times: np.ndarray) -> WindowRule:
        """The rule with an interval. If the model states none, the median step of these readings is used."""
        if self.interval or not len(steps := Ordered(series).steps(times)[1]):
            return self
        return replace(self, interval=float(np.median(steps)))

    def unbroken(self, series: np.ndarray, times: np.ndarray) -> Ordered:
        """Order the rows by series, and start a new series at each step in time that is unlike the training's steps."""
        ordered = Ordered(series)
        followers, steps = ordered.steps(times)
        shortest, longest = self.steps or [self.interval or 0] * 2
        starts_anew = ordered.earlier == 0
        starts_anew[followers] = (steps < shortest / IRREGULAR) | (steps > longest * IRREGULAR)
        numbered = np.empty_like(series)
        numbered[ordered.rows] = np.cumsum(starts_anew[ordered.rows]) - 1
        return Ordered(numbered)

    def readings_of(self, windows: np.ndarray) -> np.ndarray:
        """The rows of some windows, one below the other."""
        if self.by_column:
            windows = windows.reshape(len(windows), -1, self.rows).transpose(0, 2, 1)
        return windows.reshape(len(windows) * self.rows, -1)


class Ordered:
    """Rows in the order of their series. `series` has the number of each row's series."""

    def __init__(self, series: np.ndarray) -> None:
        self.rows = np.argsort(series, kind="stable")
        self._places = np.empty_like(self.rows)
        self._places[self.rows] = np.arange(len(series))
        sizes = np.bincount(series)
        self.later = np.cumsum(sizes)[series] - 1 - self._places  # for each row, the number of rows after it
        self.earlier = sizes[series] - 1 - self.later

    def moved(self, rows: np.ndarray, steps: int) -> np.ndarray:
        """The rows that come so many steps after these. Their series must be long enough."""
        return np.asarray(self.rows[self._places[rows] + steps])

    def steps(self, times: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """The rows that follow another one, and the time since that one."""
        followers = np.flatnonzero(self.earlier)
        return followers, times[followers] - times[self.moved(followers, -1)]

    def windows(self, x: np.ndarray, ends: np.ndarray, window: WindowRule, size: int) -> Iterator[np.ndarray]:
        """The flattened windows that end with these rows of `x`, in batches of this size."""
        view = sliding_window_view(np.ascontiguousarray(x[self.rows]), window.rows, axis=0)
        if not window.by_column:
            view = view.transpose(0, 2, 1)
        starts = self._places[ends] - window.rows + 1
        for first in range(0, len(starts), size):
            batch = view[starts[first : first + size]]
            yield batch.reshape(len(batch), -1)


class Cutter:
    """Cuts windows from the successive parts of one file. All methods raise Unreadable.

    It keeps the last rows of each series, so that a window can span two parts.
    """

    def __init__(
        self, window: WindowRule, known_columns: Sequence[str], options: Options, report: ReadingReport
    ) -> None:
        self._known_columns = known_columns
        self._window = window
        self._options = options
        self._report = report
        self._longest = 0  # the most consecutive rows so far
        self._break = ""  # the place of the first step at which a series began anew
        self._known: dict[tuple[str, ...], int] = {}
        self._kept: list[np.ndarray] = []  # the readings, their series and their times
        self._file = ""

    def cut(self, table: Table, x: np.ndarray, size: int) -> Iterator[tuple[np.ndarray, np.ndarray]]:
        """Batches of windows, each with the rows of the table at which they end. `x` has the table's readings."""
        self._file = table.file
        self._check_keys(table)
        arrays = [x, series_of(table, self._window.group, self._known), self._times(table)]
        if self._kept:
            arrays = list(map(np.concatenate, zip(self._kept, arrays, strict=True)))
        x, series, times = arrays
        ordered = Ordered(series)
        self._kept = [array[ordered.later < self._window.rows] for array in arrays]

        first = len(x) - len(table)
        if self._time_columns(table):
            ordered = self._in_time(table, series, times)
        self._longest = max(self._longest, int(ordered.earlier.max()) + 1)
        ends = np.flatnonzero(ordered.earlier[first:] >= self._window.rows - 1)
        if len(ends):
            for number, windows in enumerate(ordered.windows(x, first + ends, self._window, size)):
                yield windows, ends[number * size : (number + 1) * size]

    def finish(self) -> None:
        """Refuse a file without a full window, and report the series that have none."""
        sizes = np.bincount(self._kept[1])
        needed = counted(self._window.rows, "consecutive row")
        short = np.flatnonzero(sizes < self._window.rows)
        if len(short) == len(sizes):
            subject = self._file if len(sizes) == 1 else f"the longest series of {self._file}"
            raise TooFewRows(f"{subject} has {counted(sizes.max(), 'row')}, but the model needs {needed}")
        if self._longest < self._window.rows:
            raise TooFewRows(f"{self._break} is {self._misfit()}, and leaves no {needed}. {_SPAN}")
        if len(short):
            self._report.notice(
                f"{len(short):,} of the {len(sizes):,} series in {self._file} got no answer: the model needs {needed}"
            )

    def _check_keys(self, table: Table) -> None:
        """Report a missing column of the group or the time. Refuse the table if it may have it under another name."""
        for stated in {self._options.time, self._options.group} - {None, "", NONE}:
            table.need(str(stated), ". Choose one of them for the parameter")
        is_one_window = len(table) == self._window.rows and self._time_columns(table) and not self._kept
        for name in itertools.filterfalse(table.find, self._window.keys):
            is_time = name in self._window.time
            if not is_one_window and (others := self._possible_keys(table)):
                parameter = "time" if is_time else "group"
                raise Unreadable(
                    f"{table.file} has no column {name!r}, but {listed(map(repr, others))}. Name the column of the "
                    f"{'time' if is_time else 'machine'} with --param {parameter}=COLUMN, or use {parameter}={NONE}"
                )
            effect = "its order is not checked" if is_time else "its rows count as one series"
            self._report.notice(f"{table.file} has no column {name!r}, so {effect}")

    def _possible_keys(self, table: Table) -> list[str]:
        """The columns that the model doesn't know, and whose cells differ without being measurements."""
        known = {*map(table.find, [*self._known_columns, *self._window.keys]), *table.unnamed}
        varying = (name for name, cells in table.columns.items() if name not in known and len(cells.unique()) > 1)
        return [name for name in varying if not np.any(numbers.read(table, name, self._options).values % 1 > 0)]

    def _time_columns(self, table: Table) -> list[str]:
        """The table's names for the model's columns of the time; empty unless the table has all of them."""
        names = list(filter(None, map(table.find, self._window.time)))
        return names if len(names) == len(self._window.time) else []

    def _times(self, table: Table) -> np.ndarray:
        names = self._time_columns(table)
        if not names:
            return np.zeros(len(table))
        times = times_of(table, names, self._options, self._window.order)
        for row in np.flatnonzero(np.isnan(times))[:1]:
            raise Unreadable(f"{table.where(row, names[-1])} has no time: add it, or remove the row")
        return times

    def _in_time(self, table: Table, series: np.ndarray, times: np.ndarray) -> Ordered:
        """Order the rows kept from earlier parts and the table's rows. Each gap in time starts a new series."""
        first = len(times) - len(table)
        rows, steps = Ordered(series).steps(times)
        rows, steps = rows[rows >= first], steps[rows >= first]
        self._check_order(table, rows - first, times[rows], steps)
        self._window = self._window.with_interval(series, times)
        ordered = self._window.unbroken(series, times)
        if len(breaks := rows[ordered.earlier[rows] == 0]):
            place = table.where(breaks[0] - first, self._time_columns(table)[-1])
            self._break = self._break or place
            self._report.count(
                len(breaks), "reading", f" {self._misfit()}, where windows begin anew", place, table.file
            )
        return ordered

    def _misfit(self) -> str:
        return f"after a gap, or another step than the usual interval of {self._window.interval:g}"

    def _check_order(self, table: Table, rows: np.ndarray, times: np.ndarray, steps: np.ndarray) -> None:
        """Raises Unreadable unless each of these rows is later than the reading before it.

        `steps` has the differences.
        """
        names = self._time_columns(table)
        name = names[-1]
        for at in np.flatnonzero(steps <= 0)[:1]:
            remedy = f"sort the rows by {' and '.join(map(as_typed, names))}, and remove repeated ones"
            may_repeat_hour = steps[at] > -_HOUR and (times[at] + _HOUR) % _SECONDS < _NIGHT
            if may_repeat_hour and keys.has_dates([table], names[0], self._options):
                remedy = f"if summer time ended then, write the times in UTC or with their offset. Otherwise, {remedy}"
            raise Unreadable(
                f"{table.where(rows[at], name)} is not later than the reading before it: {remedy}. If they are from "
                "several machines, add --param group=COLUMN"
            )


def series_of(table: Table, group: Sequence[str], known: dict[tuple[str, ...], int]) -> np.ndarray:
    """The number of each row's series. Raises Unreadable for a row with an empty cell in a column of `group`.

    `known` maps the values of these columns to the numbers of their series. New series are added to it.
    """
    columns = {name: words.read(table.columns[name]) for name in filter(None, map(table.find, group))}
    if not columns:
        return np.full(len(table), known.setdefault((), len(known)))
    for name, (values, codes) in columns.items():
        if "" in values:
            row = int(np.argmax(codes == values.index("")))
            raise Unreadable(f"{table.where(row, name)} is empty, so the row belongs to no series: fill it in")
    combined = keys.combined([codes for _, codes in columns.values()])
    numbered = []
    for row in np.unique(combined, return_index=True)[1]:
        cells = tuple(" ".join(values[codes[row]].split()) for values, codes in columns.values())
        numbered.append(known.setdefault(cells, len(known)))
    return np.asarray(np.array(numbered)[combined])


def timing(steps: np.ndarray) -> dict[str, Any]:
    """The fields `interval` and `steps` of a window, from the steps in time within the training's windows."""
    shortest, usual, longest = (float(f"{step:.6g}") for step in np.quantile(steps[steps > 0], [0, 0.5, 1]))
    is_regular = usual / IRREGULAR <= shortest and longest <= usual * IRREGULAR
    return {"interval": usual} if is_regular else {"interval": usual, "steps": [shortest, longest]}


def time_columns(series: SeriesRules) -> list[str]:
    if time := series.get("time"):
        return [time]
    return [series["day"], series["clock"]] if series.get("day") and series.get("clock") else []


def times_of(table: Table, names: Sequence[str], options: Options, order: str | None) -> np.ndarray:
    """The times in one column, or in those of a date and a time of day. Raises Unreadable."""
    found = _times_in(table, names[0], options, order)
    if len(names) == 1:
        return found
    return np.asarray(found + _HOUR * clock.alone(texts(table.columns[names[1]])))


def _times_in(table: Table, name: str, options: Options, order: str | None) -> np.ndarray:
    """A column of dates in seconds, or of numbers as they are. Raises Unreadable."""
    if keys.has_dates([table], name, options):
        for kind in _ISO_TIMES:
            with suppress(pa.ArrowInvalid):  # Arrow reads only ISO 8601, but far faster
                cells = texts(table.columns[name])
                cells[:1].cast(kind)  # so that another form fails at once
                return np.asarray(cells.cast(kind).cast(pa.int64()).to_numpy() / 1e6)
        return moments.moments_of(table, name, {"order": order, "offsets": ["+00:00"]}, options) * _SECONDS
    column = numbers.read(table, name, options)
    for row in column.others[:1]:
        raise Unreadable(f"{table.where(row, name)} is no date or number: write it as 2024-01-31 17:30")
    return number_columns.read(table, name, {}, options, ReadingReport())


def sample(table: Table, x: np.ndarray, window: WindowRule, most: int) -> np.ndarray:
    """Some flattened windows from all over a table, without those that the model refuses. Raises Unreadable."""
    ordered = Ordered(series_of(table, window.group, {}))
    ends = np.flatnonzero(ordered.earlier >= window.rows - 1)
    if not len(ends):
        raise Unreadable(f"{table.file} has no series of {counted(window.rows, 'row')}")
    (found,) = ordered.windows(x, ends[:: len(ends) // most + 1], window, most)
    return found if window.takes_missing else found[~np.isnan(found).any(1)]
