"""The options of an evaluation."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from polyshare.data.options import Options
from polyshare.inference.evaluation.failure import Failure, reported_as

# The reader's other parameters choose rows, or only concern a training.
BLIND_PARAMETERS = ("target", "task", "text", "drop", "numbers", "charset", "separator", "decimal", "dates")
PARAMETERS = (*BLIND_PARAMETERS, "header")  # scores with and without the first row would reveal that row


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
        allowed = BLIND_PARAMETERS if document["blind"] else PARAMETERS
        for name in parameters:
            if name not in allowed:
                usable = ", ".join(allowed)
                raise Failure("data", f"an evaluation scores all rows, and has no parameter {name!r}; use {usable}")
        request = cls(document["rules"], parameters, document["by"], document["least_rows"], document["blind"])
        with reported_as("data"):
            Options.of(request.reading)
        return request

    @property
    def reading(self) -> dict[str, str]:
        """The parameters that the reader of files knows."""
        return {name: value for name, value in self.parameters.items() if name != "text"}


def _as_typed(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)
