"""Parses and checks the options of an evaluation.

Most parameters say how to parse the dataset's files. The *rules* come from the model's certificate, and say how data
become the model's inputs.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from polyshare.toolkit.data.options import PARAMETERS as READER_PARAMETERS
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.rules import Rules
from polyshare.toolkit.inference.evaluation.failure import Failure, reported_as

# The data loader's other parameters only concern a training.
PARAMETERS = ("target", "task", "text", "drop", "numbers", "categories", "missing", "decimal", "dates", "prepared")
PARAMETERS_OF_DOUBTS = ("valid", "same_units", "span_gaps", "by_position", "zone", "midnight", "empty_rows")
PARAMETERS_OF_SCORES = ("positive", "time", "group")
PARAMETERS_OF_FILES = ("files", "sheet", "hidden_rows", "charset", "separator", "skip", "header")


@dataclass(frozen=True)
class ScoringRequest:
    """The options of one evaluation.

    `by` is the column whose groups get scores of their own. `least_rows` is the minimum number of rows. With `blind`,
    the model has no influence on the column of the labels, or on the rows that are scored.
    """

    rules: Rules
    parameters: Mapping[str, str]
    by: str | None
    least_rows: int
    blind: bool

    @classmethod
    def of(cls, document: Mapping[str, Any]) -> ScoringRequest:
        """From the JSON of the options. Raises Failure naming a parameter that is not allowed, or invalid."""
        parameters = {name: _as_typed(value) for name, value in document["parameters"].items()}
        check_parameters(parameters)
        return cls(document["rules"], parameters, document["by"], document["least_rows"], document["blind"])

    @property
    def declaration(self) -> dict[str, str]:
        """The parameter `prepared`, if it is set. No other one also applies to arrays, images and texts."""
        return {name: value for name, value in self.parameters.items() if name == "prepared"}

    @property
    def reading(self) -> dict[str, str]:
        """The parameters for the data loader."""
        return reading_of(self.parameters)

    @property
    def of_predictor(self) -> dict[str, str]:
        """The parameters for the predictor: those for the data loader, and `text`."""
        return {name: value for name, value in self.parameters.items() if name not in PARAMETERS_OF_SCORES}

    @property
    def positive(self) -> tuple[str, ...]:
        """The labels in the parameter `positive`."""
        return items_of(self.parameters["positive"]) if "positive" in self.parameters else ()

    @property
    def model_positive(self) -> str | None:
        """The positive class of the model's training, unless the request states one or is blind."""
        return None if self.positive or self.blind else self.rules.get("positive_class")

    @property
    def model_targets(self) -> list[str]:
        """The names of the model's targets, if it has several."""
        return list(self.rules.get("targets") or [])

    @property
    def is_task_decided(self) -> bool:
        """Whether the request states the task, or a built-in trainer chose it."""
        return "task" in self.parameters or bool(self.rules.get("reading") and not self.rules.get("window"))


def check_parameters(parameters: Mapping[str, str]) -> None:
    """Raises Failure naming a parameter that is unknown or invalid."""
    allowed = (*PARAMETERS, *PARAMETERS_OF_DOUBTS, *PARAMETERS_OF_FILES, *PARAMETERS_OF_SCORES)
    for name in parameters:
        if name not in allowed:
            raise Failure("data", f"an evaluation has no parameter {name!r}; use {', '.join(allowed)}")
    with reported_as("data"):
        Options.of(reading_of(parameters))
    items_of(parameters.get("positive", ""))


def items_of(text: str) -> tuple[str, ...]:
    """The items of a parameter such as a,b or ["a", "b"]. Raises Failure."""
    parse, rule = READER_PARAMETERS["drop"]
    try:
        return tuple(parse(text))
    except ValueError as error:
        raise Failure("data", f"{text!r} is not {rule}") from error


def reading_of(parameters: Mapping[str, str]) -> dict[str, str]:
    """The parameters of an evaluation that are for the data loader."""
    return {name: value for name, value in parameters.items() if name not in ("text", *PARAMETERS_OF_SCORES)}


def _as_typed(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)
