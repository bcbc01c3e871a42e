"""Rankings of the models that were evaluated on one dataset."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from polyshare.core.api import Evaluation, Leaderboard, Ranked, Ranking, Score
from polyshare.core.domain.assets import Caller, Kind
from polyshare.core.domain.program_scores import name_of
from polyshare.core.domain.scores import ERRORS, MAIN_METRICS, OF_POSITIVE, check_metric, merit
from polyshare.errors import Invalid
from polyshare.registry.context import Ports
from polyshare.registry.operations.evaluations.grants import find_evaluable
from polyshare.registry.operations.evaluations.missing_metric import why_missing
from polyshare.registry.operations.evaluations.views import MOST_LISTED, usable_on


def leaderboard(ports: Ports, caller: Caller, reference: str, metric: str = "") -> Leaderboard:
    """Rank the models that the caller can read. The default metric is accuracy, or r2. Raises NotFound, Invalid."""
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        dataset, _ = find_evaluable(connection, caller, reference, now)
        if dataset.kind != Kind.DATASET:
            raise Invalid(f"{reference} is no dataset: polyshare evaluations {reference} shows a model's scores")
        found = usable_on(connection, caller, dataset.id, now)
    readable = [one for one in found[:MOST_LISTED] if one.translation is not None and "model" not in one.erased]
    of_programs = [label for one in readable if one.scorer for label in one.scores]
    if metric and not any(_is_named(label, metric) for label in of_programs):
        check_metric(metric)
    rankings = [_ranking(comparable, metric) for comparable in _comparable(readable, metric)]
    rankings.sort(key=lambda ranking: (not _is_named(ranking.metric, metric), -len(ranking.places)))
    if metric and rankings and not _is_named(rankings[0].metric, metric):
        raise Invalid(f"no model has the metric {metric} on {dataset.reference}: {why_missing(readable[0], metric)}")
    hidden = sum(one.translation is None for one in found)
    return Leaderboard(dataset.reference, rankings, hidden, truncated=len(found) > MOST_LISTED)


def _comparable(newest_first: Iterable[Evaluation], wanted: str) -> list[list[Evaluation]]:
    """Group the evaluations that have the same labels, rows and metric.

    A group has only the newest evaluation of each translation.
    """
    newest: dict[object, Evaluation] = {}
    for one in newest_first:
        newest.setdefault((_basis(one), one.translation), one)
    groups: dict[object, list[Evaluation]] = {}
    for one in newest.values():
        metric = _metric(one, wanted)
        positive = one.positive if metric in OF_POSITIVE else None
        groups.setdefault((_basis(one), metric, positive, metric in _lower_is_better(one)), []).append(one)
    return list(groups.values())


def _basis(one: Evaluation) -> object:
    """A key that is equal for evaluations of the same task or scoring program, labels and rows."""
    task = one.scorer.hash if one.scorer else _metric(one, "")
    return task, one.target, one.rows, frozenset(one.reading.items())


def _is_named(metric: str, wanted: str) -> bool:
    return wanted in (metric, name_of(metric))


def _lower_is_better(one: Evaluation) -> Sequence[str]:
    return one.scorer.lower_labels if one.scorer else ERRORS


def _metric(one: Evaluation, wanted: str) -> str:
    """The metric by which an evaluation is ranked: the wanted one if it has that, or else its main one.

    Of a scoring program's scores, only those that were named as higher or lower is better can be ranked.
    """
    if one.scorer:
        return next((label for label in one.scorer.labels if _is_named(label, wanted)), one.scorer.labels[0])
    return next(name for name in (wanted, *MAIN_METRICS) if one.score(name))


def _ranking(comparable: list[Evaluation], wanted: str) -> Ranking:
    metric = _metric(comparable[0], wanted)
    lower = _lower_is_better(comparable[0])
    unranked = _places(comparable, metric)
    unranked.sort(key=lambda place: (-merit(metric, place.scores[metric].value, lower), place.evaluation.created))
    ranks: dict[float, int] = {}
    better: list[tuple[int, Score]] = []
    places: list[Ranked] = []
    left_out: list[Ranked] = []
    for place in unranked:
        if {"model", "source", "program"}.intersection(place.evaluation.revoked) or place.evaluation.trained_on:
            left_out.append(place)
            continue
        score = place.scores[metric]
        rank = ranks.setdefault(score.value, len(places) + 1)
        overlaps = {other_rank for other_rank, other in better if other_rank < rank and _overlap(score, other)}
        places.append(replace(place, rank=rank, overlaps=sorted(overlaps)))
        better.append((rank, score))
    return Ranking(metric, places + left_out, lower_is_better=metric in lower)


def _places(comparable: list[Evaluation], metric: str) -> list[Ranked]:
    """The entries of a ranking, still without ranks.

    Scores of different positive classes can't be compared, so they get no column.
    """
    has_one_positive = len({one.positive for one in comparable if one.positive}) <= 1
    places = []
    for evaluation in comparable:
        if ranked_score := evaluation.score(metric):
            scores = evaluation.scores | {metric: ranked_score}
            columns = {name: score for name, score in scores.items() if has_one_positive or name not in OF_POSITIVE}
            if evaluation.scorer:
                columns = {label: scores[label] for label in evaluation.scorer.labels}
            places.append(Ranked(None, replace(evaluation, scores=scores), scores=columns))
    return places


def _overlap(one: Score, other: Score) -> bool:
    if one.low is None or one.high is None or other.low is None or other.high is None:
        return False
    return one.low <= other.high and other.low <= one.high
