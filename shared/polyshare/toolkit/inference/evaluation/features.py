"""Decides which columns of a labelled table a model receives."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from polyshare.toolkit.data.inputs import Reader
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.windows import WindowRule
from polyshare.toolkit.inference.evaluation.failure import Failure
from polyshare.toolkit.inference.evaluation.request import ScoringRequest
from polyshare.toolkit.inference.predictor import Predictor


@dataclass(frozen=True)
class FeatureReader:
    """Selects the input columns of a model. `reader` is the predictor's data loader.

    All methods raise Failure or Unreadable.
    """

    predictor: Predictor
    reader: Reader
    request: ScoringRequest

    def check(self, table: Table, labels: Collection[str]) -> None:
        """Refuse a model that takes one of the columns of `labels` by name."""
        if self.reader.window:
            self._check_readings(table, labels, self.reader.window)
        elif taken := self._by_name(table).intersection(labels):
            raise Failure(
                "inputs",
                f"the model takes column {min(taken)!r} as an input, but that column has the labels. If it is a "
                "feature, name the column of the labels with --param target=COLUMN",
            )

    def of(self, table: Table, labels: Collection[str], keys: Sequence[str]) -> Table:
        """The table without its labels and its dropped columns.

        `keys` are the columns of the groups and the time. They stay if the model may take them as inputs.
        """
        dropped = map(table.need, Options.of(self.request.reading).drop)
        removed = {*labels, *dropped}
        columns = {name: cells for name, cells in table.columns.items() if name not in removed}
        inputs = self._by_name(table)
        unscored_targets = map(table.find, self.request.model_targets)
        for name in (*unscored_targets, *keys):
            if name in columns and name not in inputs and self._has_surplus(columns.keys() - table.unnamed):
                del columns[name]
        if not columns:
            raise Failure("inputs", f"{table.file} has only the column of the labels: add the model's inputs")
        return replace(table, columns=columns, originals={}, margin=0)

    def _check_readings(self, table: Table, labels: Collection[str], window: WindowRule) -> None:
        """Refuse a model of windows (consecutive rows) that would see its labels, or whose evaluation is blind.

        A forecast may take the column of the labels as an input, because it sees only earlier rows.
        """
        if self.request.blind:
            raise Failure("inputs", "a model of windows chooses the rows that are scored, so it needs readable data")
        if 0 not in window.ahead:
            return
        named = self.reader.conversion.named(table, ReadingReport())
        own_names = dict(zip(named.columns, table.columns, strict=False))
        taken = {own_names.get(named.find(name) or "") for name in (*self.predictor.columns, *window.keys)}
        if seen := [label for label in labels if label in taken]:
            problem = f"the model takes column {seen[0]!r} as an input, but that column has the labels"
            raise Failure("inputs", f'{problem}. For a forecast, state "ahead" in the description\'s "window"')

    def _by_name(self, table: Table) -> set[str]:
        """The columns of a table that the model takes by name."""
        if not table.has_header:
            return set()
        stated = self.request.parameters.get("text")
        wanted = [*self.predictor.columns, *(stated.split(",") if stated else [])]
        return {own for name in wanted if (own := table.find(name))}

    def _has_surplus(self, columns: set[str]) -> bool:
        """Whether these are more columns than the model takes by position."""
        if self.reader.encoding:
            targets = max(len(self.request.model_targets), 1)
            return len(columns) > len(self.reader.conversion.trained_columns()) - targets
        return len(columns) > sum(one.width or 1 for one in self.predictor.inputs)
