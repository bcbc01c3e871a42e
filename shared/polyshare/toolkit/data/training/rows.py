"""The rows that a trainer gets."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

import numpy as np

from polyshare.toolkit.data.cells.prose import SparseWeights
from polyshare.toolkit.data.positive import positive_class
from polyshare.toolkit.data.report import ReadingReport
from polyshare.toolkit.data.training.folds import Split


@dataclass(frozen=True)
class Rows:
    """`x` is float64 (rows, features), or for images uint8 (rows, 3, size, size). With words, it can be sparse."""

    x: Any
    y: np.ndarray

    def take(self, rows: np.ndarray) -> Rows:
        return Rows(self.x[rows], self.y[rows])


@dataclass(frozen=True)
class Encoded:
    """The rows of each split, and the part of signature.json that says how to read further rows."""

    train: Rows
    validation: Rows | None
    test: Rows | None
    rules: dict[str, Any]
    classifies: bool
    split: Split  # for the validation, if there are no validation rows
    report: ReadingReport
    previous: dict[str, np.ndarray]  # by split, the position of the row before each row, if the rows have a time

    @property
    def positive(self) -> Any:
        """The class that the model is meant to find, if the training rows have two; else None."""
        if not self.classifies:
            return None
        classes, counts = np.unique(self.train.y, return_counts=True)
        if len(classes) != 2:
            return None
        names = [str(one) for one in classes]
        return classes[names.index(positive_class(dict(zip(names, counts.tolist(), strict=True))))]

    @property
    def word_places(self) -> list[int]:
        """The features that are weights of words. They have one scale already, and must not be standardised."""
        return [at for at, one in enumerate(self.rules.get("encoding", [])) if "word" in one]


def fingerprints(x: np.ndarray, words: SparseWeights | None) -> np.ndarray:
    """A number for each row, which is the same for equal rows."""
    if words:
        x = np.column_stack([x, np.bincount(words.rows, words.values * np.sqrt(words.columns + 2), len(x))])
    return np.fromiter((hash(row.tobytes()) for row in x), np.int64, len(x))


def with_words(rows: Rows, words: SparseWeights, width: int, *, sparse: bool) -> Rows:
    """The rows with the weights of their words after the other features."""
    count, first_word = rows.x.shape
    if sparse:
        import scipy.sparse  # late: only the environments that ask for it have it

        matrix = scipy.sparse.csr_matrix((words.values, (words.rows, words.columns)), (count, width - first_word))
        return Rows(scipy.sparse.hstack([scipy.sparse.csr_matrix(rows.x), matrix], format="csr"), rows.y)
    x = np.zeros((count, width))
    x[:, :first_word] = rows.x
    x[words.rows, first_word + words.columns] = words.values
    return Rows(x, rows.y)
