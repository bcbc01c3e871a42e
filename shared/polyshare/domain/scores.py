"""How the scores of evaluations are compared, shown, and stored in a result's metadata."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence

from polyshare.domain.selection import few

MAIN_METRICS = ("accuracy", "r2")
ERRORS = ("mae", "rmse")  # in the unit of the labels; lower is better
METRICS = ("accuracy", "balanced_accuracy", "f1", "r2", *ERRORS)
FIELDS = {  # part of a score → its field in the metadata
    "value": "metric_{}",
    "baseline": "metric_{}_baseline",
    "low": "interval_{}_low",
    "high": "interval_{}_high",
}
OVERLAP = "trained_on"  # a field of an evaluation: how its dataset is related to the model's training data
INHERITED = "inherited_"  # begins the field of each parameter of a training that changed the scored rows or labels
_LOWEST_ROUNDED_R2 = -1.0


def merit(metric: str, value: float) -> float:
    """A number that is larger for a better score."""
    return -value if metric in ERRORS else value


def rounded(metric: str, value: float) -> float:
    """A score for somebody who can't read the data: two decimals, or two significant digits of an error."""
    if metric in ERRORS:
        return float(f"{value:.2g}")
    return round(max(value, _LOWEST_ROUNDED_R2), 2)


def read_scores(fields: Mapping[str, object]) -> dict[str, dict[str, float]]:
    """The parts of each score in a result's metadata. Huge numbers are stored as text."""
    found = {}
    for metric in METRICS:
        stored = {part: fields.get(field.format(metric)) for part, field in FIELDS.items()}
        if stored["value"] is not None:
            found[metric] = {part: float(str(value)) for part, value in stored.items() if value is not None}
    return found


def read_inherited(fields: Mapping[str, object]) -> dict[str, str]:
    """The parameters of the model's training that changed the scored rows or labels, from a result's metadata."""
    return {name.removeprefix(INHERITED): str(value) for name, value in fields.items() if name.startswith(INHERITED)}


def show_score(value: object) -> str:
    """A metric with four significant digits, or more if it would otherwise look perfect: 0.99997 is not 1."""
    if isinstance(value, bool) or not isinstance(value, int | float):
        return str(value)
    if 1000 <= abs(value) < 1e12:
        return f"{value:,.0f}"
    digits = math.ceil(-math.log10(1 - value)) + 1 if 0.9999 < value < 1 else 4
    return f"{value:.{digits}g}"


def show_ranks(ranks: Sequence[int]) -> str:
    """`rank 1`, or `ranks 1, 2`."""
    if not ranks:
        return ""
    return f"rank {ranks[0]}" if len(ranks) == 1 else f"ranks {few([str(rank) for rank in ranks])}"
