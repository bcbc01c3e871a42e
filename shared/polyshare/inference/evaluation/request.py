"""The options of an evaluation."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from polyshare.data.options import Options
from polyshare.inference.evaluation.failure import Failure, reported_as

# The reader's other parameters only concern a training.
PARAMETERS = ("target", "task", "text", "drop", "numbers", "categories", "missing", "decimal", "dates")
PARAMETERS_OF_FILES = ("sheet", "charset", "separator", "skip", "header")


@dataclass(frozen=True)
class Request:
    """With `blind`, the model has no influence on the column of the labels, or on the rows that are scored."""

    rules: Mapping[str, Any]
    parameters: Mapping[str, str]
    by: str | None
    least_rows: int
    blind: bool

    @classmethod
    def of(cls, document: Mapping[str, Any]) -> Request:
        """From the JSON of the options. Raises Failure naming a parameter that is not allowed, or invalid."""
        parameters = {name: _as_typed(value) for name, value in document["parameters"].items()}
        check_parameters(parameters)
        return cls(document["rules"], parameters, document["by"], document["least_rows"], document["blind"])

    @property
    def reading(self) -> dict[str, str]:
        """The parameters that the reader of files knows."""
        return _reading(self.parameters)

    @property
    def task(self) -> str | None:
        """The parameter `task`, or else the task of a built-in trainer's model of a table."""
        if "task" in self.parameters or not self.rules.get("reading"):
            return self.parameters.get("task")
        return "classification" if self.rules.get("classes") else "regression"


def check_parameters(parameters: Mapping[str, str]) -> None:
    """Raises Failure naming a parameter that is unknown or invalid."""
    allowed = (*PARAMETERS, *PARAMETERS_OF_FILES)
    for name in parameters:
        if name not in allowed:
            raise Failure("data", f"an evaluation has no parameter {name!r}; use {', '.join(allowed)}")
    with reported_as("data"):
        Options.of(_reading(parameters))


def _reading(parameters: Mapping[str, str]) -> dict[str, str]:
    return {name: value for name, value in parameters.items() if name != "text"}


def _as_typed(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)
