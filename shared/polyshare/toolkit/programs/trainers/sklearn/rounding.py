"""Adjusts trained models so that rounding errors and the order of a search don't decide their answers.

No translation to ONNX could reproduce such answers. Rounded measurements, categories, and rare or constant columns make
exact ties common. Each change here is far larger than a rounding error, and far smaller than the noise of the data.
"""

from __future__ import annotations

from typing import Any

import numpy as np
from sklearn.preprocessing import MinMaxScaler

from polyshare.toolkit.programs import sklearn_internals

_SHIFT = 1e-4  # the least shift of a neighbour, in standard deviations
_FARTHEST = 1e4  # standard deviations
_LEAD = 1e-4  # a tenth of the tolerance of an SVC's solver
_LEAST_VARIANCE = 1e-3  # within a class, as a share of the column's variance
_IGNORED = 1e30  # a variance with which a column has no effect


def shifted(x: np.ndarray, words: list[int]) -> np.ndarray:
    """The training rows of nearest neighbours, each moved by its own tiny amount, so that no two are equally far.

    The weights of `words` are mostly zeros, which keep the model's file small. So only the first of them moves.
    """
    columns = np.setdiff1d(np.arange(x.shape[1]), words[1:])
    deviations = x[:, columns].std(axis=0)
    deviations[np.ptp(x[:, columns], axis=0) == 0] = 1
    moved = x.copy()
    moved[:, columns] += _SHIFT * deviations * np.random.default_rng(0).uniform(1, 2, (len(x), len(columns)))
    return moved


def limiter(width: int) -> Any:
    """A step that only clips standardised values. Farther away, rounding would make all neighbours equally far."""
    bounds = (-_FARTHEST, _FARTHEST)
    return MinMaxScaler(bounds, clip=True).fit(np.outer(bounds, np.ones(width)))


def favour_first_class(svc: Any) -> None:
    """Let the first of two classes win where a trained SVC can't tell them apart."""
    sklearn_internals.raise_intercepts(svc, _LEAD)


def limit_variances(bayes: Any, x: np.ndarray) -> None:
    """Raise the variances of a trained GaussianNB that are almost zero.

    With them, a new value adds a huge term to the likelihood of each class, and rounding erases the other columns.
    """
    bayes.var_ = np.maximum(bayes.var_, _LEAST_VARIANCE * x.var(axis=0))
    bayes.var_[:, np.ptp(x, axis=0) == 0] = _IGNORED
