"""The type of the options that name a metric."""

from __future__ import annotations

from typing import Any

import click

from polyshare.core.domain.program_scores import SCORE_NAME, name_of
from polyshare.core.domain.scores import METRICS, check_metric
from polyshare.errors import Invalid


class _Metric(click.Choice[str]):
    """Accepts a built-in metric, a metric of one class such as recall:fault, or the name of a scoring program's score.

    The built-in metrics are the choices, so that a shell can complete them.
    """

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        if SCORE_NAME.fullmatch(name_of(value)):  # only the registry knows the scores of programs
            return str(value)
        try:
            check_metric(value)
        except Invalid as error:
            self.fail(error.message, param, ctx)
        return str(value)


METRIC = _Metric(METRICS)
