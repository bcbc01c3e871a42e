"""The chart of a training's scores: its confusion matrix or its residuals."""

from __future__ import annotations

from typing import Annotated

import msgspec

from polyshare.core.domain import decoding

_Counts = Annotated[list[Annotated[int, msgspec.Meta(ge=0, le=2**53)]], msgspec.Meta(max_length=100)]


class TrainingScores(msgspec.Struct, frozen=True):
    """A training's evaluation.json, see docs/reference/training-jobs.md."""

    split: str = "test"
    classes: list[str | int | float | bool] = []
    confusion: Annotated[list[_Counts], msgspec.Meta(max_length=100)] = []  # a row for each true class
    edges: list[float] = []
    residuals: _Counts = []  # a histogram: the number of rows between each two neighbouring `edges`
    problem: str = ""

    def __post_init__(self) -> None:
        if {len(self.confusion), *map(len, self.confusion)} != {len(self.classes)}:
            raise ValueError("confusion needs a row and a column for each class")
        if self.residuals and len(self.edges) != len(self.residuals) + 1:
            raise ValueError("edges needs one number more than residuals")


def evaluation(data: bytes) -> TrainingScores:
    """Parse an evaluation.json. Any training can write this file, so a malformed one only sets the field `problem`."""
    try:
        return decoding.decode(data, TrainingScores)
    except (msgspec.MsgspecError, ValueError, RecursionError) as error:
        return TrainingScores(problem=f"evaluation.json can't be read: {error}")
