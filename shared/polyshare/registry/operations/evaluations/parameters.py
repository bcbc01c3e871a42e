"""Checks the parameters that say how an evaluation parses its dataset, before a job starts."""

from __future__ import annotations

from collections.abc import Mapping

from polyshare.errors import Invalid
from polyshare.toolkit import inference


def check_parameters(parameters: Mapping[str, str]) -> None:
    """Raises Invalid for a parameter that the evaluator would refuse."""
    try:
        inference.check_parameters(parameters)
    except inference.Failure as failure:
        raise Invalid(str(failure)) from failure
