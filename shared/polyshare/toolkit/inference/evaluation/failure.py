"""Why an evaluation is refused."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Literal

from polyshare.toolkit.data.report import Refused

Problem = Literal["inputs", "labels", "rows", "data", "task", "model"]
_MAX_MESSAGE = 4000  # characters


class Failure(Exception):
    """`problem` reveals nothing of the data. The message can quote them, so it is only for their readers."""

    def __init__(self, problem: Problem, message: str) -> None:
        super().__init__(message[:_MAX_MESSAGE])
        self.problem = problem


@contextmanager
def reported_as(problem: Problem, kind: type[Refused] = Refused) -> Iterator[None]:
    """Turn a refusal of the reader or the predictor into a Failure."""
    try:
        yield
    except kind as error:
        raise Failure(problem, str(error)) from error
