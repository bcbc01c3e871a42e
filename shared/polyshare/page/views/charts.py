"""Charts of a training: curves of its metrics, and its confusion matrix or residuals."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Annotated

import msgspec

from polyshare.domain import decoding
from polyshare.domain.training_log import read_metrics

_WIDTH, _HEIGHT = 600, 160
_Counts = Annotated[list[Annotated[int, msgspec.Meta(ge=0, le=2**53)]], msgspec.Meta(max_length=100)]


@dataclass(frozen=True, slots=True)
class Curve:
    """A metric over the steps of a training, as the points of an SVG line."""

    name: str
    points: str
    first: float
    last: float
    non_finite: int  # steps with NaN or infinity, which have no point
    steps: int
    lowest: float
    highest: float


class TrainingScores(msgspec.Struct, frozen=True):
    """A training's evaluation.json, see docs/training.md."""

    split: str = "test"
    classes: list[str | int | float | bool] = []
    confusion: Annotated[list[_Counts], msgspec.Meta(max_length=100)] = []  # a row for each true class
    edges: list[float] = []
    residuals: _Counts = []  # rows between two edges
    problem: str = ""

    def __post_init__(self) -> None:
        if {len(self.confusion), *map(len, self.confusion)} != {len(self.classes)}:
            raise ValueError("confusion needs a row and a column for each class")
        if self.residuals and len(self.edges) != len(self.residuals) + 1:
            raise ValueError("edges needs one number more than residuals")


def evaluation(data: bytes) -> TrainingScores:
    """Any training can write this file, so a malformed one only has a `problem`."""
    try:
        return decoding.decode(data, TrainingScores)
    except (msgspec.MsgspecError, ValueError, RecursionError) as error:
        return TrainingScores(problem=f"evaluation.json can't be read: {error}")


def curves(log: str) -> list[Curve]:
    """The metrics in a training's log, each with its own scale."""
    values: dict[str, list[float]] = {}
    for step in read_metrics(log):
        for name, value in step.items():
            if name not in ("epoch", "step", "iteration"):
                values.setdefault(name, []).append(value)
    return [_curve(name, found) for name, found in values.items() if len(found) > 1]


def _curve(name: str, values: Sequence[float]) -> Curve:
    finite = list(filter(math.isfinite, values))
    lowest, highest = min(finite, default=0.0), max(finite, default=0.0)
    span, last = (highest - lowest) or 1.0, len(values) - 1
    points = " ".join(
        f"{index / last * _WIDTH:.1f},{_HEIGHT - (values[index] - lowest) / span * _HEIGHT:.1f}"
        for index in range(0, len(values), max(1, len(values) // 500))
        if math.isfinite(values[index])
    )
    return Curve(name, points, values[0], values[-1], len(values) - len(finite), len(values), lowest, highest)
