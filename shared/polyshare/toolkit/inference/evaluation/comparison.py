"""A model's answers beside the labels of one target."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Protocol

import numpy as np

from polyshare.toolkit.data import scores
from polyshare.toolkit.data.scores import ClassScores, LabelledAnswers
from polyshare.toolkit.inference.evaluation.output import OutputBatch


@dataclass(frozen=True)
class LabelComparison:
    """Classes are positions in `answers`. `classes` has the model's names for them, and `labels` those of the data."""

    answers: LabelledAnswers
    classes: list[str] = field(default_factory=list)
    labels: dict[int, str] = field(default_factory=dict)  # of the classes that occur
    inherited: dict[str, str] = field(default_factory=dict)  # `positive`, if the labels alone suggest the other class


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
