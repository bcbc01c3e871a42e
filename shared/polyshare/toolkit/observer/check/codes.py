"""Compares a model's training targets with a registered column: are they codes for its values, or a function of them?

`rows` always says which registered rows the sampled inputs came from.
"""

from __future__ import annotations

import itertools
from typing import Any

import numpy as np

from polyshare.toolkit.observer.check import matching
from polyshare.toolkit.observer.check.matching import ColumnMatch, RegisteredColumn

_MIN_PAIRS = 16  # pairs of a target and a cell that are needed to show a function
_MAX_PERMUTED = 4  # up to this number of classes, every order of them is tried


def has(column: RegisteredColumn, values: np.ndarray, rows: ColumnMatch | None) -> bool:
    """Whether the sampled `values` come from this column.

    They are compared row by row if the rows are known, and otherwise by how often each value occurs.
    """
    if not column.contains(values).all():
        return False
    longer = (rows or matching.EMPTY).extended(column, values)
    return longer.has_counts() if rows is None or rows.has_counts() else longer.has_rows()


def labels(y: np.ndarray, column: RegisteredColumn, rows: ColumnMatch) -> list[Any] | None:
    """The column's value for each distinct target, in the targets' order; None unless exactly one mapping fits."""
    different, ranks = np.unique(y, return_inverse=True)
    own = np.unique(column.values)
    if len(different) != len(own) or matching.is_missing(own).any():
        return None
    if len(own) <= _MAX_PERMUTED:
        orders = [own[list(order)] for order in itertools.permutations(range(len(own)))]
    else:
        targets, cells = np.unique(_pairs(y, column, rows), axis=1)
        orders = [own[cells]] if np.array_equal(targets, np.arange(len(own))) and len(set(cells)) == len(own) else []
    fitting = [order for order in orders if has(column, order[ranks], rows)]
    if len(fitting) != 1:
        return None
    are_whole = own.dtype != object and not np.any(own % 1)
    return list((fitting[0].astype(int) if are_whole else fitting[0]).tolist())


def is_function(y: np.ndarray, column: RegisteredColumn, rows: ColumnMatch) -> bool | None:
    """Whether the column's cell decides the target. None if the inputs identify too few rows to tell."""
    targets, cells = _pairs(y, column, rows)
    if len(targets) < _MIN_PAIRS:
        return None
    cells, ordered = np.unique([cells, targets], axis=1)
    if len(set(cells)) < len(cells) or len(set(targets)) == 1:
        return False
    is_one_to_one = len(set(ordered)) == len(cells)
    if is_one_to_one and len(cells) <= len(targets) / 2 and not _is_time(column):
        return True
    rises, falls = (np.diff(ordered) >= 0).all(), (np.diff(ordered) <= 0).all()
    if _is_time(column):  # targets such as a machine's remaining life or phase follow the time, but are no code for it
        return bool(rises and is_one_to_one)
    return bool(rises or falls)


def _is_time(column: RegisteredColumn) -> bool:
    """Whether a column has many values, and never falls."""
    different, ranks = np.unique(column.values, return_inverse=True)
    return len(different) >= _MIN_PAIRS and bool((np.diff(ranks) >= 0).all())


def _pairs(y: np.ndarray, column: RegisteredColumn, rows: ColumnMatch) -> tuple[np.ndarray, np.ndarray]:
    """The ranks of the target and of the column's cell, for each sampled row whose inputs determine that cell."""
    cells = np.unique(column.values, return_inverse=True)[1]
    hashes, first, group = np.unique(rows.own, return_index=True, return_inverse=True)
    undetermined = rows.own[cells != cells[first][group]]
    sampled, places = np.unique(rows.sampled, return_index=True)
    is_usable = ~np.isin(sampled, undetermined)
    targets = np.unique(y, return_inverse=True)[1][places]
    return targets[is_usable], cells[first][np.searchsorted(hashes, sampled)][is_usable]
