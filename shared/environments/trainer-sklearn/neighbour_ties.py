"""Trains nearest neighbours so that no two training rows are equally far from a row.

Rounded readings, categories and duplicates make such ties common. scikit-learn resolves them by the order in its search
tree, which no translation can reproduce.
"""

from __future__ import annotations

from typing import Any

import numpy as np
from sklearn.preprocessing import MinMaxScaler

_SHIFT = 1e-4  # the least shift of a value, in standard deviations: far below real differences, far above rounding
_FARTHEST = 1e4  # standard deviations


def shifted(x: np.ndarray, words: list[int]) -> np.ndarray:
    """The training rows, each moved by its own tiny amount.

    The weights of `words` are mostly zeros, which keep the model's file small. So only the first of them moves.
    """
    columns = np.setdiff1d(np.arange(x.shape[1]), words[1:])
    deviations = x[:, columns].std(axis=0)
    deviations[np.ptp(x[:, columns], axis=0) == 0] = 1
    moved = x.copy()
    moved[:, columns] += _SHIFT * deviations * np.random.default_rng(0).uniform(1, 2, (len(x), len(columns)))
    return moved


def limiter(width: int) -> Any:
    """A step that only clips standardised values. Farther away, rounding would make all training rows equally far."""
    bounds = (-_FARTHEST, _FARTHEST)
    return MinMaxScaler(bounds, clip=True).fit(np.outer(bounds, np.ones(width)))
