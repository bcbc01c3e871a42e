"""Guesses how a training program ordered a table of time series before it cut windows of consecutive rows.

It also finds the columns of the time and of the *machine*: whatever each series belongs to, such as a sensor or a
device.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from typing import Any

import numpy as np

from polyshare.toolkit.data import windows
from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import Unreadable
from polyshare.toolkit.data.training import groups, inference, keys, time_column
from polyshare.toolkit.observer.check.matching import RegisteredColumn, is_missing
from polyshare.toolkit.observer.check.registered import RawTable
from polyshare.toolkit.observer.watch import session

_MAX_GROUPS, _MAX_TIMES = 8, 3  # columns that are tried
_MIN_LENGTH = 3  # the mean number of rows in a series
_MIN_RISING = 0.9  # the share of steps in which a time must rise; a program may ignore where a new machine begins
_LIKE_TIME = re.compile("time|stamp|cycle|^(t|sec|seconds|ms|millis|tick|sample)$")


@dataclass(frozen=True)
class Order:
    """The positions of a table's rows, in one order that the program may have used."""

    rows: np.ndarray
    groups: tuple[RegisteredColumn, ...] = ()  # the columns by which the rows are grouped


@dataclass(frozen=True)
class RawSeries:
    table: RawTable

    def orders(self) -> Iterator[Order]:
        """Yield the likely orders: that of the files, and sorted by machine and by time.

        Each order is also tried without the rows that have missing values.
        """
        gaps = [is_missing(column.values) for column in self.table.columns]
        is_whole = ~np.any([one & ~one.all() for one in gaps], axis=0)
        singles: list[tuple[RegisteredColumn, ...]] = [(), *((column,) for column in self._groups)]
        pairs: list[tuple[RegisteredColumn, ...]] = list(itertools.combinations(self._groups, 2))
        seen = set()
        for choices, rows in itertools.product((singles, pairs), (np.arange(len(is_whole)), np.flatnonzero(is_whole))):
            for time, columns in itertools.product([None, *(times for _, times in self._times)], choices):
                by = [one[rows] for one in (time, *map(self._groups.get, reversed(columns))) if one is not None]
                ordered = rows[np.lexsort([rows, *by])]
                if (digest := hash(ordered.tobytes())) not in seen:
                    seen.add(digest)
                    yield Order(ordered, columns)

    def described(self, order: Order, rows: np.ndarray, used: Collection[str]) -> tuple[dict[str, Any], dict[str, Any]]:
        """The description's field `series`, and the timing fields of its `window`.

        `rows` has the row positions of some windows, and `used` has the names of the model's columns.
        """
        found: dict[str, Any] = {}
        if group := self._machines(order, rows, used):
            found["group"] = group[0] if len(group) == 1 else group
        for fields, times in self._times:
            steps = np.diff(times[rows])
            if np.mean(steps > 0) >= _MIN_RISING:
                return found | fields, windows.timing(steps)
        return found, {}

    def dropped(self, order: Order, rows: np.ndarray, used: Collection[str]) -> str:
        """A phrase for the rows that the program left out, but that a prediction would use; empty if there are none."""
        for flag in self.flags(order, rows):
            is_public = flag.name in session.source_text()
            return f"some rows by their value in {flag.name[:100]!r}" if is_public else "some rows by a flag"
        is_taken = ~np.any([is_missing(one.values) for one in self.table.columns if one.name in used], axis=0)
        return "the rows with gaps in other columns" if is_taken.sum() > len(order.rows) else ""

    def flags(self, order: Order, rows: np.ndarray) -> list[RegisteredColumn]:
        """The columns by which the program has chosen its rows."""
        return [column for column in order.groups if self._is_filter(column, rows)]

    def _machines(self, order: Order, rows: np.ndarray, used: Collection[str]) -> list[str]:
        """The columns that identify a machine: no window spans two of their values, or their names suggest it."""
        found = [column for column in order.groups if not self._is_filter(column, rows)]
        files = keys.files_of(self.table.parts)  # each can number its machines anew
        for column, numbered in self._groups.items():
            in_windows = numbered[rows]
            is_respected = not np.diff(in_windows).any() and len(np.unique(in_windows)) > 1
            is_named = groups.is_suspicious(column.name)
            is_together = groups.are_together(keys.combined([files, numbered])[order.rows])
            is_plausible = (is_respected and is_named) or (is_together and (is_respected or is_named))
            is_long = np.bincount(numbered).max() >= rows.shape[1]
            is_free = column.name not in used or (is_respected and is_named)
            if is_plausible and is_long and is_free and self._count([*found, column]) > self._count(found):
                found.append(column)
        return [column.name for column in found]

    def _is_filter(self, column: RegisteredColumn, rows: np.ndarray) -> bool:
        """Whether the program has chosen its rows by a flag, as when it learns only from those without a fault."""
        numbered = self._groups[column]
        return bool(numbered.max() == 1 and np.ptp(numbered[rows]) == 0 and not groups.is_suspicious(column.name))

    def _count(self, columns: list[RegisteredColumn]) -> int:
        return int(keys.combined([self._groups[column] for column in columns]).max()) + 1 if columns else 0

    @cached_property
    def _groups(self) -> dict[RegisteredColumn, np.ndarray]:
        """The columns that can identify a machine, with a number for each row. Those with such a name come first."""
        found: dict[RegisteredColumn, np.ndarray] = {}
        for column in sorted(self.table.columns, key=lambda one: not groups.is_suspicious(one.name)):
            values = column.values
            if is_missing(values).any() or (values.dtype != object and np.any(values % 1)):
                continue
            different, numbered = np.unique(values, return_inverse=True)
            if _MIN_LENGTH * len(different) <= len(values):
                found[column] = numbered
            if len(found) == _MAX_GROUPS:
                break
        return found

    @cached_property
    def _times(self) -> list[tuple[dict[str, str], np.ndarray]]:
        """The fields of a `series` that can give the time, each with the times of all rows."""
        parts = self.table.parts
        names = [column.name for column in filter(self._is_like_time, self.table.columns)][:_MAX_TIMES]
        dates = [name for name in names if keys.has_dates(parts, name, Options())]
        texts = (column.name for column in self.table.columns if column.values.dtype == object)
        clocks = [name for name in texts if dates and inference.has_times(parts, name, Options())][:_MAX_TIMES]
        choices = [{"time": name} for name in names]
        choices += [{"day": day, "clock": clock} for day, clock in itertools.product(dates, clocks)]
        found = []
        for fields in choices:
            name, *clock = fields.values()
            with suppress(Unreadable):
                order = inference.date_order(parts, [name], Options()) if name in dates else None
                times = [windows.times_of(part, [name, *clock], Options(), order) for part in parts]
                found.append((fields | {"order": order} if order else fields, np.concatenate(times)))
        return found

    def _is_like_time(self, column: RegisteredColumn) -> bool:
        if time_column.has_time_name(column.name) or _LIKE_TIME.search(key(column.name)):
            return True
        if column.values.dtype == object:
            return keys.has_dates(self.table.parts, column.name, Options())
        return not self.table.has_header and bool(np.mean(np.diff(column.values) == 1) >= _MIN_RISING)
