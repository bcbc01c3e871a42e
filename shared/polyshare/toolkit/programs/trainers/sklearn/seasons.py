"""Finds the features of a date column that would mislead a linear model about the future.

Within a year or two, a trend and the seasons look alike: a linear model takes the spring for a trend, and continues it
in the autumn. The sine and cosine features of the month are just as unreliable in months that the model hasn't seen.
Over several years, a rise can have ended long ago. So the trend is kept only if it improves the predictions for each of
the last periods, whatever the span.
"""

from __future__ import annotations

from typing import Any

import numpy as np
from scipy.sparse import issparse
from sklearn.linear_model import Ridge
from sklearn.preprocessing import scale

from polyshare.toolkit.data.training.inference import MIN_SPANS
from polyshare.toolkit.data.training.rows import Encoded, Rows

_DAYS_OF_TWO_YEARS = 730  # from which on a season can't pass for a trend
_MAX_ROWS, _MIN_ROWS = 5000, 20  # of the sample on which a trend is tested
_PERIODS = (0.55, 0.7, 0.85)  # where each begins, as a share of the rows; it ends with the next
_MAX_ERROR_OF_SHORT_TREND = 0.5  # as a share of the error without it


def misleading(trained: Rows, rows: Encoded) -> list[int]:
    """The positions of the features that a model of these `trained` rows must not use."""
    features = [feature for feature in rows.rules.get("encoding", []) if "word" not in feature]
    column = rows.split.time and rows.split.time.column
    kinds = [feature.get("time") if feature["column"] == column else None for feature in features]
    if "days" not in kinds or len({feature["column"] for feature in rows.rules["encoding"]}) == 1:
        return []
    trend = kinds.index("days")
    sample = trained.take(np.arange(0, len(trained.y), len(trained.y) // _MAX_ROWS + 1))
    x = sample.x[:, : len(features)].toarray() if issparse(sample.x) else sample.x[:, : len(features)]
    span = np.ptp(x[:, trend])
    months = [at for at, kind in enumerate(kinds) if kind == "month" and span < MIN_SPANS["month"]]
    if len(x) < _MIN_ROWS:
        return months
    order = np.argsort(x[:, trend], kind="stable")
    y = sample.y[order, np.newaxis] == np.unique(sample.y) if rows.classifies else sample.y[order]
    with_trend, without = (_errors(scale(x[order]), y, left_out) for left_out in (months, [trend, *months]))
    allowed = without if span >= _DAYS_OF_TWO_YEARS else _MAX_ERROR_OF_SHORT_TREND * without
    return months if np.all(with_trend < allowed) else [trend, *months]


def _errors(x: np.ndarray, y: Any, left_out: list[int]) -> np.ndarray:
    """The squared error in each of the last periods, of a model that has learnt the rows before it."""
    x[:, left_out] = 0
    starts = [int(share * len(y)) for share in _PERIODS]
    periods = zip(starts, [*starts[1:], None], strict=True)
    answers = ((Ridge().fit(x[:start], y[:start]).predict(x[start:end]), y[start:end]) for start, end in periods)
    return np.array([np.mean((predicted - true) ** 2) for predicted, true in answers])
