"""The types that pair a model's answers with the true labels of one target, before an evaluation computes scores."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Protocol

import numpy as np

from polyshare.toolkit.data import scores
from polyshare.toolkit.data.scores import ClassScores, LabelledAnswers
from polyshare.toolkit.inference.evaluation.output import OutputBatch


@dataclass(frozen=True)
class LabelComparison:
    """The answers and the true labels of one target.

    `answers` identifies each class by its position. `classes` has the model's name for each position, and `labels` has
    the dataset's name.
    """

    answers: LabelledAnswers
    classes: list[str] = field(default_factory=list)
    labels: dict[int, str] = field(default_factory=dict)  # of the classes that occur
    inherited: dict[str, str] = field(default_factory=dict)  # has `positive` if the training's choice decided it


class Collector(Protocol):
    """Receives a model's outputs in the order of the labels. Both methods raise Failure."""

    def add(self, batch: OutputBatch) -> None: ...

    def compare(self) -> LabelComparison: ...


def of_quantities(true: np.ndarray, predicted: np.ndarray) -> LabelledAnswers:
    return LabelledAnswers(true, predicted, scores.baseline(true, len(true), classifies=False), classifies=False)


def of_classes(
    true: np.ndarray, predicted: np.ndarray, ranked: ClassScores | None, positive: int | None
) -> LabelledAnswers:
    trivial = scores.baseline(true, len(true), classifies=True)
    return LabelledAnswers(true, predicted, trivial, classifies=True, scores=ranked, positive=positive)
