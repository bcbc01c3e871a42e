"""Checks how a request wants a dataset to be read, before a job has to."""

from __future__ import annotations

from collections.abc import Mapping

from polyshare.errors import Invalid
from polyshare.toolkit import evaluation_options


def check_parameters(parameters: Mapping[str, str]) -> None:
    """Raises Invalid for a parameter that the evaluator would refuse."""
    try:
        evaluation_options.check_parameters(parameters)
    except evaluation_options.Failure as failure:
        raise Invalid(str(failure)) from failure
