"""Finds the rows that only add up other rows, wherever they stand. They are neither learnt nor scored.

A label such as "East Total", an empty cell or a place at the table's edge only makes rows candidates. The arithmetic
decides: together, totals are the sum of all other rows, or each is the sum of the block above it.
"""

from __future__ import annotations

from dataclasses import replace

import numpy as np
import pyarrow.compute as pc

from polyshare.toolkit.data.cells import numbers
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Topic, Unreadable, as_typed, counted, listed
from polyshare.toolkit.data.table import Table, distinct, flags

WORDS = r"(?:grand |sub-?)?(?:totals?|totale|totaal|sum|suma|summe|gesamt\w*|insgesamt|итого|合计|合計):?"
_LABEL = rf"(^|\s)(zwischen)?{WORDS}(\s|$)"
_EDGE_COLUMNS = 6  # that are examined at each end of a table
_MAX_CELLS = 1_000_000  # of numbers, beyond one column
_FIRST_ROWS = 10  # show whether a column has numbers
_LEVELS = np.array([[1], [2], [3]])  # such as subtotals and a grand total
_TOLERANCE = 1e-3  # relative; a sheet shows rounded numbers
_USUAL = 0.95  # the share of the other rows that a typical total exceeds
_MIN_TERMS, _MIN_UNLABELLED_TERMS = 3, 8  # fewer numbers can add up by chance


def without_totals(table: Table, options: Options, report: ReadingReport) -> Table:
    """Raises Unreadable for rows that are labelled as totals, and exceed all others without being their sum."""
    names = list(table.columns)
    names = list(dict.fromkeys([*names[:_EDGE_COLUMNS], *names[-_EDGE_COLUMNS:]]))
    apart = replace(table, conventions=None)  # this reading must not decide the decimal marks of later ones
    numeric = [name for name in names if _has_numbers(table, name)]
    if not numeric:
        return table
    measured = {name: numbers.read(apart, name, options) for name in numeric[-1 - _MAX_CELLS // len(table) :]}
    x = np.nan_to_num(np.array([column.values for column in measured.values()]).T, copy=False, posinf=0, neginf=0)
    with_texts = [name for name in names if name not in numeric or (name in measured and len(measured[name].others))]
    labels = {name: _matches(table, name, _LABEL) for name in with_texts}
    labelled = [*labels.values(), np.any(list(labels.values()), axis=0)]
    blanks = [_matches(table, name, "^$") for name in with_texts]
    blanks += [np.isnan(column.values) for column in measured.values()]
    first, last = (np.arange(len(table)) == row for row in (0, len(table) - 1))
    for marks, is_labelled in (labelled, True), ([*blanks, last, first], False):
        for marked in filter(np.any, marks):
            if len(rows := _totals_among(x, marked, is_labelled=is_labelled)):
                lines = table.lines[rows].tolist()
                report.add(Topic.LEFT_OUT, f"{counted(len(lines), 'total')} in {table.file}, line {listed(lines)}")
                return without_totals(table.without(rows), options, report)
    for name, is_label in labels.items():
        if name not in map(table.find, options.categories) and _exceed(x[is_label], x[~is_label]):
            raise Unreadable(
                f"{table.where(int(is_label.argmax()), name)} seems to mark a total, but the other rows have another "
                f"sum. Remove the totals, or use --param categories={as_typed(name)} if these are ordinary rows"
            )
    return table


def are_sums(totals: np.ndarray, sums: np.ndarray) -> np.ndarray:
    """For each column, whether its total is its sum, on some level."""
    return np.asarray(np.isclose(totals, _LEVELS * sums, rtol=_TOLERANCE, atol=0).any(0) & (sums != 0))


def _has_numbers(table: Table, name: str) -> bool:
    return any(numbers.looks_like(str(cell).strip()) for cell in table.columns[name][:_FIRST_ROWS].to_pylist())


def _matches(table: Table, name: str, pattern: str) -> np.ndarray:
    texts, rows = distinct(table.columns[name])
    return np.asarray(flags(pc.match_substring_regex(texts, pattern, ignore_case=True))[rows])


def _totals_among(x: np.ndarray, marked: np.ndarray, *, is_labelled: bool) -> np.ndarray:
    """The positions of the totals among some rows. A grand total in the last row needs no mark."""
    for is_total in marked, np.append(marked[:-1], True):
        if _add_up(x, is_total, is_labelled=is_labelled):
            return np.flatnonzero(is_total)
    ends = np.flatnonzero(marked)
    if len(ends) == 1:
        return ends[:0]
    above = np.cumsum(np.where(marked[:, np.newaxis], 0, x), axis=0)[ends]
    agree = np.isclose(x[ends], np.diff(above, axis=0, prepend=0), rtol=_TOLERANCE, atol=0) & (x[ends] != 0)
    ends_block = (2 * agree.sum(1) > np.count_nonzero(x[ends], axis=1)) & (np.diff(ends, prepend=-1) > _MIN_TERMS)
    is_no_chance = ends_block.mean() >= 1 / 2 and agree[ends_block].sum() >= _MIN_TERMS
    return ends[ends_block] if is_no_chance else ends[:0]


def _add_up(x: np.ndarray, is_total: np.ndarray, *, is_labelled: bool) -> bool:
    """Whether some rows together are the sum of all others."""
    totals = x[is_total]
    sums = x.sum(0) - totals.sum(0)
    agree = are_sums(totals.sum(0), sums)
    if 2 * len(totals) >= len(x) or not agree.any():
        return False
    others = np.abs(x[~is_total])
    agree &= np.median(np.abs(totals), axis=0) > np.quantile(others, _USUAL, axis=0, method="higher")
    agree &= np.count_nonzero(others, axis=0) >= (_MIN_TERMS if is_labelled else _MIN_UNLABELLED_TERMS)
    agree &= ~are_sums(2 * others.max(0), sums)  # in a series that doubles, each row is the sum of the earlier ones
    if is_labelled or len(totals) == 1:
        return bool(agree.any())
    return bool(2 * agree.sum() >= np.count_nonzero(totals.any(0)))


def _exceed(some: np.ndarray, others: np.ndarray) -> bool:
    """Whether each of some rows is far larger than all others, in most columns."""
    are_enough = len(some) > 0 and len(others) >= _MIN_UNLABELLED_TERMS
    return are_enough and bool(np.mean(some.min(0) > 2 * np.abs(others).max(0)) > 1 / 2)
