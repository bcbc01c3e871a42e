"""Finds the columns of numbers that only identify rows. A model would learn the order of the table from them."""

from __future__ import annotations

import re
from collections.abc import Sequence

import numpy as np

from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.training.neighbours import is_sorted, ranks

PEOPLE = "patient|subject|participant|mrn"
_HAS_ID = r"(.*[\W_])?id([\W_].*)?"
ID_NAME = re.compile(rf"(?i:{_HAS_ID}|({PEOPLE}|row|serial)[\W_]?(names?|number|n[or])|{PEOPLE})|.*[a-z]I[dD]")
_NUMBER_NAME = re.compile(r"(?i).*id|index|idx|row|n[or]\.?|#")  # NO and acid can be measurements
_UNIQUE_SHARE = 0.75  # the least share of different values under a name such as `id`; rows can be there twice
_MIN_ROWS = 20  # fewer rows don't show that a column counts
_MIN_EXPECTED_REPEATS = 10  # in a counter's range, so many repeats of random whole numbers must be expected
_MIN_TREND = 0.5  # the correlation of ranks


def is_named(table: Table, name: str, columns: Sequence[np.ndarray]) -> bool:
    """Whether the table's header suggests an identifier, and the values in all tables confirm it."""
    is_id = name in table.unnamed or ID_NAME.fullmatch(name) is not None
    if not is_id and not _NUMBER_NAME.fullmatch(name):
        return False
    known = [values[~np.isnan(values)] for values in columns]
    if not all(map(_are_whole, known)):
        return False
    if name in table.unnamed and name == next(iter(table.columns)):  # a saved index, which can repeat
        return True
    if any(len(np.unique(values)) < _UNIQUE_SHARE * len(values) for values in known):
        return False
    return is_id or all(map(is_sorted, known)) or counts(columns)


def has_trend(columns: Sequence[np.ndarray], quantities: np.ndarray) -> bool:
    """Whether quantities rise or fall with a counter, as with a dose or a cycle, and are not simply sorted."""
    if is_sorted(quantities):
        return False
    correlation = np.corrcoef(ranks(np.concatenate(columns)), ranks(quantities))[0, 1]
    return bool(abs(correlation) > _MIN_TREND)


def counts(columns: Sequence[np.ndarray]) -> bool:
    """Whether a column is a counter: its whole numbers never repeat, although measurements so close together would."""
    if not all(_are_different_whole_numbers(values[:_MIN_ROWS]) for values in columns):  # most columns end here
        return False
    known = [values[~np.isnan(values)] for values in columns]
    if sum(map(len, known)) < _MIN_ROWS or not all(map(_are_different_whole_numbers, known)):
        return False
    expected_repeats = sum(len(values) ** 2 / (2 * (np.ptp(values) + 1)) for values in known if len(values) > 1)
    return bool(expected_repeats >= _MIN_EXPECTED_REPEATS)


def _are_different_whole_numbers(values: np.ndarray) -> bool:
    known = values[~np.isnan(values)]
    return _are_whole(known) and len(np.unique(known)) == len(known)


def _are_whole(values: np.ndarray) -> bool:
    return bool(np.all(values == np.floor(values)))
