"""Orders the rows in time, so that the model can be compared with repeating the previous label.

A table can have several time series, such as one for each machine. A *key* is a column that tells the series apart.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain, islice

import numpy as np

from polyshare.toolkit.data.options import NONE, Options
from polyshare.toolkit.data.previous import with_clock
from polyshare.toolkit.data.report import ReadingReport, Unreadable, listed
from polyshare.toolkit.data.rules import SeriesRules
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.training import keys, series_keys
from polyshare.toolkit.data.training.series import NOT_COMPARED, group_columns, rows_before
from polyshare.toolkit.data.training.series_keys import MixedSeries
from polyshare.toolkit.inference.evaluation.labels import Labels
from polyshare.toolkit.inference.evaluation.request import ScoringRequest

_MAX_FEATURES, _MAX_KEYS = 20, 6  # a table of several series has few columns, and each possible key stays in memory


@dataclass(frozen=True)
class SeriesColumns:
    """The columns of the time and of the group, from the request or else from the training."""

    time: str | None
    clock: str | None  # orders the rows of one time
    group: list[str]
    order: str | None  # of day and month in the training data
    by_file: bool  # whether each file is a separate series
    stated: tuple[str, ...]  # the columns that the request names, and that the data must therefore have
    has_windows: bool  # if so, the loader has checked that a file without the group's columns has one series
    features: list[str]  # the model's columns that can reveal further series

    @classmethod
    def of(cls, request: ScoringRequest, kinds: Mapping[str, str]) -> SeriesColumns:
        """`kinds` has the kind of each column that the model takes."""
        recorded = request.rules.get("series") or {}
        has_windows = bool(request.rules.get("window"))
        time = request.parameters.get("time")
        group = request.parameters.get("group")
        group_names = _stated_names(group, recorded) if group else group_columns(recorded)
        stated = [time] if time and time != NONE else []
        if group:
            stated += group_names
        by_file = has_windows or (not group and recorded.get("by_file", False))
        time = time or recorded.get("time")
        clock = recorded.get("clock") if time == recorded.get("time") else None
        is_settled = has_windows or group == NONE or not time
        features = [] if is_settled else [name for name, kind in kinds.items() if kind in ("categories", "numbers")]
        return cls(time, clock, group_names, recorded.get("order"), by_file, tuple(stated), has_windows, features)

    @property
    def columns(self) -> list[str]:
        return [name for name in (self.time, self.clock, *self.group) if name]

    def possible_keys(self, table: Table, options: Options) -> list[str]:
        """The first of the model's columns that have texts or whole numbers in this table."""
        present = filter(table.find, self.features[:_MAX_FEATURES])
        return list(islice((name for name in present if series_keys.may_be_key(table, name, options)), _MAX_KEYS))

    def previous_rows(
        self, columns: Mapping[str, Sequence[Table]], labels: Labels, options: Options, report: ReadingReport
    ) -> np.ndarray | None:
        """The scored row before each scored row. `columns` has the tables of each column that all files have.

        None if the rows have no time, or if their series are mixed. Raises Unreadable if the time that the request
        names can't be read.
        """
        if self.time is None:
            if self.stated:
                raise Unreadable(
                    "the parameter group needs a time: add --param time=COLUMN. For scores by group, use --by"
                )
            return None
        try:
            times = self._times(columns, self.time, options)
            parts = self._keys(columns, self.time, options)
            series = keys.combined(list(parts.values()))[labels.is_present] if parts else None
            previous = rows_before(times[labels.is_present], series)
            self._check_features(columns, times, labels, options)
        except MixedSeries as error:
            advice = "name all columns of a series with --param group=A,B; for one series, group=none"
            report.notice(f"{NOT_COMPARED}: {error} ({advice})")
            return None
        except Unreadable as error:
            if self.time in self.stated:
                raise
            report.notice(f"{NOT_COMPARED}: {error} (--param time=COLUMN)")
            return None
        within = f", with the same {' and '.join(parts)}" if parts else ""
        report.notice(f"the previous value is the label of the row before, by {self.time!r}{within}")
        return previous

    def _times(self, columns: Mapping[str, Sequence[Table]], name: str, options: Options) -> np.ndarray:
        if name not in columns:
            raise Unreadable(f"the data have no column {name!r}")
        times = keys.instants_of(columns[name], name, options, self.order)
        if self.clock and self.clock in columns:
            return with_clock(times, keys.times_of(columns[self.clock], self.clock, options))
        return times

    def _keys(self, columns: Mapping[str, Sequence[Table]], time: str, options: Options) -> dict[str, np.ndarray]:
        """The numbered values of each key, by its name in messages. Raises MixedSeries if the data lack one."""
        lacking = [repr(name) for name in self.group if name not in columns]
        if lacking and not self.has_windows:
            raise MixedSeries(f"the data have no column {listed(lacking)}")
        present = [name for name in self.group if name in columns]
        found = {repr(name): keys.groups_of(columns[name], name, options, missing_alike=True) for name in present}
        if self.by_file:
            found["file"] = keys.files_of(columns[time])
        return found

    def _check_features(
        self, columns: Mapping[str, Sequence[Table]], times: np.ndarray, labels: Labels, options: Options
    ) -> None:
        """Raises MixedSeries if series take turns within a group, as the fields of a sensor can."""
        others = [name for name in self.features if name in columns and name not in self.group]
        if not others or np.isnan(labels.values).any():
            return
        names = [*self.group, *others]
        by_file = zip(*(columns[name] for name in names), strict=True)
        tables = [replace(own[0], columns=dict(chain(*(one.columns.items() for one in own)))) for own in by_file]
        y = np.zeros(len(times))
        y[labels.is_present] = labels.values
        scored_times = np.where(labels.is_present, times, np.nan)
        further = series_keys.beyond(tables, others, scored_times, y, tuple(self.group), options)
        if further:
            raise MixedSeries(f"rows with different {listed(map(repr, further))} belong to different series")


def _stated_names(group: str, recorded: SeriesRules) -> list[str]:
    """The columns in the parameter `group`. A column of the training can have a comma in its name."""
    if group == NONE:
        return []
    return [group] if group in group_columns(recorded) else [name.strip() for name in group.split(",")]
