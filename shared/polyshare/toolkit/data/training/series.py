"""Orders the rows of a training in time, so that its model can be compared with repeating the previous target."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from polyshare.toolkit.data.encoding import Encoding
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.previous import MAX_TIED, previous_rows, tied_rows, with_clock
from polyshare.toolkit.data.report import ReadingReport, Unreadable
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.training import keys, series_keys
from polyshare.toolkit.data.training.folds import Split
from polyshare.toolkit.data.training.series_keys import MixedSeries, SeriesKeys

NOT_COMPARED = "the model is not compared with the previous value"


@dataclass(frozen=True)
class TrainingSeries:
    """The order of a training's rows in time.

    `previous` has the position of the row before each row, by split. `recorded` is the field `series` of
    signature.json.
    """

    previous: dict[str, np.ndarray] = field(default_factory=dict)
    recorded: dict[str, Any] = field(default_factory=dict)


def of_positions(split: Split) -> TrainingSeries:
    """The series of rows that have no column of the time. It is empty unless the parameter `split` orders them."""
    return TrainingSeries({"train": previous_rows(split.time.values)}) if split.time else TrainingSeries()


def of_tables(
    tables: Mapping[str, Sequence[Table]],
    target: str,
    y: np.ndarray,
    split: Split,
    used: Encoding,
    options: Options,
    report: ReadingReport,
) -> TrainingSeries:
    """Find the row before each row of the tables. The result is empty unless the split has a time.

    `y` are the training labels, and `used` are the features.
    """
    if split.time is None or "train" not in tables:
        return of_positions(split)
    time = split.time.column
    names = [name for name in tables["train"][0].columns if name not in (time, target)]
    known = (split.groups.column,) if split.groups and split.groups.column else ()
    try:
        found = series_keys.find(tables["train"], names, split.time.values, y, known, options)
        previous = {"train": _previous(tables["train"], split.time.values, found, options)}
    except (MixedSeries, Unreadable) as error:
        report.notice(f"{NOT_COMPARED}: {error} (to compare, evaluate with --param time=COLUMN and group=A,B)")
        return TrainingSeries()
    if time is None:
        return TrainingSeries(previous)
    order = next((one["order"] for one in used if one["column"] == time and "order" in one), None)
    for name in tables.keys() - {"train"}:
        with suppress(MixedSeries, Unreadable):  # validation and test files need not have the columns
            times = keys.instants_of(tables[name], time, options, order)
            previous[name] = _previous(tables[name], times, found, options)
    group = found.group[0] if len(found.group) == 1 else found.group
    recorded = {"time": time, "clock": found.clock, "group": group, "order": order, "by_file": found.by_file}
    return TrainingSeries(previous, {name: value for name, value in recorded.items() if value})


def rows_before(times: np.ndarray, series: np.ndarray | None) -> np.ndarray:
    """Like `previous_rows`. Raises MixedSeries if too many rows share their series and their time."""
    if tied_rows(times, series).mean() > MAX_TIED:
        raise MixedSeries("several rows of a series have the same time")
    return previous_rows(times, series)


def group_columns(recorded: Mapping[str, Any]) -> list[str]:
    """The columns whose values identify a series, from the field of signature.json."""
    group = recorded.get("group") or []
    return [group] if isinstance(group, str) else list(group)


def _previous(tables: Sequence[Table], times: np.ndarray, found: SeriesKeys, options: Options) -> np.ndarray:
    if found.clock:
        times = with_clock(times, keys.times_of(tables, found.clock, options))
    return rows_before(times, keys.joint_groups_of(tables, found.group, options, by_file=found.by_file))
