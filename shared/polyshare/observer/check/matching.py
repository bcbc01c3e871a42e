"""Finds the columns that a sample was taken from. Programs shuffle and split, so rows are compared by their content."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property

import numpy as np

from polyshare.data.names import key
from polyshare.observer.sample import MAX_WIDTH, Sample, positions

MISSING = frozenset(("", "NA", "N/A", "n/a", "NaN", "nan", "NULL", "null", "None", "<NA>", "#N/A"))  # for pandas
_RELATIVE = 3e-7  # the rounding of float32
_COMPUTED = 1e-4  # of a column's deviation: the program may have run the same step in float32
_ABSENT, _NAN = -1, -2  # codes
_MIXER = np.uint64(0x9E3779B97F4A7C15)
_MIN_ROWS = 16  # different ones that must be found, if only a part of the data was read
_MAX_WINDOWS = 8


@dataclass(eq=False)
class Column:
    """A column of the registered rows, as it was read or as a transformer returned it."""

    name: str  # empty if a transformer has mixed several columns
    read: Callable[[], np.ndarray]  # numbers, or objects that are texts
    read_texts: Callable[[], np.ndarray] | None = None  # the cells of a file, also if they are numbers
    is_computed: bool = False

    @cached_property
    def values(self) -> np.ndarray:
        return self.read()

    @cached_property
    def texts(self) -> np.ndarray:
        return self.read_texts() if self.read_texts else self.values.astype(str).astype(object)

    def codes(self, sampled: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """A number for each own value and each sampled one. Equal values have equal numbers."""
        if sampled.dtype == object:
            known, own = self._text_codes
            return own, np.array([known.get(_plain(text), _ABSENT) for text in sampled])
        if self.values.dtype == object:
            return np.zeros(len(self.values), int), np.full(len(sampled), _ABSENT)
        return self._own_number_codes, self._number_codes(sampled)

    def contains(self, sampled: np.ndarray) -> np.ndarray:
        found: np.ndarray = self.codes(sampled)[1] != _ABSENT
        return found

    def has_unseen_gaps(self, sampled: np.ndarray) -> bool:
        """Whether the program has filled or dropped the missing values."""
        return bool(is_missing(self.values).any() and not is_missing(sampled).any())

    @cached_property
    def _text_codes(self) -> tuple[dict[str, int], np.ndarray]:
        known: dict[str, int] = {}
        return known, np.array([known.setdefault(_plain(text), len(known)) for text in self.texts])

    @cached_property
    def _intervals(self) -> tuple[np.ndarray, np.ndarray]:
        """The starts and the ends of the ranges in which numbers count as equal to some own ones."""
        values = np.unique(self.values[np.isfinite(self.values)]).astype(np.float64)
        if not len(values):
            return np.array([np.inf]), np.array([np.inf])
        margin = _RELATIVE * np.abs(values) + _COMPUTED * self.is_computed * values.std()
        has_gap = (values - margin)[1:] > (values + margin)[:-1]
        return (values - margin)[np.r_[True, has_gap]], (values + margin)[np.r_[has_gap, True]]

    @cached_property
    def _own_number_codes(self) -> np.ndarray:
        return self._number_codes(self.values)

    def _number_codes(self, numbers: np.ndarray) -> np.ndarray:
        starts, ends = self._intervals
        at = np.searchsorted(starts, numbers, side="right") - 1
        codes = np.where((at >= 0) & (numbers <= ends[at]), at, _ABSENT)
        return np.where(np.isfinite(numbers), codes, _NAN)


@dataclass(frozen=True)
class Match:
    columns: list[Column]  # for each value of a sampled row
    own: np.ndarray  # a hash of each registered row in these columns
    sampled: np.ndarray  # and of each sampled row

    def extended(self, column: Column, values: np.ndarray) -> Match:
        own, sampled = (codes.astype(np.uint64) for codes in column.codes(values))
        return Match([*self.columns, column], (self.own + own) * _MIXER, (self.sampled + sampled) * _MIXER)

    def holds(self, *, is_complete: bool) -> bool:
        """Whether all sampled rows are registered ones; or enough of them, if only a part of the data was read."""
        is_found = np.isin(self.sampled, self.own)
        return bool(is_found.all()) or (not is_complete and len(np.unique(self.sampled[is_found])) >= _MIN_ROWS)


_EMPTY = Match([], np.zeros(1, np.uint64), np.zeros(1, np.uint64))


def find(sample: Sample, tables: Sequence[Sequence[Column]], *, is_complete: bool) -> Match | None:
    """The columns of `tables` that have the sample's rows. The tables are aligned, and earlier ones win."""
    for columns in _usual_choices(sample, tables):
        if found := _tried(sample, columns, is_complete=is_complete):
            return found
    if sample.width > MAX_WIDTH:
        return None
    candidates = [column for table in tables if len(table) <= 2 * MAX_WIDTH for column in table]
    return _searched(sample, candidates, is_complete=is_complete)


def is_missing(values: np.ndarray) -> np.ndarray:
    return np.array([not _plain(text) for text in values]) if values.dtype == object else np.isnan(values)


def _usual_choices(sample: Sample, tables: Sequence[Sequence[Column]]) -> Iterator[list[Column]]:
    """The columns with the sample's names, and then neighbouring columns."""
    for first in range(len(tables)):
        by_name = {key(column.name): column for table in reversed(tables[first:]) for column in table}
        if sample.names and all(key(name) in by_name for name in sample.names):
            yield [by_name[key(name)] for name in sample.names]
    for table in tables:
        starts = range(min(_MAX_WINDOWS, len(table) - sample.width + 1))
        windows = [list(table[start : start + sample.width]) for start in starts]
        yield from sorted(windows, key=lambda window: _distance(window[0], sample.columns[0]))


def _tried(sample: Sample, columns: list[Column], *, is_complete: bool) -> Match | None:
    match = _EMPTY
    for at, values in zip(positions(sample.width), sample.columns, strict=True):
        if not _may_have(columns[at], values, is_complete=is_complete):
            return None
        match = match.extended(columns[at], values)
    return Match(columns, match.own, match.sampled) if match.holds(is_complete=is_complete) else None


def _searched(sample: Sample, candidates: list[Column], *, is_complete: bool) -> Match | None:
    """Choose one column at a time. Those with the most different values come first, because they identify the rows."""
    order = sorted(range(sample.width), key=lambda at: -len(set(sample.columns[at][:1000].tolist())))
    match = _EMPTY
    for at in order:
        values = sample.columns[at]
        free = (column for column in candidates if column not in match.columns)
        possible = [column for column in free if _may_have(column, values, is_complete=is_complete)]
        possible.sort(key=lambda column: _distance(column, values))
        longer = (match.extended(column, values) for column in possible)
        found = next((one for one in longer if one.holds(is_complete=is_complete)), None)
        if found is None:
            return None
        match = found
    return Match([match.columns[at] for at in np.argsort(order)], match.own, match.sampled)


def _may_have(column: Column, values: np.ndarray, *, is_complete: bool) -> bool:
    return bool(column.contains(values[:_MIN_ROWS]).all() if is_complete else column.contains(values).any())


def _distance(column: Column, values: np.ndarray) -> float:
    """Decides between columns that have the same few values, such as flags."""
    if object in (values.dtype, column.values.dtype):
        return 0.0
    return float(np.nan_to_num(abs(np.nanmean(column.values) - np.nanmean(values))))


def _plain(text: str) -> str:
    return "" if text.strip() in MISSING else text.strip()
