"""The common form in which an evaluation gets labelled rows, whether they come from tables, arrays or single files."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

import numpy as np

from polyshare.toolkit.data.table import Cells
from polyshare.toolkit.inference.evaluation.labels import Labels

SPLITS = ("test", "validation", "train")  # the first of these that has labels is scored

Outputs = dict[str, np.ndarray]
Piece = tuple[int, list[Outputs]]  # a number of rows, and the outputs of their batches


@dataclass(frozen=True)
class LabelledRows:
    """The labelled rows of a dataset. `answer` runs the model on them, in the order of the labels."""

    labels: list[Labels]  # of each target, for the same rows
    answer: Callable[[], Iterator[Piece]]
    files: list[str]
    target: str = ""  # the columns of the labels
    groups: Cells | None = None  # the cells of the column `by`
    inherited: dict[str, str] = field(default_factory=dict)  # the training's parameters that changed rows or labels
    previous: np.ndarray | None = None  # the position of the row before each row, if they have a time
    samples: list[str] = field(default_factory=list)  # the file of each row, if each has its own

    def __len__(self) -> int:
        return len(self.labels[0])
