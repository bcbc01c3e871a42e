"""How the scores of evaluations are compared, shown, and stored in a result's metadata.

An evaluation's *champion* is a second model, with which the evaluated model is compared.
"""

from __future__ import annotations

import math
import re
from collections.abc import Collection, Mapping, Sequence
from typing import TypeVar

import msgspec

from polyshare.core.domain.program_scores import is_label, read_program_scores
from polyshare.core.domain.selection import few
from polyshare.errors import Invalid

_T = TypeVar("_T")
MAIN_METRICS = ("accuracy", "r2")
ERRORS = ("mae", "rmse")  # in the unit of the labels; lower is better
OF_RANKING = ("roc_auc", "average_precision")  # they need the model's scores of the classes
OF_CLASS = ("recall", "precision")  # alone, of the positive class; else written as recall:CLASS
OF_POSITIVE = (*OF_CLASS, "average_precision")  # they depend on the choice of the positive class
METRICS = ("accuracy", "balanced_accuracy", "f1", *OF_RANKING, *OF_CLASS, "r2", *ERRORS)
PARTNER_METRICS = ("accuracy", "balanced_accuracy", "f1", *OF_RANKING, "r2", *ERRORS)
METRIC_NAMES = ", ".join([*METRICS, *(f"{name}:CLASS" for name in OF_CLASS)])  # for messages and help
FIELDS = {  # part of a score → its field in the metadata
    "value": "metric_{}",
    "baseline": "metric_{}_baseline",
    "low": "interval_{}_low",
    "high": "interval_{}_high",
    "previous": "metric_{}_previous",
}
POSITIVE = "positive_class"  # a field of a result, if the labels have two classes
CLASS = "scores_of_class_"  # with a number from 0: the field with the name, the rows and the scores of a class, as JSON
# Fields of an evaluation: how its dataset is related to the model's training data. The job compares the rows of those
# that are RELATED, and its result has the number of SEEN_ROWS. For others, the OVERLAP is all that is known.
OVERLAP, RELATED, SEEN_ROWS = "trained_on", "compared_with", "seen_rows"
EQUAL_ROWS = "equal_rows"  # in the place of SEEN_ROWS, if they are so few that they may be equal by chance
UNSEEN = "unseen_"  # begins the field of each metric on the other rows, if the model has seen some
COMMON = "on_common_rows"  # the field with a `CommonScores` as JSON, if the evaluation has a champion
KEPT_SCORES = "kept_scores"  # the overall scores that an erased evaluation keeps if they allowed an alias to move
UNSCORED = "unscored_files"  # the number of files that were left out of the scoring, if there are any
INHERITED = "inherited_"  # begins the field of each parameter of a training that changed the scored rows or labels
_LOWEST_ROUNDED_R2 = -1.0


class CommonScores(msgspec.Struct, frozen=True):
    """The scores of an evaluated model and of its champion, on the rows that neither has seen."""

    rows: int
    rival_seen: int  # the number of the dataset's rows that the champion has seen
    scores: dict[str, tuple[float, float]]  # by metric; empty if there are too few rows


def split_metric(metric: str) -> tuple[str, str | None]:
    """Splits a metric into its name and its class, if it has one: `recall:fault` gives recall and fault."""
    name, colon, label = metric.partition(":")
    return name, label if colon else None


def check_metric(metric: str) -> None:
    """Raises Invalid unless this is one of METRICS, or a metric of a class."""
    name, label = split_metric(metric)
    is_known = name in METRICS if label is None else name in OF_CLASS and bool(label)
    if not is_known:
        raise Invalid(f"unknown metric {metric[:50]!r}; supported: {METRIC_NAMES}")


def find_class(label: str, classes: Sequence[str]) -> int | None:
    """Returns the position of the class `label`, or None.

    Without an exact match, accepts the only class that differs just in letter case, or in zeros after the decimal
    point.
    """
    if label in classes:
        return classes.index(label)
    similar = [at for at, name in enumerate(classes) if _folded(name) == _folded(label)]
    return similar[0] if len(similar) == 1 else None


def find_metric(metric: str, scores: Mapping[str, _T]) -> _T | None:
    """The value for a metric as a requirement writes it, such as `f1` or `recall:Fault`."""
    name, label = split_metric(metric)
    if label is None:
        return scores.get(name)
    classes = [stored.removeprefix(f"{name}:") for stored in scores if stored.startswith(f"{name}:")]
    place = find_class(label, classes)
    return None if place is None else scores[f"{name}:{classes[place]}"]


def _folded(label: str) -> str:
    return re.sub(r"^(-?\d+)\.0*$", r"\1", label.strip().casefold())


def merit(metric: str, value: float, lower_is_better: Collection[str]) -> float:
    """A number that is larger for a better score."""
    return -value if metric in lower_is_better else value


def rounded(metric: str, value: float) -> float:
    """Rounds a score for a user who can't read the data.

    Errors and the scores of a user's program can have any scale, so they keep two significant digits. Other scores keep
    two decimals.
    """
    if metric in ERRORS or is_label(metric):
        return float(f"{value:.2g}")
    return round(max(value, _LOWEST_ROUNDED_R2), 2)


def read_scores(fields: Mapping[str, object]) -> dict[str, dict[str, float]]:
    """The parts of each score in a result's metadata. Huge numbers are stored as text."""
    found = {label: {"value": float(value)} for label, value in read_program_scores(fields).items()}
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
