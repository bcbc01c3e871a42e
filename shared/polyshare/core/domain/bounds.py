"""Parses the bounds on scores that an alias can require of a model, such as `f1>=0.9` or `recall:fault>0.8`."""

from __future__ import annotations

import math
import operator
import re
from dataclasses import dataclass

from polyshare.core.domain.conditions import MAX_CONDITIONS
from polyshare.core.domain.scores import ERRORS, check_metric
from polyshare.errors import Invalid

_OPERATORS = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
# The name of a class can contain operators and commas, as >50K does. So a bound ends with its number.
_BOUND = re.compile(r"\s*(?P<metric>.+?)\s*(?P<operator>[<>]=?)\s*(?P<value>[-+]?\.?\d[\d.eE+-]*)\s*(,\s*|$)")


@dataclass(frozen=True, slots=True)
class ScoreBound:
    metric: str
    operator: str
    value: str

    def __str__(self) -> str:
        return f"{self.metric}{self.operator}{self.value}"

    def holds_for(self, score: float) -> bool:
        return bool(_OPERATORS[self.operator](score, float(self.value)))


def read_bounds(text: str) -> list[ScoreBound]:
    """Read bounds that are separated by commas, whatever their metrics are. Raises Invalid."""
    found, start = [], 0
    while start < len(text):
        match = _BOUND.match(text, start)
        if match is None:
            raise Invalid(f"{text[start:][:100]!r} is not a bound: write f1>=0.9, with one of {' '.join(_OPERATORS)}")
        found.append(_checked(ScoreBound(match["metric"], match["operator"], match["value"])))
        start = match.end()
    if len(found) > MAX_CONDITIONS:
        raise Invalid(f"where has {len(found)} parts: at most {MAX_CONDITIONS} are supported")
    return found


def check_built_in(bound: ScoreBound) -> None:
    """Raises Invalid unless a built-in metric can have this bound."""
    check_metric(bound.metric)
    if bound.metric not in ERRORS and float(bound.value) > 1:
        raise Invalid(f"{bound.metric} is at most 1: write 90% as 0.9")


def _checked(bound: ScoreBound) -> ScoreBound:
    try:
        value = float(bound.value)
    except ValueError:
        value = math.nan
    if not math.isfinite(value):
        raise Invalid(f"{bound.metric} {bound.operator} needs a number, not {bound.value!r}")
    return bound
