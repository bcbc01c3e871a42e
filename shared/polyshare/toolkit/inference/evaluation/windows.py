"""Pairs the windows of a time series with their true labels, for an evaluation.

A *window* is a run of consecutive rows that the model takes as one input. Its label is in its last row, or some rows
ahead for a forecast.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

import numpy as np

from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.windows import Ordered, WindowRule, series_of, times_of
from polyshare.toolkit.inference.answers import AnswerBatch
from polyshare.toolkit.inference.evaluation.rows import Piece


@dataclass(frozen=True)
class Paired:
    """A file's windows whose labels lie within their series."""

    ends: np.ndarray  # the position of each window's last row
    columns: dict[str, Table]  # tables of one column, with a row for each window

    @classmethod
    def of(cls, columns: Mapping[str, Table], targets: Sequence[str], window: WindowRule, options: Options) -> Paired:
        """`columns` has the labels, the groups and the time of each row. Raises Unreadable."""
        cells = {name: next(iter(table.columns.values())) for name, table in columns.items()}
        table = replace(columns[targets[0]], columns=cells)
        series = series_of(table, window.group, {})
        ordered = Ordered(series)
        if window.time and all(map(table.find, window.time)):
            times = times_of(table, window.time, options, window.order)
            ordered = window.with_interval(series, times).unbroken(series, times)
        ends = np.flatnonzero((ordered.earlier >= window.rows - 1) & (ordered.later >= max(window.ahead)))
        paired = {name: table.take(ends) for name, table in columns.items()}
        for name, (target, steps) in labels_of(targets, window).items():
            paired[name] = columns[target].take(ordered.moved(ends, steps)).renamed([name])
        return cls(ends, paired)


def labels_of(targets: Sequence[str], window: WindowRule) -> dict[str, tuple[str, int]]:
    """Map the name of each answer to its column of labels, and to the number of rows that it looks ahead.

    The names are in the order of the model's answers.
    """
    if len(window.ahead) == 1:
        return {target: (target, window.ahead[0]) for target in targets}
    return {f"{target}+{steps}": (target, steps) for steps in window.ahead for target in targets}


def scored(batches: Iterable[AnswerBatch], ends: np.ndarray) -> Iterator[Piece]:
    """The answers to the windows with these last rows."""
    for batch in batches:
        assert batch.ends is not None
        is_scored = ends.take(np.searchsorted(ends, batch.ends), mode="clip") == batch.ends
        if is_scored.any():
            yield int(is_scored.sum()), [{name: output[is_scored] for name, output in batch.outputs.items()}]
