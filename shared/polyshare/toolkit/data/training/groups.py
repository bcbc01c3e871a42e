"""Finds the columns that say to which patient or machine a row belongs.

A name only raises the suspicion: `pump` can hold the number of a pump, its state or its speed. The values decide.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass

import numpy as np

from polyshare.toolkit.data.cells import words
from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import Unreadable
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.training import inference, keys
from polyshare.toolkit.data.training.folds import RowKey
from polyshare.toolkit.data.training.identifiers import ID_NAME, PEOPLE
from polyshare.toolkit.data.training.neighbours import ranks

_THINGS = "person|user|customer|animal|machine|device|unit|engine|motor|pump|turbine|battery|sensor|meter|station"
_CATEGORIES = "asset|site|batch|run|session"  # names of categories, unless a word such as "id" follows
_IDENTIFIED = re.compile(rf"({PEOPLE}|{_THINGS}|{_CATEGORIES})(id|no|nr|number|name|#)|{PEOPLE}|id|serial(no|number)")
_PERHAPS_IDENTIFIED = re.compile(_THINGS)
_CODE = re.compile(r"\d|^.$")  # M-07 or B, unlike a word for a state
_MIN_GROUPS = 3
_MIN_PERHAPS_IDENTIFIED = 5  # fewer codes can be levels, such as L1 to L3
_MIN_OTHER_GROUPS = 8  # fewer words are categories, which the model will meet again
_MIN_SHARED = 0.25  # the share of rows that repeat an earlier row's group
_MAX_RUNS = 1.2  # stretches of rows per group
_MAX_COLUMNS = 12  # that are examined for jumps, at each end of the table
_MIN_JUMP = 0.25  # in ranks from 0 to 1; unrelated rows differ by a third
_JUMP_RATIO = 3  # to the steps within a group


@dataclass(frozen=True)
class GroupCandidates:
    """Columns with a suspicious name. The values confirm some as groups, and leave a doubt about others."""

    confirmed: list[RowKey]  # the fewest groups first, so that patients come before their sessions
    doubtful: list[RowKey]


def find_named(tables: Sequence[Table], names: Sequence[str], options: Options) -> GroupCandidates:
    """The columns whose names suggest groups, and whose values don't rule that out."""
    confirmed, doubtful = [], []
    for name in filter(is_suspicious, names):
        groups = keys.groups_of(tables, name, options)
        numbers = np.concatenate([keys.first_numbers(table, name, options, None) for table in tables])
        if not _repeat(groups, _MIN_GROUPS) or np.any(numbers != np.floor(numbers)):
            continue
        if _IDENTIFIED.fullmatch(key(name)):
            is_plausible = True
            least = _MIN_GROUPS if len(numbers) or _are_codes(tables, name, options) else _MIN_OTHER_GROUPS
        elif len(numbers):
            is_numbering = are_together(groups) and _are_dense(numbers)
            is_plausible = is_numbering and _rows_jump_between(groups, tables, name, options)
            least = _MIN_PERHAPS_IDENTIFIED
        else:
            is_plausible = _are_codes(tables, name, options)
            least = _MIN_PERHAPS_IDENTIFIED
        if is_plausible and _repeat(groups, least):
            confirmed.append(RowKey(groups, name))
        elif is_plausible:
            doubtful.append(RowKey(groups, name))
    return GroupCandidates(sorted(confirmed, key=lambda one: one.values.max()), doubtful)


def possible(tables: Sequence[Table], name: str, rows: np.ndarray, options: Options) -> np.ndarray | None:
    """The groups of these rows, if the column is more like an identifier than like a measurement or a category."""
    numbers = keys.first_numbers(tables[0], name, options)
    if np.any(numbers != np.floor(numbers)):
        return None
    groups = keys.groups_of(tables, name, options, rows)
    if not _repeat(groups, _MIN_OTHER_GROUPS):
        return None
    if ID_NAME.fullmatch(name) or are_together(groups[np.argsort(rows)]):
        return groups
    if len(numbers):
        return groups if is_suspicious(name) and _take_turns(keys.groups_of(tables, name, options)) else None
    has_many_texts = np.sum(np.bincount(groups) > 1) > inference.MAX_CATEGORIES
    return groups if has_many_texts or is_suspicious(name) else None


def is_part_of(inner: RowKey, outer: RowKey) -> bool:
    """Whether each of the `inner` groups lies within one of the `outer` groups."""
    pairs = np.unique(inner.values * (outer.values.max() + 1) + outer.values)
    return len(pairs) == len(np.unique(inner.values))


def is_suspicious(name: str) -> bool:
    return bool(_IDENTIFIED.fullmatch(key(name)) or _PERHAPS_IDENTIFIED.fullmatch(key(name)))


def _are_codes(tables: Sequence[Table], name: str, options: Options) -> bool:
    different = words.count(tables, name, options)
    return sum(_CODE.search(text) is not None for text in different) > len(different) / 2


def _repeat(groups: np.ndarray, least: int) -> bool:
    """Whether there are enough groups, and enough rows that share theirs."""
    sizes = np.bincount(groups)
    return bool(np.sum(sizes > 1) >= least and 1 - np.count_nonzero(sizes) / len(groups) >= _MIN_SHARED)


def are_together(groups: np.ndarray) -> bool:
    """Whether the rows of each group follow each other, apart from a few exceptions."""
    return bool(np.count_nonzero(np.diff(groups)) < _MAX_RUNS * len(np.unique(groups)))


def _take_turns(groups: np.ndarray) -> bool:
    """Whether the rows go round the groups again and again, as when a logger asks each machine in turn."""
    count = int(groups.max()) + 1
    return count < len(groups) and bool(np.mean(groups[count:] == groups[:-count]) > 1 / 2)


def _are_dense(numbers: np.ndarray) -> bool:
    """Whether numbers go on like 1, 2, 3 with few gaps, and not like the settings 20, 40, 60."""
    different = np.unique(numbers)
    return bool(np.ptp(different) < 2 * len(different))


def _rows_jump_between(groups: np.ndarray, tables: Sequence[Table], name: str, options: Options) -> bool:
    """Whether another column jumps where a new group starts.

    No column does if the supposed groups are only the values of a falling measurement, such as a battery's percentage.
    """
    is_start = np.diff(groups) != 0
    others = [other for other in tables[0].columns if other != name]
    for other in dict.fromkeys(others[:_MAX_COLUMNS] + others[-_MAX_COLUMNS:]):
        with suppress(Unreadable):  # it has texts
            steps = np.abs(np.diff(ranks(keys.times_of(tables, other, options))))
            if steps[is_start].mean() >= max(_MIN_JUMP, _JUMP_RATIO * steps[~is_start].mean()):
                return True
    return False
