"""Finds the registered columns from which a training program took a model's sampled inputs.

Programs shuffle and split their data, so rows are compared by their content. Tables are *aligned* if they have the same
rows in the same order. A *half type* is float16 or bfloat16.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cache, cached_property

import numpy as np

from polyshare.toolkit.data.names import key
from polyshare.toolkit.observer.sample import MAX_WIDTH, Sample, positions

MISSING = frozenset(("", "NA", "N/A", "n/a", "NaN", "nan", "NULL", "null", "None", "<NA>", "#N/A"))  # as in pandas
_RELATIVE = 3e-7  # the rounding of float32
_COMPUTED = 1e-4  # of a column's deviation: the program may have run the same step in float32
_COMPUTED_ROUNDED = 3e-6  # replaces _COMPUTED for a half type, whose neighbouring numbers a wider margin would join
_ABSENT, _NAN = -1, -2  # the codes of a value that a column lacks, and of a number that is not finite
_MIXER = np.uint64(0x9E3779B97F4A7C15)
_MIN_ROWS = 16  # distinct rows that must be found, if only a part of the data was read
_MAX_WINDOWS = 8  # runs of neighbouring columns that are tried in each table
_DEVIATIONS, _SPARE_ROWS = 5, 3  # by which the count of a row may differ from the expected one
_MAX_TRIES, _TRIES_PER_COLUMN = 3000, 20  # of a search
_MAX_COMPARED_ROWS = 20_000_000


@dataclass(eq=False)
class RegisteredColumn:
    """A column of the registered rows, as it was read or as a transformer returned it."""

    name: str  # empty if a transformer has mixed several columns
    read: Callable[[], np.ndarray]  # numbers, or objects that are texts
    read_texts: Callable[[], np.ndarray] | None = None  # the cells of a file, also if they are numbers
    is_computed: bool = False
    recodes: RegisteredColumn | None = None  # the column whose values this one has under other codes
    slack: float = 0.0  # by which equal numbers may differ, besides their rounding
    rounding: Callable[[np.ndarray], np.ndarray] | None = None  # to the half type in which the model got its values

    @cached_property
    def values(self) -> np.ndarray:
        return self.read()

    @cached_property
    def texts(self) -> np.ndarray:
        return self.read_texts() if self.read_texts else self.values.astype(str).astype(object)

    def codes(self, sampled: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """An integer code for each of the column's values, and for each sampled value. Equal values get equal codes."""
        if sampled.dtype == object:
            known, own = self._text_codes
            return own, np.array([known.get(_plain(text), _ABSENT) for text in sampled])
        if self.values.dtype == object:
            return np.zeros(len(self.values), int), np.full(len(sampled), _ABSENT)
        return self._own_number_codes, self._number_codes(sampled)

    def contains(self, sampled: np.ndarray) -> np.ndarray:
        found: np.ndarray = self.codes(sampled)[1] != _ABSENT
        return found

    def rounded(self, numbers: np.ndarray) -> np.ndarray:
        return self.rounding(numbers.astype(np.float64)) if self.rounding else numbers

    def has_unseen_gaps(self, sampled: np.ndarray) -> bool:
        """Whether the program has filled or dropped the missing values."""
        return bool(is_missing(self.values).any() and not is_missing(sampled).any())

    @cached_property
    def _text_codes(self) -> tuple[dict[str, int], np.ndarray]:
        known: dict[str, int] = {}
        return known, np.array([known.setdefault(_plain(text), len(known)) for text in self.texts])

    @cached_property
    def _intervals(self) -> tuple[np.ndarray, np.ndarray]:
        """The starts and the ends of the ranges in which a number counts as equal to one of the column's values."""
        values = np.unique(self.values[np.isfinite(self.values)]).astype(np.float64)
        if not len(values):
            return np.array([np.inf]), np.array([np.inf])
        computed = _COMPUTED_ROUNDED if self.rounding else _COMPUTED
        margin = _RELATIVE * np.abs(values) + computed * self.is_computed * values.std() + self.slack
        starts, ends = self.rounded(values - margin), self.rounded(values + margin)
        has_gap = starts[1:] > ends[:-1]
        return starts[np.r_[True, has_gap]], ends[np.r_[has_gap, True]]

    @cached_property
    def _own_number_codes(self) -> np.ndarray:
        return self._number_codes(self.values)

    def _number_codes(self, numbers: np.ndarray) -> np.ndarray:
        starts, ends = self._intervals
        numbers = self.rounded(numbers)
        at = np.searchsorted(starts, numbers, side="right") - 1
        codes = np.where((at >= 0) & (numbers <= ends[at]), at, _ABSENT)
        return np.where(np.isfinite(numbers), codes, _NAN)


