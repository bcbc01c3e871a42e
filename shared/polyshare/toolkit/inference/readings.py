"""Runs a model of time series on tables.

A *reading* is one row of such a table, for example the values of a machine's sensors at one time. The model takes
*windows*: runs of consecutive readings.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Any

import numpy as np

from polyshare.toolkit.data.conventions import Conventions
from polyshare.toolkit.data.conversion import Conversion, Values
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.inputs import Reader, first_nan
from polyshare.toolkit.data.object_rows import Rows
from polyshare.toolkit.data.report import ReadingReport, Refused, counted
from polyshare.toolkit.data.rules import Rules
from polyshare.toolkit.data.table import Table, texts
from polyshare.toolkit.data.windows import Cutter, TooFewRows, WindowRule
from polyshare.toolkit.inference.answers import AnswerBatch, joined, unused_name
from polyshare.toolkit.inference.network import BATCH_CELLS, Network
from polyshare.toolkit.inference.session import RuntimeSession


class WindowNetwork(Network):
    """A table gets an answer for each full window. An array in the shape of the model's input has whole windows."""

    def __init__(self, session: RuntimeSession, rules: Rules) -> None:
        """This class checks the readings for missing values, which is cheaper than `Network`'s check of all windows."""
        window = rules.get("window")
        super().__init__(session, rules if window and window.get("takes_missing") else {**rules, "refuses_nan": False})

    def of_parts(self, parts: Iterable[Rows], conversion: Conversion, report: ReadingReport) -> Iterator[AnswerBatch]:
        window = conversion.window
        assert window is not None
        (wanted,) = self.inputs.values()
        cutter = Cutter(window, conversion.trained_columns(), conversion.options, report)
        size = max(1, BATCH_CELLS // (wanted.width or 1))
        rows_before = 0
        for part in parts:
            table, x = _readings(part, conversion, window, report)
            keys = list(filter(None, map(table.find, window.keys)))
            if wanted.dtype == "float32":  # before the windows multiply the values
                x = x.astype(np.float32)
            for windows, ends in cutter.cut(table, x, size):
                batch = self.answer([(table.file, Values({wanted.name: windows}))], conversion, report)
                if any(output.shape[:1] != ends.shape for output in batch.outputs.values()):
                    raise Refused(f"the model doesn't give one answer for each of {counted(len(ends), 'window')}")
                yield replace(batch, table=table.take(ends), ends=rows_before + ends, keys=keys)
            rows_before += len(table)
        cutter.finish()

    def _in_turn(self, files: Sequence[Source], reader: Reader) -> Iterator[AnswerBatch]:
        """Answer each file. A file that is too short for a window gets only a notice, unless all are too short."""
        refusals = []
        for source in files:
            try:
                for batch in super()._in_turn([source], reader):
                    yield replace(batch, file=source.name) if len(files) > 1 else batch
            except TooFewRows as refusal:
                reader.report.notice(f"{refusal}, so it got no answer")
                refusals.append(refusal)
        if len(refusals) == len(files):
            raise refusals[0]

    def _checked(self, file: str, values: Values, conversion: Conversion, report: ReadingReport) -> Values:
        """Check an array of whole windows. Its readings get the same notices as those of a table."""
        window = conversion.window
        assert window is not None
        (wanted,) = self.inputs.values()
        sizes = window.rows, len(conversion.encoding)
        shape = sizes[::-1] if window.by_column else sizes
        given = values.arrays[wanted.name].shape[-2:]
        if given == shape[::-1] and given not in (shape, wanted.shape[1:]) and 1 not in shape:
            raise Refused(f"{file} has windows of {list(given)}, but the model takes {list(shape)}: transpose them")
        windows = self._fitted(values, wanted.name)
        if len(windows) and windows.shape[1:] == wanted.shape[1:]:
            conversion.completed(window.readings_of(windows), file, report)
            if not window.takes_missing and (row := first_nan([windows])) is not None:
                raise Refused(f"{file}, window {row + 1} has a missing value, and this model needs all")
        return values


def with_places(batches: Sequence[AnswerBatch], labels: Any) -> tuple[dict[str, np.ndarray], Any]:
    """The joined outputs, and the caller's label for each window's last row.

    The outputs get further columns that identify this row: its file, its number, its series and its time.
    """
    parts = list(map(_placed, batches))
    shared = [name for name in parts[0] if all(name in part for part in parts)]  # files can have different columns
    ends = last_rows(batches)
    if labels is not None and ends is not None:
        labels = labels.take(ends) if hasattr(labels, "take") else [labels[row] for row in ends]
    return joined([{name: part[name] for name in shared} for part in parts]), labels


def _placed(batch: AnswerBatch) -> dict[str, np.ndarray]:
    if batch.ends is None or batch.table is None:
        return batch.outputs
    places = [("file", np.full(len(batch.ends), batch.file))] if batch.file else []
    places.append(("row", batch.ends + 1))
    places += [(name, texts(batch.table.columns[name]).to_numpy()) for name in batch.keys]
    outputs = dict(batch.outputs)
    for name, cells in places:
        outputs[unused_name(name, outputs)] = cells
    return outputs


def last_rows(batches: Sequence[AnswerBatch]) -> np.ndarray | None:
    """The position of each window's last row in its table; None for other answers."""
    ends = [batch.ends for batch in batches if batch.ends is not None]
    return np.concatenate(ends) if ends else None


def _readings(
    rows: Rows, conversion: Conversion, window: WindowRule, report: ReadingReport
) -> tuple[Table, np.ndarray]:
    """The rows as a table with the model's column names, and as an array of numbers."""
    table = rows if isinstance(rows, Table) else rows.whole_table(report)
    values = conversion.whole(replace(table, conventions=table.conventions or Conventions()), report)
    (x,) = values.arrays.values()
    if not window.takes_missing and not np.isfinite(x).all():
        row = int(np.isfinite(x).all(1).argmin())
        raise Refused(
            f"{values.gap(row, table.file)} has no value, and this model needs one: fill it, or remove the row"
        )
    assert isinstance(values.table, Table)
    return values.table, x
