"""Divides the training rows into those that a model learns from and those that measure it."""

from __future__ import annotations

from dataclasses import dataclass, replace

import numpy as np

from polyshare.toolkit.data.report import counted

MIN_ROWS = 20  # fewer rows give no score
_FOLDS = 5
_RANDOM_PARTS = 10  # a large table of unrelated rows holds out one of so many parts
_LATEST = 0.2  # the share of the rows in time that is held out
_SMALL = 2000  # rows; smaller tables get cross-validation
_FEW_GROUPS, _FEW_GROUPS_ROWS = 200, 100_000  # tables with fewer groups get cross-validation too, up to so many rows


@dataclass(frozen=True)
class Fold:
    """The positions of the rows that a model learns from, and of those that measure it."""

    trained: np.ndarray
    held_out: np.ndarray


@dataclass(frozen=True)
class RowKey:
    """The time or the group of each row, from a column or else from the row's position or file."""

    values: np.ndarray
    column: str | None = None
    unit: str = "block of neighbouring rows"  # what a group is called, if there is no column
    example: str = ""  # the name of one such group, from a path; only the readers of the data may see it

    @property
    def name(self) -> str:
        unit = f"{self.unit} (such as {self.example!r})" if self.example else self.unit
        return repr(self.column) if self.column else unit


@dataclass(frozen=True)
class Split:
    """How rows are held out: the latest by `time`, whole `groups`, both, or else at random. `reason` says why."""

    reason: str
    time: RowKey | None = None
    groups: RowKey | None = None  # numbered from 0
    holds_out: bool = True

    @property
    def is_random(self) -> bool:
        return self.time is None and self.groups is None

    def folds(self, y: np.ndarray, *, cross_validate: bool) -> list[Fold]:
        """Returns one fold, or none if no rows are held out. The same data give the same folds.

        With `cross_validate`, a small table gets several folds.
        """
        if not self.holds_out or len(y) < MIN_ROWS:
            return []
        everything = np.ones(len(y), bool)
        early = late = everything
        if self.time:
            late = latest(self.time.values)
            early = ~late
        if self.time and not self.groups:
            return [Fold(np.flatnonzero(early), np.flatnonzero(late))]
        groups = self.groups.values if self.groups else np.arange(len(y))
        several = cross_validate and self._is_small(len(y))
        count = _RANDOM_PARTS if self.is_random and not several else _FOLDS
        parts = _deal(groups, y, late, count)
        found = [
            Fold(np.flatnonzero(early & (parts != at)), np.flatnonzero(late & (parts == at))) for at in range(count)
        ]
        usable = [fold for fold in found if len(fold.trained) and len(fold.held_out)]
        return usable if several else usable[:1]

    def describe(self, folds: list[Fold]) -> str:
        """`the latest 240 rows by 'time'; as the parameter says`"""
        return f"{self.held_out_rows(folds)}; {self.reason}"

    def held_out_rows(self, folds: list[Fold]) -> str:
        """`the latest 240 rows by 'time'`"""
        rows = counted(sum(len(fold.held_out) for fold in folds), "row")
        what = rows
        if self.time:
            what = f"the latest {rows} by {self.time.column!r}" if self.time.column else f"the last {rows} of the files"
        if self.groups:
            what += f", with each {replace(self.groups, example='').name} held out as a whole"
        if self.is_random:
            what += " at random"
        if len(folds) > 1:
            what += f", in {len(folds)}-fold cross-validation"
        return what

    def _is_small(self, rows: int) -> bool:
        has_few_groups = self.groups is not None and self.groups.values.max() < _FEW_GROUPS
        return rows <= _SMALL or (has_few_groups and rows <= _FEW_GROUPS_ROWS)


def latest(times: np.ndarray) -> np.ndarray:
    """Which rows are the latest. Rows of the same time stay together, and rows without a time are not among them."""
    known = times[~np.isnan(times)]
    first = np.quantile(known, 1 - _LATEST, method="higher")
    return np.asarray(times >= first if first > known.min() else times > first)


def with_every_class(fold: Fold, y: np.ndarray) -> Fold:
    """The fold with one more training row for each class that it would not learn. Models need all classes."""
    classes, first_rows = np.unique(y, return_index=True)
    lent = first_rows[~np.isin(classes, y[fold.trained])]
    if not len(lent):
        return fold
    return Fold(np.union1d(fold.trained, lent), np.setdiff1d(fold.held_out, lent))


def _deal(groups: np.ndarray, y: np.ndarray, wanted: np.ndarray, count: int) -> np.ndarray:
    """Distribute the groups over `count` parts. Returns each row's part, or -1 if its group has no `wanted` row.

    Groups are dealt like cards in the order of their labels, so that all parts get similar labels.
    """
    ranks = np.unique(y, return_inverse=True)[1]
    typical = np.bincount(groups, ranks) / np.maximum(1, np.bincount(groups))
    dealt = np.random.default_rng(0).permutation(np.flatnonzero(np.bincount(groups, wanted)))
    dealt = dealt[np.argsort(typical[dealt], kind="stable")]
    parts = np.full(len(typical), -1)
    parts[dealt] = (np.arange(len(dealt)) + count // 2) % count  # so that the first part doesn't get the extreme
    return np.asarray(parts[groups])
