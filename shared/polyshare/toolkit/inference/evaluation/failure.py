"""Why an evaluation is refused."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Literal

from polyshare.toolkit.data.report import Refused

Problem = Literal["inputs", "labels", "rows", "data", "task", "model"]
_MAX_MESSAGE = 4000  # characters


class Failure(Exception):
    """A refused evaluation.

    `problem` is a category that reveals nothing about the data. The message can quote the data, so only the dataset's
    readers may see it.
    """

    def __init__(self, problem: Problem, message: str) -> None:
        super().__init__(message[:_MAX_MESSAGE])
        self.problem = problem


@contextmanager
def reported_as(problem: Problem, kind: type[Refused] = Refused) -> Iterator[None]:
    """Turn an error of the type `kind`, from the data loader or the predictor, into a Failure."""
    try:
        yield
    except kind as error:
        raise Failure(problem, str(error)) from error
