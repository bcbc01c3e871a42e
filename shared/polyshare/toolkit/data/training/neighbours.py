"""Measures whether related rows give away each other's labels, with the nearest neighbour as a quick stand-in model.

If the most similar row predicts a label well, but only as long as it may be of the same patient or the same hour,
then rows that are held out at random would get too high a score.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping

import numpy as np

_SLICES, _SLICE_ROWS = 8, 500  # of a large table, these stretches of rows are examined
_MIN_ROWS = 50  # fewer rows don't show that they are related
_QUERIES = 500  # the examined rows whose nearest neighbour is searched
_MAX_FEATURES = 200
_MIN_ADVANTAGE = 0.2  # as a share of the error of guessing
_MIN_ADVANTAGE_IF_SORTED = 0.45  # in a table that is sorted by its labels, nearby rows always help a little
_STANDARD_ERRORS = 4
_NEARBY = 40  # rows are near each other if their distance is at most the examined rows divided by this
_MIN_NEARBY = 5
_MIN_RECOGNISED = 0.1  # the share of the rows whose neighbour is of their group, beyond chance
_MIN_LOG_ROWS, _LOG_CORRELATION = 1000, 0.8


class ComparableLabels:
    """Labels, with a measure of the error between any two: 0 or 1 for classes, and a distance of ranks otherwise."""

    def __init__(self, y: np.ndarray, *, classifies: bool) -> None:
        self._classifies = classifies
        self._values = np.unique(y, return_inverse=True)[1] if classifies else ranks(y)
        shuffled = np.random.default_rng(0).permutation(len(y))
        self.error_of_guessing = float(self.errors(np.arange(len(y)), shuffled).mean())

    def are_sorted(self) -> bool:
        """Whether the rows of each class follow each other, or the quantities only rise or only fall."""
        if self._classifies:
            return bool(np.count_nonzero(np.diff(self._values)) < len(np.unique(self._values)))
        return is_sorted(self._values)

    def errors(self, rows: np.ndarray, others: np.ndarray) -> np.ndarray:
        """The error if each of the `rows` gets the label of the corresponding one of the `others`."""
        differences = np.abs(self._values[rows] - self._values[others])
        return np.asarray(np.sign(differences) if self._classifies else differences)


class Neighbours:
    """Searches the nearest neighbours in a sample of the training rows.

    `columns` maps the positions of the features of `x` to use to the names of their columns. `order` has the positions
    of the rows in the order of time. The attribute `rows` has the positions of the sampled rows, in that order.
    """

    def __init__(
        self, x: np.ndarray, y: np.ndarray, columns: Mapping[int, str], order: np.ndarray, *, classifies: bool
    ) -> None:
        self.rows = order[_sample(len(y))]
        self._labels = ComparableLabels(y[self.rows], classifies=classifies)
        features = list(columns)[:_MAX_FEATURES]
        self._columns = np.array([columns[feature] for feature in features], str)
        self._x = np.zeros((len(self.rows), len(features)), np.float32)
        for at, feature in enumerate(features):
            self._x[:, at] = ranks(x[self.rows, feature])
        self._queries = np.arange(len(self.rows))[:: math.ceil(len(self.rows) / _QUERIES)]

    def leak_in_groups(self, groups: np.ndarray, column: str | None) -> float:
        """How much rows of the same group help to predict a label, as a share of the error of guessing; 0 if unclear.

        `groups` has the group of each of `self.rows`. The features of the group's own `column` are not used.
        """
        return self._advantage(self._share(groups), self._columns != column)

    def recognise(self, groups: np.ndarray, known: Collection[np.ndarray], columns: Collection[str]) -> bool:
        """Whether these columns show a row's group, even without the rows of its `known` groups.

        `groups` and `known` have a number for each row of the table.
        """
        x = self._x[:, np.isin(self._columns, list(columns))]
        if len(x) < _MIN_ROWS or not x.size:
            return False
        distances = self._distances(x)
        for numbered in known:
            distances[self._share(numbered[self.rows])] = np.inf
        is_visible = np.isfinite(distances)
        is_related = self._share(groups[self.rows]) & is_visible
        by_chance = is_related.sum(axis=1) / np.maximum(1, is_visible.sum(axis=1))
        gains = is_related[np.arange(len(distances)), distances.argmin(axis=1)] - by_chance
        return bool(gains.mean() > _MIN_RECOGNISED and _exceed_noise(gains))

    def follow_each_other(self) -> bool:
        """Whether rows resemble those just before and after them."""
        return bool(self._leak_in_order()) or self._look_like_a_log()

    def _share(self, groups: np.ndarray) -> np.ndarray:
        """For each query, which rows are in its group."""
        return np.asarray(groups[self._queries, None] == groups)

    def _leak_in_order(self) -> float:
        """The advantage of knowing the rows just before and after a row, or 0 if there is no clear one."""
        reach = max(_MIN_NEARBY, len(self.rows) / _NEARBY)
        nearby = np.abs(self._queries[:, None] - np.arange(len(self.rows))) <= reach
        advantage = self._advantage(nearby, np.ones(len(self._columns), bool))
        if self._labels.are_sorted() and advantage < _MIN_ADVANTAGE_IF_SORTED:
            return 0.0
        return advantage

    def _look_like_a_log(self) -> bool:
        """Whether most features of a long table hardly change from row to row, although none of them is sorted."""
        x = self._x[:, np.ptp(self._x, axis=0) > 0]
        if len(x) < _MIN_LOG_ROWS or not x.size or self._labels.are_sorted():
            return False
        if any(is_sorted(feature) for feature in x.T):
            return False
        correlations = 1 - np.mean(np.diff(x, axis=0) ** 2, axis=0) / (2 * x.var(axis=0))  # of a row with the next
        return bool(np.median(correlations) > _LOG_CORRELATION)

    def _advantage(self, related: np.ndarray, features: np.ndarray) -> float:
        """How much the nearest neighbour's error grows without the `related` rows, as a share of the error of guessing.

        The result is 0 unless the growth is clear. `features` is a mask of the features to use.
        """
        x = self._x[:, features]
        if len(x) < _MIN_ROWS or not x.size or not self._labels.error_of_guessing:
            return 0.0
        distances = self._distances(x)
        with_related = self._labels.errors(self._queries, distances.argmin(axis=1))
        distances[related] = np.inf
        gains = self._labels.errors(self._queries, distances.argmin(axis=1)) - with_related
        advantage = float(gains.mean() / self._labels.error_of_guessing)
        is_clear = advantage > _MIN_ADVANTAGE and _exceed_noise(gains)
        return advantage if is_clear else 0.0

    def _distances(self, x: np.ndarray) -> np.ndarray:
        """For each query, numbers that order the rows by their distance.

        Copies of the query are infinitely far away.
        """
        distances = np.sum(x**2, axis=1) - 2 * x[self._queries] @ x.T
        distances += np.random.default_rng(0).random(len(x), np.float32) * 1e-4  # ties must not favour early rows
        copies = np.unique(x, axis=0, return_inverse=True)[1]  # they show no time or group
        distances[self._share(copies)] = np.inf
        return np.asarray(distances)


def _exceed_noise(gains: np.ndarray) -> bool:
    noise = np.std(gains) / math.sqrt(len(gains))
    return bool(gains.mean() > _STANDARD_ERRORS * noise)


def _sample(count: int) -> np.ndarray:
    """The positions of all rows of a small table, or of some stretches of a large one."""
    if count <= _SLICES * _SLICE_ROWS:
        return np.arange(count)
    starts = np.linspace(0, count - _SLICE_ROWS, _SLICES).astype(int)
    return np.asarray((starts[:, None] + np.arange(_SLICE_ROWS)).ravel())


def ranks(values: np.ndarray) -> np.ndarray:
    """Each value's place among the others, from 0 to 1. Equal values have the same place."""
    _, positions, counts = np.unique(values, return_inverse=True, return_counts=True)
    return np.asarray(((np.cumsum(counts) - counts / 2) / len(values))[positions])


def is_sorted(values: np.ndarray) -> bool:
    """Whether values only rise or only fall. Gaps don't count."""
    steps = np.diff(values[~np.isnan(values)])
    return bool(np.all(steps >= 0) or np.all(steps <= 0))
