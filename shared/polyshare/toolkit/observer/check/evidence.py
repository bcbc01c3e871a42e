"""Decides whether the columns that match a model's sampled inputs are the only explanation of these inputs.

In a table of ratings, every combination of values occurs. Then any columns contain a sample's rows, even after a
*recoding* such as 6 - x. A *reading* is one explanation: a choice of columns, each with or without a recoding. The
order of the rows, their counts or their targets can still tell the readings apart.
"""

from __future__ import annotations

import enum
import itertools
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace

import numpy as np

from polyshare.toolkit.data.names import key
from polyshare.toolkit.observer.check import matching
from polyshare.toolkit.observer.check.matching import ColumnMatch, ColumnSearch, RegisteredColumn
from polyshare.toolkit.observer.sample import Sample, positions

_MAX_WIDTH = 32  # of a sample whose other readings are searched
_MAX_TARGETS = 8  # columns that are tried as the target
_FEW_VALUES = 32
_MAX_SWAPPED_VALUES = 12  # of a column in which each pair of values is tried as swapped
_MIN_MISFITS = 20  # mixed rows that the table must lack, before found rows count as no coincidence


class Doubt(enum.Enum):
    COLUMNS = "several choices of columns have the rows that the model received"
    VALUES = "the rows that the model received occur in the data, but recoded rows would too"
    NAMES = "the columns have the model's names and rows, but too few different values to rule out a recoding"


@dataclass(frozen=True)
class ColumnEvidence:
    match: ColumnMatch
    doubt: Doubt | None = None


@dataclass(frozen=True)
class _Test:
    """A test of a reading. `holds` says whether a match passes.

    `start` restricts which registered rows each sampled row may equal, before any column is compared. `target` is the
    column that the test assumes as the target, which therefore is no input.
    """

    start: ColumnMatch
    holds: Callable[[ColumnMatch], bool]
    target: RegisteredColumn | None = None


def find(
    sample: Sample, tables: Sequence[Sequence[RegisteredColumn]], targets: np.ndarray | None, *, is_complete: bool
) -> ColumnEvidence | None:
    """The columns that have a sample's rows, with any doubt about them; None if there are no such columns.

    All `tables` have the same rows in the same order. The last table has the raw columns, and the others have the
    outputs of transformers. `is_complete` says whether all registered rows were read.
    """
    first = matching.find(sample, tables, is_complete=is_complete)
    if first is None:
        return None
    if not first.has_rows():  # only a part of the data was read
        return ColumnEvidence(first)
    is_named = list(map(key, sample.names or ())) == [key(column.name) for column in first.columns]
    if sample.width <= _MAX_WIDTH:
        others = [] if is_named else matching.candidates(tables)
        try:
            return _weighed(sample, first, others, _tests(sample, tables[-1], targets, is_named=is_named))
        except matching.TooManyChoices:
            pass
    if lacks_mixed_rows(sample, first):
        return ColumnEvidence(first)
    return ColumnEvidence(first, Doubt.NAMES if is_named else Doubt.COLUMNS)


def as_values_of(column: RegisteredColumn, codes: np.ndarray) -> np.ndarray | None:
    """Replace the codes by the column's values, the lowest code by the lowest value and so on.

    Returns None if there are many distinct codes, or not as many as the column has distinct values.
    """
    different, ranks = np.unique(codes, return_inverse=True)
    if len(different) > _FEW_VALUES:
        return None
    own = np.unique(column.values)
    return own[ranks] if len(own) == len(different) else None


def _tests(
    sample: Sample, raw: Sequence[RegisteredColumn], targets: np.ndarray | None, *, is_named: bool
) -> Iterator[tuple[list[_Test], Doubt]]:
    """Yield groups of equally strong tests, the strongest first.

    Each group comes with the doubt that remains if a recoded reading passes its tests too.
    """
    with_counts = Doubt.NAMES if is_named else Doubt.VALUES
    count = len(raw[0].values)
    places = np.arange(len(sample), dtype=np.uint64) * np.uint64(sample.step) % np.uint64(count)
    yield [_Test(matching.EMPTY.tied(np.arange(count), places), ColumnMatch.has_rows)], with_counts
    by_target = []
    if targets is not None and len(targets) == len(sample):
        by_target = list(itertools.islice(_by_target(raw, targets), _MAX_TARGETS))
    yield by_target, with_counts
    yield [_Test(matching.EMPTY, ColumnMatch.has_counts)], with_counts
    yield [replace(test, holds=ColumnMatch.has_rows) for test in by_target], Doubt.VALUES
    yield [_Test(matching.EMPTY, ColumnMatch.has_rows)], Doubt.VALUES


def _by_target(raw: Sequence[RegisteredColumn], targets: np.ndarray) -> Iterator[_Test]:
    for column in reversed(raw):  # most tables end with their target
        values = targets if column.contains(targets).all() else as_values_of(column, targets)
        if values is not None:
            yield _Test(matching.EMPTY.tied(*column.codes(values)), ColumnMatch.has_counts, column)


