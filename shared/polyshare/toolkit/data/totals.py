"""Removes the rows of a table that only add up other rows, so that they are neither learnt nor scored.

A row is a *candidate* if it has a label such as "East Total", has an empty cell, or is the first or the last row. The
arithmetic then decides. Candidates are totals if together they are the sum of all other rows, or if each is the sum of
the block of rows above it.

In this module, `x` has the numbers of the examined columns, with a row for each row of the table. A cell without a
finite number is 0 there.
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
_EDGE_COLUMNS = 6  # only so many columns at each end of a table are examined
_MAX_CELLS = 1_000_000  # one column of numbers is always parsed, and further columns up to so many cells
_FIRST_ROWS = 10  # these rows show whether a column has numbers
_LEVELS = np.array([[1], [2], [3]])  # each level of totals adds the sum once: subtotals and a grand total give it twice
_TOLERANCE = 1e-3  # relative; a sheet shows rounded numbers
_USUAL = 0.95  # the share of the other rows that a typical total exceeds
_MIN_TERMS, _MIN_UNLABELLED_TERMS = 3, 8  # fewer numbers can add up by chance


def without_totals(table: Table, options: Options, report: ReadingReport) -> Table:
    """Return the table without its totals, and list their lines in the report.

    Raises Unreadable if rows are labelled as totals and far exceed all other rows, but are not their sum.
    """
    names = _edge_columns(table)
    numeric = [name for name in names if _has_numbers(table, name)]
    if not numeric:
        return table
    parsed = _parse_last_columns(table, numeric, options)
    x = np.nan_to_num(np.array([column.values for column in parsed.values()]).T, copy=False, posinf=0, neginf=0)
    with_texts = [name for name in names if name not in numeric or (name in parsed and len(parsed[name].others))]
    labels = {name: _matches(table, name, _LABEL) for name in with_texts}

    labelled = [*labels.values(), np.any(list(labels.values()), axis=0)]  # in each column, and then in any column
    rows = _first_totals(x, labelled, is_labelled=True)
    if not len(rows):
        rows = _first_totals(x, _unlabelled_candidates(table, with_texts, parsed), is_labelled=False)
    if not len(rows):
        _check_labelled_rows(table, x, labels, options)
        return table

    lines = table.lines[rows].tolist()
    report.add(Topic.LEFT_OUT, f"{counted(len(lines), 'total')} in {table.file}, line {listed(lines)}")
    return without_totals(table.without(rows), options, report)  # the remaining rows can have further totals


def are_sums(totals: np.ndarray, sums: np.ndarray) -> np.ndarray:
    """For each column, whether its total is one, two or three times its sum (see _LEVELS). A sum of 0 doesn't count."""
    return np.asarray(np.isclose(totals, _LEVELS * sums, rtol=_TOLERANCE, atol=0).any(0) & (sums != 0))


def _edge_columns(table: Table) -> list[str]:
    names = list(table.columns)
    return list(dict.fromkeys([*names[:_EDGE_COLUMNS], *names[-_EDGE_COLUMNS:]]))


def _has_numbers(table: Table, name: str) -> bool:
    return any(numbers.looks_like(str(cell).strip()) for cell in table.columns[name][:_FIRST_ROWS].to_pylist())


def _parse_last_columns(table: Table, names: list[str], options: Options) -> dict[str, numbers.Numbers]:
    """The numbers of as many of the last `names` as _MAX_CELLS allows."""
    count = 1 + _MAX_CELLS // len(table)
    detached = replace(table, conventions=None)  # this parsing must not decide the decimal marks of later parsing
    return {name: numbers.read(detached, name, options) for name in names[-count:]}


def _matches(table: Table, name: str, pattern: str) -> np.ndarray:
    texts, rows = distinct(table.columns[name])
    return np.asarray(flags(pc.match_substring_regex(texts, pattern, ignore_case=True))[rows])


def _unlabelled_candidates(table: Table, with_texts: list[str], parsed: dict[str, numbers.Numbers]) -> list[np.ndarray]:
    """Masks of rows: those without a value in each column, then the last row, and then the first row."""
    without_text = [_matches(table, name, "^$") for name in with_texts]
    without_number = [np.isnan(column.values) for column in parsed.values()]
    positions = np.arange(len(table))
    return [*without_text, *without_number, positions == len(table) - 1, positions == 0]


