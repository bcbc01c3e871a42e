"""Rankings of the models that were evaluated on one dataset."""

from __future__ import annotations

from collections.abc import Iterable

from polyshare.api import Evaluation, Leaderboard, Ranked, Ranking, Score
from polyshare.catalogue.tables import assets
from polyshare.context import Ports
from polyshare.domain.assets import Caller, Kind, State
from polyshare.domain.scores import MAIN_METRICS, METRICS, merit
from polyshare.errors import Invalid
from polyshare.operations.evaluation_rule import has_input
from polyshare.operations.evaluations.grants import find_evaluable
from polyshare.operations.evaluations.views import MOST_LISTED, seen


def leaderboard(ports: Ports, caller: Caller, reference: str, metric: str = "") -> Leaderboard:
    """Rank the models that the caller can read. The default metric is accuracy, or r2. Raises NotFound, Invalid."""
    if metric not in ("", *METRICS):
        raise Invalid(f"unknown metric {metric[:50]!r}; supported: {', '.join(METRICS)}")
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        dataset, _ = find_evaluable(connection, caller, reference, now)
        if dataset.kind != Kind.DATASET:
            raise Invalid(f"{reference} is no dataset: polyshare evaluations {reference} shows a model's scores")
        usable = has_input(dataset.id), assets.c.state == State.EVALUATED, assets.c.revoked.is_(None)
        found = seen(connection, caller, usable, now, MOST_LISTED + 1)
    readable = [one for one in found[:MOST_LISTED] if one.translation is not None and "model" not in one.erased]
    rankings = [_ranking(comparable, metric) for comparable in _comparable(readable)]
    rankings.sort(key=lambda ranking: -len(ranking.places))
    if metric and rankings and metric not in [ranking.metric for ranking in rankings]:
        known = ", ".join(readable[0].scores)
        raise Invalid(f"no model has the metric {metric} on {dataset.reference}: sort by one of {known}")
    hidden = sum(one.translation is None for one in found)
    return Leaderboard(dataset.reference, rankings, hidden, truncated=len(found) > MOST_LISTED)


def _comparable(newest_first: Iterable[Evaluation]) -> list[list[Evaluation]]:
    """Groups of evaluations with the same metrics, labels and rows. Each has the newest one of a translation."""
    groups: dict[object, dict[str | None, Evaluation]] = {}
    for one in newest_first:
        key = tuple(one.scores), one.target, one.rows, frozenset(one.reading.items())
        groups.setdefault(key, {}).setdefault(one.translation, one)
    return [list(group.values()) for group in groups.values()]


def _ranking(comparable: list[Evaluation], wanted: str) -> Ranking:
    metric = next(name for name in (wanted, *MAIN_METRICS) if name in comparable[0].scores)
    ordered = sorted(comparable, key=lambda one: (-merit(metric, one.scores[metric].value), one.created))
    ranks: dict[float, int] = {}
    better: list[tuple[int, Score]] = []
    places: list[Ranked] = []
    for one in ordered:
        if "model" in one.revoked:
            continue
        score = one.scores[metric]
        rank = ranks.setdefault(score.value, len(places) + 1)
        overlaps = {other_rank for other_rank, other in better if other_rank < rank and _overlap(score, other)}
        places.append(Ranked(rank, one, sorted(overlaps)))
        better.append((rank, score))
    return Ranking(metric, places + [Ranked(None, one) for one in ordered if "model" in one.revoked])


def _overlap(one: Score, other: Score) -> bool:
    if one.low is None or one.high is None or other.low is None or other.high is None:
        return False
    return one.low <= other.high and other.low <= one.high
