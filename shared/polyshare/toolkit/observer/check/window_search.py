"""Finds the *windows*, runs of consecutive registered rows, from which a training program cut a model's inputs.

A *channel* is the part of a window that comes from one column. The most varied channel locates the windows, and each
further one must then have the cells of the same rows.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

import numpy as np

from polyshare.toolkit.observer.check import matching, scales
from polyshare.toolkit.observer.check.evidence import Doubt, has_misfits
from polyshare.toolkit.observer.check.matching import ColumnMatch
from polyshare.toolkit.observer.check.scales import Scaled
from polyshare.toolkit.observer.check.series import Order, RawSeries
from polyshare.toolkit.observer.notes import Transformer
from polyshare.toolkit.observer.sample import Sample, positions, spread

_PROBES = 8  # windows that show whether a channel may come from a column


@dataclass(frozen=True)
class FoundWindows:
    rows: int  # of a window
    by_column: bool
    columns: list[Scaled]  # for each channel
    order: Order
    starts: np.ndarray  # of each sampled window, as a position in the order; -1 if several or none fit
    count: int  # of different windows
    doubt: Doubt | None
    tied: set[str]  # the columns that can replace each other, because they never change

    @property
    def ends(self) -> np.ndarray:
        return np.where(self.starts >= 0, self.starts + self.rows - 1, -1)


@dataclass(frozen=True, eq=False)
class _Channel:
    values: np.ndarray  # for each sampled window, and each offset
    offsets: np.ndarray  # from a window's first row; the sample of a large window lacks some
    choices: list[Scaled]

    @cached_property
    def variety(self) -> int:
        return len(np.unique(self.values))

    def tied(self, match: ColumnMatch, choice: Scaled, order: Order, rows: int) -> ColumnMatch:
        """Extend a match by this channel. The match's registered "rows" are all windows of this length and order."""
        own, sampled = choice.rounded.codes(choice.unscaled(self.values, self.offsets))
        own = own[order.rows]
        for at, offset in enumerate(self.offsets):
            match = match.tied(own[offset : len(own) - rows + 1 + offset], sampled[:, at])
        return match


class WindowSearch:
    def __init__(
        self, sample: Sample, series: RawSeries, transformers: Sequence[Transformer], *, is_complete: bool
    ) -> None:
        self._width = sample.width
        self._values = np.column_stack(sample.columns).astype(np.float64)
        self._series = series
        self._is_complete = is_complete
        self._of_windows = [one for one in transformers if one.scale and one.received.width == sample.width]
        of_rows = [one for one in transformers if one.received.width <= 2 * len(series.table.columns)]
        self._scaled = scales.of_columns(series.table.columns, of_rows)
        self._columns = [one.column for one in self._scaled if one.scaler is None]

    def find(self) -> FoundWindows | None:
        for places, by_column in self._layouts():
            channels = self._channels(places)
            for order in self._series.orders() if channels else ():
                if len(order.rows) >= len(places) and (found := self._in_order(channels, order, len(places))):
                    return replace(found, by_column=by_column)
        return None

    def _layouts(self) -> Iterator[tuple[np.ndarray, bool]]:
        """Yield each way to read the flat input as a window: its positions by row and channel, and `by_column`.

        `by_column` is true if the input has one whole channel after another. The input's own shape proves nothing,
        because programs reshape it.
        """
        places = np.arange(self._width)
        for channels in range(1, min(len(self._columns), self._width // 2) + 1):
            if self._width % channels == 0:
                yield places.reshape(-1, channels), False
                if channels > 1:
                    yield places.reshape(channels, -1).T, True

    def _channels(self, places: np.ndarray) -> list[_Channel]:
        """The channels of one layout. The list is empty if no column has the values of some channel."""
        found = []
        for own in places.T:
            _, offsets, sampled = np.intersect1d(own, positions(self._width), return_indices=True)
            values = self._values[:, sampled]
            choices = [one for one in self._choices(own) if self._may_have(one, values, offsets)]
            if not (choices and len(offsets)):
                return []
            found.append(_Channel(values, offsets, choices))
        return found

    def _choices(self, places: np.ndarray) -> Iterator[Scaled]:
        yield from self._scaled
        for scaler in self._of_windows:
            assert scaler.scale
            mean, std = (np.take(scaler.scale[name], places) for name in ("mean", "std"))
            yield from (Scaled(column, mean, std, scaler) for column in self._columns)

    def _may_have(self, choice: Scaled, values: np.ndarray, offsets: np.ndarray) -> bool:
        probes = spread(values, _PROBES) if self._is_complete else values
        is_found = choice.rounded.contains(choice.unscaled(probes, offsets)).all(1)
        return bool(is_found.all() if self._is_complete else is_found.any())

    def _in_order(self, channels: list[_Channel], order: Order, rows: int) -> FoundWindows | None:
        holds = ColumnMatch.has_rows if self._is_complete else ColumnMatch.has_some_rows
        match = mixed = matching.EMPTY
        chosen: dict[_Channel, Scaled] = {}
        doubt = None
        tied: set[str] = set()
        random = np.random.default_rng(0)
        for channel in sorted(channels, key=lambda one: -one.variety):
            taken = [one.column for one in chosen.values()]
            free = (one for one in channel.choices if one.column not in taken)
            fitting = [one for one in free if holds(channel.tied(match, one, order, rows))]
            if not fitting:
                return None
            fitting = [one for one in fitting if one.has_name_of_column] or fitting
            if channel.variety == 1:
                if len(names := {one.column.name for one in fitting}) > 1:
                    tied |= names
                scalers = [id(one.scaler) for one in chosen.values()]
                fitting.sort(key=lambda one: id(one.scaler) not in scalers)
            elif len({one.column for one in fitting}) > _copies(channel, channels):
                doubt = Doubt.COLUMNS
            chosen[channel] = fitting[0]
            match = channel.tied(match, fitting[0], order, rows)
            shuffled = replace(channel, values=random.permuted(channel.values, axis=0))
            mixed = shuffled.tied(mixed, fitting[0], order, rows)
        if not has_misfits(mixed):  # any values would have been found
            return None
        count = len(np.intersect1d(match.sampled, match.own))
        return FoundWindows(
            rows, False, [chosen[channel] for channel in channels], order, match.places(), count, doubt, tied
        )


def _copies(channel: _Channel, channels: list[_Channel]) -> int:
    return sum(np.array_equal(channel.values, other.values, equal_nan=True) for other in channels)