@dataclass(frozen=True)
class ColumnMatch:
    """A choice of registered columns for a sample, with row hashes that show which rows are equal."""

    columns: list[RegisteredColumn]  # for each value of a sampled row
    own: np.ndarray  # a hash of each registered row in these columns
    sampled: np.ndarray  # and of each sampled row

    def extended(self, column: RegisteredColumn, values: np.ndarray) -> ColumnMatch:
        return replace(self.tied(*column.codes(values)), columns=[*self.columns, column])

    def tied(self, own: np.ndarray, sampled: np.ndarray) -> ColumnMatch:
        """Mix a further code for each registered and each sampled row into the hashes, so that it must be equal too."""
        own = (self.own + own.astype(np.uint64)) * _MIXER
        sampled = (self.sampled + sampled.astype(np.uint64)) * _MIXER
        return ColumnMatch(self.columns, own, sampled)

    def has_rows(self) -> bool:
        """Whether all sampled rows are registered ones."""
        return bool(np.isin(self.sampled, self.own).all())

    def places(self) -> np.ndarray:
        """The position of each sampled row in the data; -1 if it is absent or ambiguous.

        A dataset can contain a table and its splits too, so that every row occurs twice. A row is therefore ambiguous
        only if it occurs in the data more often than the rarest of the sampled rows that were found.
        """
        hashes, first, counts = np.unique(self.own, return_index=True, return_counts=True)
        at = np.searchsorted(hashes, self.sampled).clip(max=len(hashes) - 1)
        is_found = hashes[at] == self.sampled
        copies = counts[at][is_found].min()
        return np.where(is_found & (counts[at] == copies), first[at], -1)

    def first_place(self) -> int:
        """The position of some sampled row in the data."""
        return int(np.isin(self.own, self.sampled).argmax())

    def has_some_rows(self) -> bool:
        """Whether enough sampled rows are registered ones. This is the test for data that were read only in part."""
        return self.has_rows() or len(np.intersect1d(self.sampled, self.own)) >= _MIN_ROWS

    def has_counts(self) -> bool:
        """Whether each row occurs as often as in a random part of the registered rows, or in epochs over one."""
        if not self.has_rows():
            return False
        hashes, own = np.unique(self.own, return_counts=True)
        sampled = np.bincount(np.searchsorted(hashes, self.sampled), minlength=len(hashes))
        sampled //= np.gcd.reduce(sampled)  # the number of whole epochs
        share = sampled.sum() / len(self.own)
        if share <= 1 and (sampled > own).any():
            return False
        expected = own * share
        margin = _DEVIATIONS * np.sqrt(expected * max(1, share)) + _SPARE_ROWS
        return bool((np.abs(sampled - expected) <= margin).all())


EMPTY = ColumnMatch([], np.zeros(1, np.uint64), np.zeros(1, np.uint64))


class TooManyChoices(Exception):
    """A search has reached its limit of tries. With a time limit, the result would not be repeatable."""