def _first_totals(x: np.ndarray, candidates: list[np.ndarray], *, is_labelled: bool) -> np.ndarray:
    """The positions of the totals in the first mask of `candidates` that has any; else an empty array."""
    for marked in filter(np.any, candidates):
        if len(rows := _totals_among(x, marked, is_labelled=is_labelled)):
            return rows
    return np.zeros(0, int)


def _totals_among(x: np.ndarray, marked: np.ndarray, *, is_labelled: bool) -> np.ndarray:
    """The positions of the totals among the `marked` rows. A grand total in the last row needs no mark."""
    with_last_row = np.append(marked[:-1], True)
    for is_total in marked, with_last_row:
        if _add_up(x, is_total, is_labelled=is_labelled):
            return np.flatnonzero(is_total)
    return _subtotals(x, marked)


def _subtotals(x: np.ndarray, marked: np.ndarray) -> np.ndarray:
    """The positions of the `marked` rows that are the sum of their block: the rows since the previous marked row.

    The result is empty if so few rows or cells fit that chance can explain them.
    """
    ends = np.flatnonzero(marked)
    if len(ends) == 1:
        return ends[:0]
    totals = x[ends]
    unmarked = np.where(marked[:, np.newaxis], 0, x)
    block_sums = np.diff(np.cumsum(unmarked, axis=0)[ends], axis=0, prepend=0)
    block_lengths = np.diff(ends, prepend=-1) - 1

    cell_fits = np.isclose(totals, block_sums, rtol=_TOLERANCE, atol=0) & (totals != 0)
    most_cells_fit = 2 * cell_fits.sum(1) > np.count_nonzero(totals, axis=1)
    is_subtotal = most_cells_fit & (block_lengths >= _MIN_TERMS)
    is_beyond_chance = is_subtotal.mean() >= 1 / 2 and cell_fits[is_subtotal].sum() >= _MIN_TERMS
    return ends[is_subtotal] if is_beyond_chance else ends[:0]


def _add_up(x: np.ndarray, is_total: np.ndarray, *, is_labelled: bool) -> bool:
    """Whether the rows of the mask `is_total` together are the sum of all other rows.

    One fitting column is enough for labelled rows, and for a single row. Several unlabelled rows must fit in at least
    half of the columns in which they have numbers.
    """
    totals = x[is_total]
    sums = x.sum(0) - totals.sum(0)
    is_sum = are_sums(totals.sum(0), sums)
    are_few = 2 * len(totals) < len(x)
    if not (are_few and is_sum.any()):
        return False

    others = np.abs(x[~is_total])
    is_large = np.median(np.abs(totals), axis=0) > np.quantile(others, _USUAL, axis=0, method="higher")
    has_enough_terms = np.count_nonzero(others, axis=0) >= (_MIN_TERMS if is_labelled else _MIN_UNLABELLED_TERMS)
    # In a series that doubles, each row is the sum of the earlier rows without being a total.
    is_doubling = are_sums(2 * others.max(0), sums)
    column_fits = is_sum & is_large & has_enough_terms & ~is_doubling
    if is_labelled or len(totals) == 1:
        return bool(column_fits.any())
    return bool(2 * column_fits.sum() >= np.count_nonzero(totals.any(0)))


def _check_labelled_rows(table: Table, x: np.ndarray, labels: dict[str, np.ndarray], options: Options) -> None:
    """Refuse rows that have the label and the size of totals. `labels` has a mask of the labelled rows by column."""
    for name, is_label in labels.items():
        if name not in map(table.find, options.categories) and _exceed(x[is_label], x[~is_label]):
            raise Unreadable(
                f"{table.where(int(is_label.argmax()), name)} seems to mark a total, but the other rows have another "
                f"sum. Remove the totals, or use --param categories={as_typed(name)} if these are ordinary rows"
            )


def _exceed(rows: np.ndarray, others: np.ndarray) -> bool:
    """Whether, in most columns, all `rows` are more than twice as large as the largest of enough `others`."""
    if not len(rows) or len(others) < _MIN_UNLABELLED_TERMS:
        return False
    is_far_larger = rows.min(0) > 2 * np.abs(others).max(0)
    return bool(is_far_larger.mean() > 1 / 2)
