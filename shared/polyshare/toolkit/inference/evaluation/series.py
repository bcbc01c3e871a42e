"""Orders the rows in time, so that the model can be compared with repeating the previous label."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from polyshare.toolkit.data.options import NONE, Options
from polyshare.toolkit.data.previous import previous_rows
from polyshare.toolkit.data.report import ReadingReport, Unreadable
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.training import keys
from polyshare.toolkit.data.training.series import group_columns
from polyshare.toolkit.inference.evaluation.request import ScoringRequest


@dataclass(frozen=True)
class SeriesColumns:
    """The columns of the time and of the group, from the request or else from the training."""

    time: str | None
    group: list[str]
    order: str | None  # of day and month in the training data
    by_file: bool
    stated: tuple[str, ...]  # the columns that the request names, and that the data must therefore have

    @classmethod
    def of(cls, request: ScoringRequest) -> SeriesColumns:
        recorded = request.rules.get("series") or {}
        time, group = request.parameters.get("time"), request.parameters.get("group")
        stated = tuple(name for name in (time, group) if name and name != NONE)
        group_names = [group] if group else group_columns(recorded)
        by_file = bool(request.rules.get("window")) or (not group and recorded.get("by_file", False))
        return cls(time or recorded.get("time"), group_names, recorded.get("order"), by_file, stated)

    @property
    def columns(self) -> list[str]:
        return [name for name in (self.time, *self.group) if name]

    def previous_rows(
        self, columns: Mapping[str, Sequence[Table]], is_scored: np.ndarray, options: Options, report: ReadingReport
    ) -> np.ndarray | None:
        """The scored row before each scored row. `columns` has the tables of each column that all files have.

        None if the rows have no time. Raises Unreadable if the time that the request names can't be read.
        """
        if self.time is None:
            if self.stated:
                raise Unreadable(
                    "the parameter group needs a time: add --param time=COLUMN. For scores by group, use --by"
                )
            return None
        try:
            times = self._times(columns, self.time, options)
        except Unreadable as error:
            if self.time in self.stated:
                raise
            report.notice(f"the model is not compared with the previous value: {error} (--param time=COLUMN)")
            return None
        parts = {repr(name): keys.groups_of(columns[name], name, options) for name in self.group if name in columns}
        if self.by_file:
            parts["file"] = keys.files_of(columns[self.time])
        groups, within = None, ""
        if parts:
            groups = keys.combined(list(parts.values()))[is_scored]
            within = f", with the same {' and '.join(parts)}"
        report.notice(f"the previous value is the label of the row before, by {self.time!r}{within}")
        return previous_rows(times[is_scored], groups)

    def _times(self, columns: Mapping[str, Sequence[Table]], name: str, options: Options) -> np.ndarray:
        if name not in columns:
            raise Unreadable(f"the data have no column {name!r}")
        return keys.instants_of(columns[name], name, options, self.order)
