"""95% confidence intervals of the metrics in `scores`, for rows that are independent of each other.

All are formulas, so they need no random numbers and only one pass over the rows.
See docs/reference/score-methods.md.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from polyshare.toolkit.data.scores import ClassCounts, Finds, LabelledAnswers, ScoreCounts, share_above

Interval = tuple[float, float]

_Z = 1.959964  # the 97.5% quantile of the normal distribution
# A few rows understate their own spread, so it is blended with that of normal errors, which counts as this many rows.
_PRIOR_ROWS = 3
_NORMAL_VARIANCES = {"mae": math.pi / 2 - 1, "mse": 2.0, "r2": 4.0}  # of a row's term, relative to the mean


def intervals(answers: LabelledAnswers, values: Mapping[str, float]) -> dict[str, Interval]:
    """The interval of each metric. `values` are the metrics of these answers."""
    found = _of_classes(answers, values) if answers.classifies else _of_quantities(answers, values)
    return {name: _covering(one, (values[name], values[name])) for name, one in found.items()}  # despite rounding


def of_finds(finds: Finds) -> dict[str, Interval]:
    """The intervals of one class's recall and precision. If the class is never predicted, any precision is possible."""
    values = finds.metrics()
    found = {"recall": _wilson(values["recall"], finds.rows), "precision": (0.0, 1.0)}
    if finds.answers:
        found["precision"] = _wilson(values["precision"], finds.answers)
    return {name: _covering(one, (values[name], values[name])) for name, one in found.items()}


def _of_classes(answers: LabelledAnswers, values: Mapping[str, float]) -> dict[str, Interval]:
    tally = ClassCounts.of(answers.predicted, answers.true)
    found = {
        "accuracy": _wilson(values["accuracy"], len(answers.true)),
        "balanced_accuracy": _of_balanced_accuracy(tally, values["balanced_accuracy"]),
        "f1": _of_f1(tally, values["f1"]),
    }
    if "roc_auc" in values:
        found |= _of_rankings(list(answers.rankings()))
    if "recall" in values:
        found |= of_finds(Finds.of(answers.predicted, answers.true, answers.positive))
    return found


def _of_rankings(rankings: Sequence[ScoreCounts]) -> dict[str, Interval]:
    """The intervals of ROC AUC and average precision, averaged over the classes.

    Both metrics are treated as proportions. The average precision is a mean over the rows of its class.
    """
    values = [one.metrics() for one in rankings]
    areas, precisions = (np.array([one[name] for one in values]) for name in ("roc_auc", "average_precision"))
    effective_rows = np.array([_effective_rows(one, area) for one, area in zip(rankings, areas, strict=True)])
    members = np.array([one.members.sum() for one in rankings])
    # The classes share their rows. Two of them have the same mistakes, and many are almost independent.
    widening = math.sqrt(len(rankings) / max(len(rankings) - 1, 1))
    return {
        "roc_auc": _of_mean(areas, *_wilson(areas, effective_rows), widening),
        "average_precision": _of_mean(precisions, *_wilson(precisions, members), widening),
    }


def _effective_rows(ranking: ScoreCounts, area: float) -> float:
    """The number of rows on which a share varies as much as this ROC AUC.

    DeLong's variance needs no assumption, but it is too small if few rows are ranked wrongly. Then Newcombe's is used.
    """
    members, others = float(ranking.members.sum()), float(ranking.others.sum())
    spread = (1 - area) / (2 - area) + area / (1 + area)
    by_newcombe = members * others / (1 + ((members + others) / 2 - 1) * spread)
    of_members = np.average((1 - share_above(ranking.others) - area) ** 2, weights=ranking.members) / members
    of_others = np.average((share_above(ranking.members) - area) ** 2, weights=ranking.others) / others
    variance = float(of_members + of_others)
    if variance * by_newcombe <= area * (1 - area):
        return by_newcombe
    return area * (1 - area) / variance


def _of_balanced_accuracy(tally: ClassCounts, value: float) -> Interval:
    occurs = tally.rows > 0
    rows = tally.rows[occurs]
    recalls = tally.hits[occurs] / rows
    by_class = _of_mean(recalls, *_wilson(recalls, rows))
    effective_rows = len(rows) ** 2 / np.sum(1 / rows)
    return _covering(by_class, _wilson(value, effective_rows))  # `by_class` is too narrow for many tiny classes


