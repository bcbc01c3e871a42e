"""Recognises raw rows that are passed to a model of prepared values. page/static/preprocessing.js has the same rules.

Bounds are arrays with a pair for each column, or with one pair for all columns.
"""

from __future__ import annotations

import numpy as np

_MARGIN = 0.5  # of the width; recorded bounds lack the extremes
_MIN_FITTING_VALUES = 0.8  # of a row
_MIN_EVIDENT_ROWS = 0.25  # of a batch
_MIN_ROWS = 4


def are_raw(rows: np.ndarray, prepared: np.ndarray, raw: np.ndarray, *, apart: bool) -> bool:
    """Whether rows look like the registered ones, and unlike those that the model received.

    The raw bounds can lie within the prepared ones. If the two kinds of rows are `apart`, several rows still tell.
    """
    look_raw = fits(rows, raw)
    low, high = _widened(prepared)
    are_outside = ((rows < low) | (rows > high)).any(1)
    if (look_raw & are_outside).mean() >= _MIN_EVIDENT_ROWS:
        return True
    return bool(apart and look_raw.mean() > 1 - _MIN_EVIDENT_ROWS and len(np.unique(rows, axis=0)) >= _MIN_ROWS)


def fits(rows: np.ndarray, bounds: np.ndarray) -> np.ndarray:
    """For each row, whether most of its values lie within the bounds. Positive bounds admit no negative value."""
    low, high = _widened(bounds)
    low = np.where(bounds[:, 0] >= 0, np.maximum(low, 0), low)
    are_inside = ~((rows < low) | (rows > high))
    return np.asarray(are_inside.mean(1) >= _MIN_FITTING_VALUES)


def _widened(bounds: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    low, high = bounds.T
    margin = np.where(high > low, _MARGIN * (high - low), np.maximum(np.abs(high), 1))  # such as a rare flag
    return low - margin, high + margin