class ColumnSearch:
    """A depth-first search for the registered column behind each value of the sampled rows.

    It starts with the values that vary most, because they identify the rows.
    """

    def __init__(self, sample: Sample) -> None:
        self._sample = sample
        self._order = sorted(range(sample.width), key=lambda at: -len(set(sample.columns[at][:1000].tolist())))
        self._tries = 0

    def matches(
        self, choices: Callable[[int], list[RegisteredColumn]], start: ColumnMatch, holds: Callable[[ColumnMatch], bool]
    ) -> Iterator[ColumnMatch]:
        """Yield each complete match that extends `start`, and for which `holds` is true. Raises TooManyChoices.

        `choices` gives the possible columns for a position in the sampled rows.
        """
        waiting = [iter([start])]
        while waiting:
            match = next(waiting[-1], None)
            if match is None:
                waiting.pop()
            elif len(match.columns) == self._sample.width:
                yield replace(match, columns=[match.columns[at] for at in np.argsort(self._order)])
            else:
                at = self._order[len(match.columns)]
                waiting.append(filter(holds, self._longer(match, choices(at), self._sample.columns[at])))

    def _longer(self, match: ColumnMatch, columns: list[RegisteredColumn], values: np.ndarray) -> Iterator[ColumnMatch]:
        taken = {column.recodes or column for column in match.columns}
        for column in columns:
            if (column.recodes or column) in taken:
                continue
            self._tries += 1
            affordable = min(_MAX_TRIES, _MAX_COMPARED_ROWS // (len(column.values) + len(values)))
            if self._tries > affordable + _TRIES_PER_COLUMN * self._sample.width:
                raise TooManyChoices
            yield match.extended(column, values)


def find(sample: Sample, tables: Sequence[Sequence[RegisteredColumn]], *, is_complete: bool) -> ColumnMatch | None:
    """Some columns of `tables` that have the sample's rows. The tables are aligned, and earlier ones win."""
    holds = ColumnMatch.has_rows if is_complete else ColumnMatch.has_some_rows
    for columns in _usual_choices(sample, tables):
        found = _tried(sample, columns, is_complete=is_complete)
        if found and holds(found):
            return found
    if sample.width > MAX_WIDTH:  # such a sample keeps only some of its columns, but the search needs all
        return None

    @cache
    def choices(at: int) -> list[RegisteredColumn]:
        values = sample.columns[at]
        possible = [column for column in candidates(tables) if may_have(column, values, is_complete=is_complete)]
        return sorted(possible, key=lambda column: _distance(column, values))

    with suppress(TooManyChoices):
        return next(ColumnSearch(sample).matches(choices, EMPTY, holds), None)
    return None


def candidates(tables: Sequence[Sequence[RegisteredColumn]]) -> list[RegisteredColumn]:
    return [column for table in tables if len(table) <= 2 * MAX_WIDTH for column in table]


def is_missing(values: np.ndarray) -> np.ndarray:
    return np.array([not _plain(text) for text in values]) if values.dtype == object else np.isnan(values)


def _usual_choices(sample: Sample, tables: Sequence[Sequence[RegisteredColumn]]) -> Iterator[list[RegisteredColumn]]:
    """The columns with the sample's names, and then neighbouring columns."""
    for first in range(len(tables)):
        by_name = {key(column.name): column for table in reversed(tables[first:]) for column in table}
        if sample.names and all(key(name) in by_name for name in sample.names):
            yield [by_name[key(name)] for name in sample.names]
    for table in tables:
        starts = range(min(_MAX_WINDOWS, len(table) - sample.width + 1))
        windows = [list(table[start : start + sample.width]) for start in starts]
        yield from sorted(windows, key=lambda window: _distance(window[0], sample.columns[0]))


def _tried(sample: Sample, columns: list[RegisteredColumn], *, is_complete: bool) -> ColumnMatch | None:
    match = EMPTY
    # A wide sample keeps only some columns. `positions` returns their positions in the whole row.
    for at, values in zip(positions(sample.width), sample.columns, strict=True):
        if not may_have(columns[at], values, is_complete=is_complete):
            return None
        match = match.extended(columns[at], values)
    return ColumnMatch(columns, match.own, match.sampled)


def may_have(column: RegisteredColumn, values: np.ndarray, *, is_complete: bool) -> bool:
    return bool(column.contains(values[:_MIN_ROWS]).all() if is_complete else column.contains(values).any())


def _distance(column: RegisteredColumn, values: np.ndarray) -> float:
    """The difference between the means. Of columns that have the same few values, the nearest is tried first."""
    if object in (values.dtype, column.values.dtype):
        return 0.0
    return float(np.nan_to_num(abs(np.nanmean(column.values) - np.nanmean(values))))


def _plain(text: str) -> str:
    return "" if text.strip() in MISSING else text.strip()