def _of_f1(tally: ClassCounts, value: float) -> Interval:
    """The interval of the mean F1 of all classes.

    The F1 of a class is 2J / (1 + J), where J is the share of hits among the rows with that label or answer.
    """
    involved = tally.rows + tally.answers - tally.hits
    shares = tally.hits / involved
    scores, lows, highs = (2 * one / (1 + one) for one in (shares, *_wilson(shares, involved)))
    by_class = _of_mean(scores, lows, highs, _widening_of_f1(tally))
    return _covering(by_class, _wilson(value, tally.rows.sum()))


def _widening_of_f1(tally: ClassCounts) -> float:
    """The factor by which the mean varies more than for independent classes, since a mistake lowers two of them."""
    sizes = (tally.rows + tally.answers).astype(np.float64)
    errors = sizes - 2 * tally.hits
    gain_of_hit, loss_of_error = 2 * errors / sizes**2, 2 * tally.hits / sizes**2
    independent = np.sum(tally.hits * gain_of_hit**2 + errors * loss_of_error**2)
    if not independent:
        return math.sqrt(2)  # the largest factor
    shared = 2 * np.sum(loss_of_error[tally.mistakes].prod(axis=0))
    return math.sqrt(1 + shared / independent)


def _wilson(share: Any, rows: Any) -> tuple[Any, Any]:
    """Wilson's interval of a share, or of an array of shares."""
    weight = _Z**2 / rows
    centre = (share + weight / 2) / (1 + weight)
    half = np.sqrt(weight * share * (1 - share) + weight**2 / 4) / (1 + weight)
    return np.maximum(centre - half, 0), np.minimum(centre + half, 1)


def _of_mean(shares: np.ndarray, lows: np.ndarray, highs: np.ndarray, widening: float = 1) -> Interval:
    """The interval of a mean, from the intervals of its terms (the method of variance estimates recovery)."""
    below, above = (widening * math.hypot(*(ends - shares)) / len(shares) for ends in (lows, highs))
    mean = float(np.mean(shares))
    return max(mean - below, 0), min(mean + above, 1)


def _of_quantities(answers: LabelledAnswers, values: Mapping[str, float]) -> dict[str, Interval]:
    """The intervals of a regression's metrics, by the delta method on the logarithms of MAE, MSE and 1 - R²."""
    errors = np.abs(np.asarray(answers.predicted, np.float64) - answers.true)
    if not errors.any():
        return {name: (values[name], values[name]) for name in ("r2", "mae", "rmse")}
    squares = _relative_squares(errors)
    mae_factor = _factor(errors / errors.mean(), _NORMAL_VARIANCES["mae"])
    rmse_factor = math.sqrt(_factor(squares, _NORMAL_VARIANCES["mse"]))
    r2_factor = 1.0  # if all labels are equal, R² is only a convention
    if np.ptp(answers.true):
        deviations = _relative_squares(answers.true - answers.true.mean())
        r2_factor = _factor(squares - deviations, _NORMAL_VARIANCES["r2"])
    unexplained = 1 - values["r2"]
    return {
        "r2": (1 - unexplained * r2_factor, 1 - unexplained / r2_factor),
        "mae": (values["mae"] / mae_factor, values["mae"] * mae_factor),
        "rmse": (values["rmse"] / rmse_factor, values["rmse"] * rmse_factor),
    }


def _relative_squares(values: np.ndarray) -> np.ndarray:
    """The squares, scaled so that their mean is 1."""
    squares = (values / np.abs(values).max()) ** 2
    return np.asarray(squares / squares.mean())


def _factor(terms: np.ndarray, normal_variance: float) -> float:
    """The factor between a metric and the ends of its interval. `terms` are the rows' effects on its logarithm."""
    freedom = len(terms) - 1 + _PRIOR_ROWS
    variance = (np.var(terms) * len(terms) + _PRIOR_ROWS * normal_variance) / freedom
    return math.exp(_student(freedom) * math.sqrt(variance / len(terms)))


def _student(freedom: int) -> float:
    """The 97.5% quantile of Student's t distribution, by the first terms of its Cornish-Fisher expansion."""
    return _Z + (_Z**3 + _Z) / (4 * freedom) + (5 * _Z**5 + 16 * _Z**3 + 3 * _Z) / (96 * freedom**2)


def _covering(first: Interval, second: Interval) -> Interval:
    return float(min(first[0], second[0])), float(max(first[1], second[1]))
