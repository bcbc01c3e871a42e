"""Orders the rows of a training in time, so that its model can be compared with repeating the previous target."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

import numpy as np

from polyshare.data.encoding import Encoding
from polyshare.data.options import Options
from polyshare.data.previous import NONE, previous_rows
from polyshare.data.report import Unreadable
from polyshare.data.table import Table
from polyshare.data.training import groups, keys
from polyshare.data.training.folds import Key, Split

_SAMPLED_TIMES, _SAMPLED_ROWS = 20, 5000  # that show whether a column tells apart the rows of one time
_MAX_COLUMNS, _MAX_CANDIDATES = 200, 5  # that are examined as groups
_MIN_LENGTH = 3  # the mean number of rows in a series


@dataclass(frozen=True)
class Series:
    """`previous` has the position of the row before each row, by split. `recorded` is the field of signature.json."""

    previous: dict[str, np.ndarray] = field(default_factory=dict)
    recorded: dict[str, str] = field(default_factory=dict)


def of_positions(split: Split) -> Series:
    """For rows without a column of the time, which only the parameter `split` can put in order."""
    return Series({"train": previous_rows(split.time.values)}) if split.time else Series()


def of_tables(
    tables: Mapping[str, Sequence[Table]], target: str, y: np.ndarray, split: Split, used: Encoding, options: Options
) -> Series:
    """`y` are the training labels, and `used` are the features. The series is empty unless the split has a time."""
    if split.time is None or split.time.column is None:
        return of_positions(split)
    time = split.time.column
    order = next((one["order"] for one in used if one["column"] == time and "order" in one), None)
    group = split.groups
    if group is None:
        names = [name for name in tables["train"][0].columns if name not in (time, target)]
        group = _best_group(tables["train"], names, split.time.values, y, options)
    previous = {"train": previous_rows(split.time.values, group.values if group else None)}
    column = group.column if group else None
    for name in tables.keys() - {"train"}:
        with suppress(Unreadable):  # validation and test files need not have the columns
            own = keys.groups_of(tables[name], column, options) if column else None
            previous[name] = previous_rows(keys.times_of(tables[name], time, options, order), own)
    recorded = {"time": time, "group": column, "order": order}
    return Series(previous, {name: value for name, value in recorded.items() if value})


def _best_group(
    tables: Sequence[Table], names: Sequence[str], times: np.ndarray, y: np.ndarray, options: Options
) -> Key | None:
    """The column within whose groups the previous target predicts best, if that is better than without groups.

    A split by time alone ignores groups, but a table can still have a series for each machine.
    """
    named = groups.find_named(tables, names, options)
    candidates = [*named.confirmed, *named.doubtful, *_simultaneous(tables, names, times, options)]
    long_enough = [one for one in candidates if _MIN_LENGTH * len(np.unique(one.values)) <= len(y)]
    if not long_enough:
        return None
    return min([None, *long_enough], key=lambda one: _error(y, previous_rows(times, one.values if one else None)))


def _simultaneous(tables: Sequence[Table], names: Sequence[str], times: np.ndarray, options: Options) -> list[Key]:
    """The columns whose values tell apart the rows of one time, and come again at other times."""
    earliest = np.unique(times)[:_SAMPLED_TIMES]
    rows = np.flatnonzero(np.isin(times, earliest))
    rows = rows[np.argsort(times[rows], kind="stable")][:_SAMPLED_ROWS]
    if len(rows) <= len(earliest):
        return []
    found = []
    for name in names[:_MAX_COLUMNS]:
        sampled = keys.groups_of(tables, name, options, rows)
        tells_apart = len(np.unique(np.column_stack([times[rows], sampled]), axis=0)) == len(rows)
        if tells_apart and _MIN_LENGTH * len(np.unique(sampled)) <= len(rows):
            found.append(name)
    return [Key(keys.groups_of(tables, name, options), name) for name in found[:_MAX_CANDIDATES]]


def _error(y: np.ndarray, previous: np.ndarray) -> float:
    """The mean error of repeating the previous target: its distance for quantities, and else whether it is wrong."""
    rows = np.flatnonzero(previous != NONE)
    if not len(rows):
        return np.inf
    true, repeated = y[rows], y[previous[rows]]
    return float(np.mean(np.abs(true - repeated) if y.dtype.kind == "f" else true != repeated))