def _weighed(
    sample: Sample, first: ColumnMatch, others: list[RegisteredColumn], groups: Iterator[tuple[list[_Test], Doubt]]
) -> ColumnEvidence | None:
    """Choose a reading by the strongest group of tests that any reading passes. Raises TooManyChoices.

    Returns None if only a recoded reading passes.
    """
    plain = [
        _choices(column, values, first, others) for column, values in zip(first.columns, sample.columns, strict=True)
    ]
    recoded = [_with_recodings(columns, values) for columns, values in zip(plain, sample.columns, strict=True)]
    if all(len(columns) == 1 for columns in recoded):
        return ColumnEvidence(first)
    search = ColumnSearch(sample)
    for tests, doubt in groups:
        readings = _passing(search, plain, tests)
        if len(readings) > 1:
            return ColumnEvidence(_match(readings[0], sample.columns), Doubt.COLUMNS)
        may_be_recoded = _passing(search, recoded, tests) != readings
        if readings:
            return ColumnEvidence(_match(readings[0], sample.columns), doubt if may_be_recoded else None)
        if may_be_recoded or any(_passes_with_swap(sample, first, test) for test in tests):
            return None
    return ColumnEvidence(first)


def _passes_with_swap(sample: Sample, first: ColumnMatch, test: _Test) -> bool:
    """Whether the columns of `first` pass a test after two values of one column are swapped.

    The search among recodings misses such a swap if the rows tell the column's other values apart.
    """
    if test.target in first.columns:
        return False
    codes = [column.codes(values) for column, values in zip(first.columns, sample.columns, strict=True)]
    for at, (own, sampled) in enumerate(codes):
        different = np.unique(sampled)
        if not 1 < len(different) <= _MAX_SWAPPED_VALUES:
            continue
        rest = test.start
        for other in codes[:at] + codes[at + 1 :]:
            rest = rest.tied(*other)
        if not test.holds(rest):
            continue
        for one, another in itertools.combinations(different, 2):
            swapped = np.select([sampled == one, sampled == another], [another, one], sampled)
            if test.holds(rest.tied(own, swapped)):
                return True
    return False


def _passing(
    search: ColumnSearch, choices: list[list[RegisteredColumn]], tests: list[_Test]
) -> list[list[RegisteredColumn]]:
    """At most two readings that pass one of the tests."""
    found: list[list[RegisteredColumn]] = []
    for test in tests:
        inputs = [
            [column for column in columns if (column.recodes or column) is not test.target] for columns in choices
        ]
        for match in search.matches(inputs.__getitem__, test.start, test.holds):
            if match.columns not in found:
                found.append(match.columns)
            if len(found) == 2:
                return found
    return found


def _choices(
    usual: RegisteredColumn, values: np.ndarray, first: ColumnMatch, others: list[RegisteredColumn]
) -> list[RegisteredColumn]:
    """The columns that may have given these values.

    Another input with the same cells as the `usual` column is left out, because swapping the two would change nothing.
    """
    if len(np.unique(values)) == 1:
        return [usual]
    by_name = {usual.name: usual}
    for column in others:
        if column.name and matching.may_have(column, values, is_complete=True):
            is_equal_input = column in first.columns and np.array_equal(column.values, usual.values)
            if not is_equal_input:
                by_name.setdefault(column.name, column)
    return list(by_name.values())


def _with_recodings(columns: list[RegisteredColumn], values: np.ndarray) -> list[RegisteredColumn]:
    if values.dtype == object or len(np.unique(values)) == 1:
        return columns
    recoded = (
        replace(column, read=cells.copy, recodes=column) for column in columns for cells in _recodings(column.values)
    )
    return [*columns, *(column for column in recoded if column.contains(values).all())]


def _recodings(values: np.ndarray) -> Iterator[np.ndarray]:
    """Yield the column with its values reversed and rotated. These stand for the permutations that move most values."""
    different, ranks = np.unique(values.astype(np.float64), return_inverse=True)
    if len(different) > _FEW_VALUES:
        yield np.nanmin(different) + np.nanmax(different) - values
        return
    yield different[::-1][ranks]
    if len(different) > 2:
        yield np.roll(different, -1)[ranks]


def lacks_mixed_rows(sample: Sample, first: ColumnMatch) -> bool:
    """Whether the table lacks rows that are put together from the cells of different sampled rows."""
    random = np.random.default_rng(0)
    columns = [first.columns[at] for at in positions(sample.width)]
    return has_misfits(_match(columns, list(map(random.permutation, sample.columns))))


def has_misfits(mixed: ColumnMatch) -> bool:
    return len(np.setdiff1d(mixed.sampled, mixed.own)) >= min(_MIN_MISFITS, len(mixed.sampled) / 2)


def _match(columns: list[RegisteredColumn], sampled: list[np.ndarray]) -> ColumnMatch:
    match = matching.EMPTY
    for column, values in zip(columns, sampled, strict=True):
        match = match.extended(column, values)
    return match
