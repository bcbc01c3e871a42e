"""Lists the candidates for a model's inputs or targets: the registered numeric columns, plain and scaled.

A column is scaled by each scaler that the training program has fitted on it. Targets can also be logarithms.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from typing import Any

import numpy as np

from polyshare.toolkit.data.names import key
from polyshare.toolkit.observer.check.matching import RegisteredColumn
from polyshare.toolkit.observer.notes import Transformer
from polyshare.toolkit.observer.sample import MAX_WIDTH, spread

_ROUNDING = 1e-6  # of a scaler that computes in float32
_PROBES = 64  # values that show whether a scaler was fitted on a column
_MAX_PAIRS = 100_000  # of a scaler's column and a registered one
# Each logarithm, with its inverse as in a description: a factor, and then a function.
_LOGARITHMS = (
    (np.log, 1.0, "exp"),
    (np.log1p, 1.0, "expm1"),
    (np.log10, math.log(10), "exp"),
    (np.log2, math.log(2), "exp"),
)


@dataclass(frozen=True, eq=False)
class Scaled:
    """A column after (x - mean) / std. `mean` and `std` can be arrays, with a number for each row of a window."""

    column: RegisteredColumn
    mean: Any = 0.0
    std: Any = 1.0
    scaler: Transformer | None = None
    name: str = ""  # under which the scaler knows the column

    @property
    def has_name_of_column(self) -> bool:
        """Whether the scaler knows the column by its registered name. This decides between equal columns."""
        return key(self.name) == key(self.column.name)

    def unscaled(self, values: np.ndarray, offsets: np.ndarray | None = None) -> np.ndarray:
        """The values before the scaling. `offsets` says from which rows of a window the values are."""
        mean, std = (numbers[offsets] if np.ndim(numbers) else numbers for numbers in (self.mean, self.std))
        return np.asarray(values.astype(np.float64) * std + mean)

    @cached_property
    def rounded(self) -> RegisteredColumn:
        """The column, with room for the rounding of unscaled values."""
        if self.scaler is None:
            return self.column
        slack = _ROUNDING * float(np.max(np.abs(self.mean) + self.std))
        rounding = self._rounding if self.column.rounding and not np.ndim(self.mean) else None
        return replace(self.column, read=lambda: self.column.values, slack=slack, rounding=rounding)

    def _rounding(self, cells: np.ndarray) -> np.ndarray:
        """The cells as the program rounded them: it scaled them first, and then cast them to float16 or bfloat16."""
        return self.unscaled(self.column.rounded((cells - self.mean) / self.std))

    def contains(self, values: np.ndarray) -> np.ndarray:
        return self.rounded.contains(self.unscaled(values))

    def equals(self, values: np.ndarray, rows: np.ndarray) -> np.ndarray:
        """Whether each value is the scaled cell in its row."""
        cells = self.column.values[rows]
        margin = _ROUNDING * np.abs(cells) + self.rounded.slack
        low, own, high = map(self.rounded.rounded, (cells - margin, self.unscaled(values), cells + margin))
        return np.asarray(((low <= own) & (own <= high)) | (np.isnan(own) & np.isnan(cells)))

    def nearest(self, values: np.ndarray) -> np.ndarray:
        """The cells that are nearest to some unscaled values. Exact cells matter, as a tree can notice a rounding."""
        cells = np.unique(self.column.values[np.isfinite(self.column.values)])
        found = cells[np.searchsorted((cells[1:] + cells[:-1]) / 2, values)]
        return np.where(np.isfinite(values), found, values)


@dataclass(eq=False)
class Logarithm(RegisteredColumn):
    """The logarithms of a column's cells, under the column's name. `inverse(factor * x)` restores the cells."""

    factor: float = 1.0
    inverse: str = ""


def logarithms(columns: Sequence[RegisteredColumn]) -> list[RegisteredColumn]:
    numbers = (one for one in columns if one.values.dtype != object and np.any(one.values > 0))
    return [
        Logarithm(
            column.name,
            partial(_of, function, column.values),
            slack=_ROUNDING,
            rounding=column.rounding,
            factor=factor,
            inverse=inverse,
        )
        for column in numbers
        for function, factor, inverse in _LOGARITHMS
    ]


def _of(logarithm: np.ufunc, values: np.ndarray) -> np.ndarray:
    with np.errstate(all="ignore"):
        return np.asarray(logarithm(values))


def of_columns(columns: Sequence[RegisteredColumn], transformers: Sequence[Transformer]) -> list[Scaled]:
    """The numeric columns, followed by their scaled forms for each scaler that may have been fitted on them."""
    numbers = [column for column in columns if column.values.dtype != object]
    found = list(map(Scaled, numbers))
    for scaler in transformers:
        if scaler.received.width * len(numbers) > _MAX_PAIRS:
            continue
        least_share = 0 if scaler.received.width == 1 else 1 / 2  # one column can pool several
        for own in of_scaler(scaler):
            probes = spread(own.column.values, _PROBES)
            found += [replace(own, column=one) for one in numbers if one.contains(probes).mean() > least_share]
    return found


def of_scaler(scaler: Transformer) -> Iterator[Scaled]:
    """The columns on which a scaler was fitted; none for another transformer."""
    received = scaler.received
    if scaler.scale and received.width <= MAX_WIDTH:
        for at, name in enumerate(received.names or [""] * received.width):
            column = RegisteredColumn("", received.columns[at].copy)
            yield Scaled(column, scaler.scale["mean"][at], scaler.scale["std"][at], scaler, name)


def scalers_of(columns: Sequence[Scaled]) -> list[Transformer]:
    return list({id(one.scaler): one.scaler for one in columns if one.scaler}.values())
