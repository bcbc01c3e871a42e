"""A bounded copy of the rows that a model or a transformer received in a user's training program.

The observer compares such samples with the registered data. When the program has ended, it also calls ("asks") the
*live model*, the object in the program's memory, on a few of the rows.
"""

from __future__ import annotations

import functools
import math
import numbers
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np

MAX_WIDTH = 1024  # of rows that are kept whole
_PICKED = 256  # values that are kept of a wider row
_NEIGHBOURS = 64  # further, adjacent values, so that each column of a window of rows has some
_MAX_VALUES, _MAX_ROWS = 2_000_000, 50_000
MIN_ROWS = 16  # of a prediction that is sampled; smaller inputs are often made up
MAX_ASKED, _MAX_ASKED_VALUES = 256, 2**19  # rows and values for which a live model is asked
_MAX_PRODUCTS = 2**28  # limits a network's weights times the rows for which it is asked
MAX_ASKED_MODELS = 3  # saved models whose live object is asked
_GOLDEN_RATIO = (1 + math.sqrt(5)) / 2  # unlike a fixed step, its multiples never line up with an image's columns


@dataclass
class Sample:
    """Some rows of one input.

    `values` is an array or a frame. Its rows are flattened, and keep only the values at `positions(width)`.
    """

    values: Any
    shape: tuple[int, ...]  # of one row
    names: list[str] | None = None  # of all columns
    step: int = 1  # the distance between the sampled rows
    whole: np.ndarray | None = None  # the first rows with all their values, if they are wider than MAX_WIDTH
    key: str = ""  # of the input, if the model takes a dict

    @classmethod
    def of(cls, data: Any, step: int | None = None) -> Sample:
        """Copy every `step`th row of a frame, an array, a sparse matrix or a list."""
        if hasattr(data, "to_pandas"):
            data = data.to_pandas()
        step = step or step_for(data)
        sample = cls._of_rows(data, step)
        sample.step = step
        if sample.width > MAX_WIDTH:
            rows = data.tocsr() if hasattr(data, "tocsr") else getattr(data, "iloc", data)
            first = rows[: step * most_whole_rows(sample.width) : step]
            sample.whole = first.toarray() if hasattr(first, "toarray") else np.array(first)
        return sample

    @classmethod
    def _of_rows(cls, data: Any, step: int) -> Sample:
        if hasattr(data, "iloc") and data.ndim == 2:
            names = list(data.columns)
            rows = data.iloc[::step]
            if len(names) > MAX_WIDTH:
                rows = rows.iloc[:, positions(len(names))]
            return cls(rows.copy(), (len(names),), names if all(isinstance(name, str) for name in names) else None)
        if hasattr(data, "tocsr"):
            return cls(data.tocsr()[::step][:, positions(data.shape[1])].toarray(), data.shape[1:])
        rows = getattr(data, "iloc", data)[::step]
        array = np.asarray(rows, object if isinstance(rows, list | tuple) else None)
        flat = array.reshape(len(array), -1)
        return cls(flat.take(positions(flat.shape[1]), axis=1), array.shape[1:])

    @classmethod
    def joined(cls, batches: Sequence[Sample]) -> Sample:
        """Concatenate the batches whose rows have the same shape as those of the first batch."""
        first = batches[0]
        values = np.concatenate([one.values for one in batches if one.shape == first.shape])
        return cls(values, first.shape, first.names, whole=first.whole, key=first.key)

    def reshaped(self, shape: tuple[int, ...]) -> Sample:
        other = Sample(self.values, shape)
        other.columns = self.columns
        return other

    def take(self, rows: np.ndarray) -> Sample:
        whole = None if self.whole is None else self.whole[rows]
        other = Sample(rows, self.shape, self.names, whole=whole, key=self.key)
        other.columns = [column[rows] for column in self.columns]
        return other

    def few_places(self) -> np.ndarray:
        """The positions of the rows for which a live model is asked."""
        if self.width > MAX_WIDTH:
            return np.arange(0 if self.whole is None else len(self.whole))
        return np.arange(0, len(self), math.ceil(len(self) / MAX_ASKED))

    def as_array(self) -> np.ndarray:
        """The rows in their original shape. If they are wider than MAX_WIDTH, only the first rows are available."""
        return (np.column_stack(self.columns) if self.whole is None else self.whole).reshape(-1, *self.shape)

    def __len__(self) -> int:
        return len(self.values)

    def __getstate__(self) -> dict[str, Any]:
        """Pickle the columns instead of a frame, so that the check needs no pandas."""
        return {**vars(self), "columns": self.columns, "values": range(len(self))}

    @property
    def width(self) -> int:
        return math.prod(self.shape)

    @property
    def is_float32(self) -> bool:
        """Whether scikit-learn computes with these rows in float32."""
        return bool(np.result_type(*{column.dtype for column in self.columns}) == np.float32)

    @functools.cached_property
    def columns(self) -> list[np.ndarray]:
        return [column_of(self.values, at) for at in range(self.values.shape[1])]


def step_for(data: Any) -> int:
    """The distance between the sampled rows."""
    rows, *inner = data.shape if hasattr(data, "shape") else (len(data), np.size(data[0]))
    return math.ceil(int(rows) / most_rows(math.prod(inner)))


def spread(rows: np.ndarray, most: int) -> np.ndarray:
    """Some rows from all over an array."""
    return rows[:: len(rows) // most + 1]


def most_rows(width: int) -> int:
    return min(_MAX_ROWS, _MAX_VALUES // max(1, len(positions(width))))


def few_rows(samples: Sequence[Sample], weights: int) -> list[Sample]:
    """The rows of each input for which a live network is asked. More `weights` mean fewer rows, to bound the time."""
    steps = max(sample.width if sample.columns[0].dtype.kind in "iu" else 1 for sample in samples)  # one for each token
    places = min((sample.few_places() for sample in samples), key=len)
    return [sample.take(places[: max(2, _MAX_PRODUCTS // (1 + weights * steps))]) for sample in samples]


def most_whole_rows(width: int) -> int:
    return min(MAX_ASKED, math.ceil(_MAX_ASKED_VALUES / width))


@functools.lru_cache(64)
def positions(width: int) -> np.ndarray:
    """The positions of the values that a sample keeps of each flattened row."""
    if width <= MAX_WIDTH:
        return np.arange(width)
    scattered = (np.arange(_PICKED) * _GOLDEN_RATIO % 1 * width).astype(np.int64)
    return np.union1d(scattered, width // 2 + np.arange(_NEIGHBOURS))


def column_of(table: Any, at: int) -> np.ndarray:
    """A column of a frame or a matrix: numbers with NaN for missing ones, or else objects that are texts."""
    if hasattr(table, "iloc"):
        series = table.iloc[:, at]
        cells = series.to_numpy()
        if cells.dtype.kind not in "fiub":
            cells = np.where(series.isna(), np.nan, series.astype(object))
    elif hasattr(table, "toarray"):
        cells = table[:, [at]].toarray()[:, 0]
    else:
        cells = table[:, at]
    if cells.dtype.kind in "fiub":
        return np.asarray(cells)
    if all(cell is None or isinstance(cell, numbers.Real | np.bool_) for cell in cells):
        return np.asarray(cells, np.float64)
    return np.array([_text(cell) for cell in cells], object)


def _text(cell: object) -> str:
    if isinstance(cell, bytes):
        return cell.decode(errors="replace")
    if hasattr(cell, "isoformat"):
        return str(cell).removesuffix(" 00:00:00")
    return "" if cell is None or cell != cell else str(cell)
