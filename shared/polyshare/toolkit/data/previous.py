"""Finds the row before each row of a time series. Repeating its target is the trivial forecast."""

from __future__ import annotations

import numpy as np

NONE = -1


def previous_rows(times: np.ndarray, groups: np.ndarray | None = None) -> np.ndarray:
    """For each row, the position of the row before it in its group; NONE for the first, and for rows without a time.

    Rows of the same time follow the order of their file, or its reverse if the file begins with the latest rows.
    """
    timed = np.flatnonzero(~np.isnan(times))
    steps = np.diff(times[timed])
    if np.sum(steps < 0) > np.sum(steps > 0):
        timed = timed[::-1]
    if groups is None:
        groups = np.zeros(len(times), int)
    ordered = timed[np.lexsort((times[timed], groups[timed]))]
    earlier, later = ordered[:-1], ordered[1:]
    are_in_one_group = groups[earlier] == groups[later]
    found = np.full(len(times), NONE)
    found[later[are_in_one_group]] = earlier[are_in_one_group]
    return found
