"""Finds the groups that the files of a table stand for, such as a file or a folder for each machine.

Files can also be mere parts of one table. Then the features change no more between two files than within a file.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Mapping, Sequence

import numpy as np

from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.training.folds import RowKey
from polyshare.toolkit.data.training.groups import is_part_of
from polyshare.toolkit.data.training.neighbours import Neighbours, ranks

_WORD = re.compile(r"[^/_.\- ]+")
_MAX_CANDIDATES = 12
_MAX_FEATURES = 200
_WINDOW = 10  # rows before and after a cut, whose means are compared
_MAX_CUTS = 300  # that are examined between the files, and as many within them
_STANDARD_ERRORS = 4


class Files:
    """The files of the training rows.

    `columns` maps the positions of the features of `x` to use to the names of their columns. `classes` are the labels,
    if they are classes.
    """

    def __init__(
        self, tables: Sequence[Table], x: np.ndarray, columns: Mapping[int, str], classes: np.ndarray | None
    ) -> None:
        self._paths = [table.file for table in tables if len(table)]
        self._sizes = np.array([len(table) for table in tables if len(table)])
        self._starts = np.cumsum(self._sizes) - self._sizes
        self._each = RowKey(np.repeat(np.arange(len(self._sizes)), self._sizes), unit="file")
        self._x = x
        self._columns = dict(list(columns.items())[:_MAX_FEATURES])
        self._classes = None
        if classes is not None and len(self._paths) > 1:
            self._classes = np.unique(classes, return_inverse=True)[1]

    def groups(self, neighbours: Neighbours, known: RowKey | None) -> RowKey | None:
        """The largest groups of files whose rows resemble each other, beyond the `known` groups of a column."""
        if not self._may_be_groups():
            return None
        constant = self._constant_columns()  # they would identify any file
        varying = {at: name for at, name in self._columns.items() if name not in constant}
        if not self._features_jump(list(varying)):
            return None
        found = None
        for candidate in self._candidates():
            if found and not is_part_of(found, candidate):
                continue
            explained = [one.values for one in (known, found) if one]
            if neighbours.recognise(candidate.values, explained, set(varying.values())):
                found = candidate
        return found

    def leaking_column(self, neighbours: Neighbours) -> str | None:
        """A column with one value in each file, if the rows of a file give away each other's labels."""
        if not self._may_be_groups() or not (constant := self._constant_columns()):
            return None
        return constant[0] if neighbours.leak_in_groups(self._each.values[neighbours.rows], None) else None

    def _may_be_groups(self) -> bool:
        """Whether there are several files, and some share a class.

        With one file for each class, none can be held out.
        """
        return len(self._paths) > 1 and bool(self._shared_classes(self._each).any())

    def _shared_classes(self, groups: RowKey) -> np.ndarray:
        """For each class, whether several groups have it. A quantity counts as one such class."""
        if self._classes is None:
            return np.array([True])
        count = groups.values.max() + 1
        pairs = np.unique(self._classes * count + groups.values)
        return np.asarray(np.bincount(pairs // count) > 1)

    def _constant_columns(self) -> list[str]:
        """The columns that differ between the files, but not within any file."""
        within, between = set(), set()
        for at, name in self._columns.items():
            lowest = np.fmin.reduceat(self._x[:, at], self._starts)
            highest = np.fmax.reduceat(self._x[:, at], self._starts)
            if np.any(lowest < highest):
                within.add(name)
            elif len(np.unique(lowest)) > 1:
                between.add(name)
        return sorted(between - within)

    def _features_jump(self, features: list[int]) -> bool:
        """Whether the features change more from the end of a file to the start of the next one than elsewhere."""
        window = int(np.clip(np.median(self._sizes) // 4, 1, _WINDOW))
        cuts = np.arange(window, len(self._x) - window + 1)
        between = _some(np.intersect1d(cuts, self._starts))
        within = _some(cuts[self._each.values[cuts - window] == self._each.values[cuts + window - 1]])
        if not (features and len(between) and len(within)):
            return False
        rows = np.concatenate([between, within])[:, None] + np.arange(-window, window)
        jumps = np.zeros(len(rows))
        for at in features:
            values = ranks(self._x[rows.ravel(), at]).reshape(rows.shape)
            squares = (values[:, :window].mean(axis=1) - values[:, window:].mean(axis=1)) ** 2
            jumps += squares / (squares.mean() or 1)
        at_ends, elsewhere = np.split(jumps, [len(between)])
        noise = elsewhere.std() * math.sqrt(1 / len(between) + 1 / len(within))
        return bool(at_ends.mean() > elsewhere.mean() + _STANDARD_ERRORS * noise)

    def _candidates(self) -> list[RowKey]:
        """The single files, and then ever larger sets of them that don't separate the classes."""
        seen = {np.arange(len(self._paths)).tobytes()}
        sets: list[RowKey] = []
        for unit, labels in _labellings(self._paths):
            numbers = {label: at for at, label in enumerate(dict.fromkeys(labels))}
            of_files = np.array([numbers[label] for label in labels])
            if len(numbers) > 1 and of_files.tobytes() not in seen and len(sets) < _MAX_CANDIDATES:
                seen.add(of_files.tobytes())
                example = "" if unit == "folder" else labels[0]
                sets.append(RowKey(np.repeat(of_files, self._sizes), unit=unit, example=example))
        usable = [one for one in sets if self._shared_classes(one).all()]
        return [self._each, *sorted(usable, key=lambda one: -one.values.max())]


def _some(cuts: np.ndarray) -> np.ndarray:
    return np.random.default_rng(0).choice(cuts, min(len(cuts), _MAX_CUTS), replace=False)


def _labellings(paths: list[str]) -> Iterator[tuple[str, list[str]]]:
    """Each way to group the files by their paths: the word for such a group, and the label of each file's group."""
    folders = [path.split("/")[:-1] for path in paths]
    for depth in range(max(map(len, folders)), 0, -1):
        yield "folder", ["/".join(names[:depth]) for names in folders]
    names = [path.rpartition("/")[2] for path in paths]
    yield "set of files with one name", names
    words = [list(_WORD.finditer(path)) for path in paths]
    for at in range(min(map(len, words))):
        starts = [path[: own[at].end()] for path, own in zip(paths, words, strict=True)]
        yield "set of files with one prefix", starts
        parts = [own[at][0] for own in words]
        yield "set of files with one part of their path", parts
