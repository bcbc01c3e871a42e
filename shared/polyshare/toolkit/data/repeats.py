"""Counts the validation or test rows that are also training rows, and so can make a score too high."""

from __future__ import annotations

import math

import numpy as np

_STANDARD_ERRORS = 4


def among(scored: np.ndarray, trained: np.ndarray) -> int:
    """How many of the `scored` rows are also `trained` rows; 0 if chance explains them. Both are fingerprints.

    With few different values, new rows often equal old ones. The rows that the training has twice show how often a new
    row equals one that it has only once (Good and Turing). Only more such matches than that count.
    """
    if not len(trained):
        return 0
    different, counts = np.unique(trained, return_counts=True)
    matches = np.count_nonzero(np.isin(different[counts == 1], scored))
    share = len(scored) / len(trained)
    expected = share * (2 * np.count_nonzero(counts == 2) + 1)
    noise = math.sqrt(expected * (1 + 2 * share))  # of the matches, and of their estimate
    if matches <= expected + _STANDARD_ERRORS * noise:
        return 0
    return int(np.count_nonzero(np.isin(scored, different)))


def occur_once_in_both(scored: np.ndarray, trained: np.ndarray) -> np.ndarray:
    """A mask of the `scored` rows that may have been copied, even if chance could explain so few."""
    return np.isin(scored, np.intersect1d(_single(scored), _single(trained)))


def _single(rows: np.ndarray) -> np.ndarray:
    different, counts = np.unique(rows, return_counts=True)
    return np.compress(counts == 1, different)
