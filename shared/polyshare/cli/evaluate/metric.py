"""The type of the options that name a metric."""

from __future__ import annotations

from typing import Any

import click

from polyshare.core.domain.program_scores import SCORE_NAME, name_of
from polyshare.core.domain.scores import METRICS, check_metric
from polyshare.errors import Invalid


class _Metric(click.Choice[str]):
    """One of the choices, which a shell can complete; a metric of a class, as in recall:fault; or a program's."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        if SCORE_NAME.fullmatch(name_of(value)):  # only the registry knows the scores of programs
            return str(value)
        try:
            check_metric(value)
        except Invalid as error:
            self.fail(error.message, param, ctx)
        return str(value)


METRIC = _Metric(METRICS)
