"""Orders the rows of a training in time, so that its model can be compared with repeating the previous target."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any

import numpy as np

from polyshare.toolkit.data.encoding import Encoding
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.previous import NONE, previous_rows
from polyshare.toolkit.data.report import Unreadable
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.training import groups, keys
from polyshare.toolkit.data.training.folds import Split

_SAMPLED_TIMES, _SAMPLED_ROWS = 20, 5000  # that show whether a column distinguishes the rows of one time
_MAX_COLUMNS, _MAX_CANDIDATES = 200, 5  # that are examined as groups
_FILES_GAIN = 2  # how many times better the previous target must predict within files, for these to be series
_MIN_LENGTH = 3  # the mean number of rows in a series


@dataclass(frozen=True)
class TrainingSeries:
    """`previous` has the position of the row before each row, by split. `recorded` is the field of signature.json."""

    previous: dict[str, np.ndarray] = field(default_factory=dict)
    recorded: dict[str, Any] = field(default_factory=dict)


def of_positions(split: Split) -> TrainingSeries:
    """For rows without a column of the time, which only the parameter `split` can put in order."""
    return TrainingSeries({"train": previous_rows(split.time.values)}) if split.time else TrainingSeries()


def of_tables(
    tables: Mapping[str, Sequence[Table]], target: str, y: np.ndarray, split: Split, used: Encoding, options: Options
) -> TrainingSeries:
    """`y` are the training labels, and `used` are the features. The series is empty unless the split has a time."""
    if split.time is None or split.time.column is None:
        return of_positions(split)
    time = split.time.column
    order = next((one["order"] for one in used if one["column"] == time and "order" in one), None)
    if split.groups and split.groups.column:
        group = [split.groups.column]
    else:
        names = [name for name in tables["train"][0].columns if name not in (time, target)]
        group = _best_group(tables["train"], names, split.time.values, y, options)
    by_file = _are_files_series(tables["train"], group, split.time.values, y, options)
    series_of = partial(keys.joint_groups_of, names=group, options=options, by_file=by_file)
    previous = {"train": previous_rows(split.time.values, series_of(tables["train"]))}
    for name in tables.keys() - {"train"}:
        with suppress(Unreadable):  # validation and test files need not have the columns
            times = keys.instants_of(tables[name], time, options, order)
            previous[name] = previous_rows(times, series_of(tables[name]))
    recorded = {"time": time, "group": group[0] if len(group) == 1 else group, "order": order, "by_file": by_file}
    return TrainingSeries(previous, {name: value for name, value in recorded.items() if value})


def group_columns(recorded: Mapping[str, Any]) -> list[str]:
    """The columns whose values identify a series, from the field of signature.json."""
    group = recorded.get("group") or []
    return [group] if isinstance(group, str) else list(group)


def _are_files_series(
    tables: Sequence[Table], group: Sequence[str], times: np.ndarray, y: np.ndarray, options: Options
) -> bool:
    """Whether the files run side by side, as those of several machines do."""
    if len(tables) < 2:
        return False
    across = previous_rows(times, keys.joint_groups_of(tables, group, options))
    within = keys.joint_groups_of(tables, group, options, by_file=True)
    if within is None or not _are_long(within):
        return False
    return _FILES_GAIN * _error(y, previous_rows(times, within)) < _error(y, across)


def _best_group(
    tables: Sequence[Table], names: Sequence[str], times: np.ndarray, y: np.ndarray, options: Options
) -> list[str]:
    """The columns within whose groups the previous target predicts best; none if it does so without groups.

    A split by time alone ignores groups, but a table can still have a series for each machine.
    """
    named = groups.find_named(tables, names, options)
    candidates = [[one.column] for one in (*named.confirmed, *named.doubtful) if one.column]
    best: list[str] = []
    least_error = _error(y, previous_rows(times))
    for columns in candidates + _simultaneous(tables, names, times, options):
        numbered = keys.joint_groups_of(tables, columns, options)
        if numbered is not None and _are_long(numbered):
            error = _error(y, previous_rows(times, numbered))
            if error < least_error:
                best, least_error = columns, error
    return best


def _simultaneous(
    tables: Sequence[Table], names: Sequence[str], times: np.ndarray, options: Options
) -> list[list[str]]:
    """Columns that tell apart the rows of one time, alone or else together, and whose values come again later."""
    earliest = np.unique(times)[:_SAMPLED_TIMES]
    rows = np.flatnonzero(np.isin(times, earliest))
    rows = rows[np.argsort(times[rows], kind="stable")][:_SAMPLED_ROWS]
    if len(rows) <= len(earliest):
        return []
    sampled = {name: keys.groups_of(tables, name, options, rows) for name in names[:_MAX_COLUMNS]}
    repeating = [name for name in sampled if _are_long(sampled[name]) and sampled[name].any()]

    def count_with_time(columns: Sequence[str]) -> int:
        return int(keys.combined([times[rows], *(sampled[name] for name in columns)]).max()) + 1

    if alone := [[name] for name in repeating if count_with_time([name]) == len(rows)]:
        return alone[:_MAX_CANDIDATES]
    together: list[str] = []
    for name in sorted(repeating, key=lambda name: sampled[name].max()):  # measurements have the most values
        if count_with_time([*together, name]) > count_with_time(together):
            together.append(name)
    return [together] if count_with_time(together) == len(rows) else []


def _are_long(numbered: np.ndarray) -> bool:
    return _MIN_LENGTH * len(np.unique(numbered)) <= len(numbered)


def _error(y: np.ndarray, previous: np.ndarray) -> float:
    """The mean error of repeating the previous target: its distance for quantities, and else whether it is wrong."""
    rows = np.flatnonzero(previous != NONE)
    if not len(rows):
        return np.inf
    true, repeated = y[rows], y[previous[rows]]
    return float(np.mean(np.abs(true - repeated) if y.dtype.kind == "f" else true != repeated))
