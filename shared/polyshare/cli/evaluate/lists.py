"""The commands `polyshare evaluations` and `polyshare leaderboard`, which list and rank existing evaluations."""

from __future__ import annotations

from contextlib import suppress

import click

from polyshare.cli.evaluate.metric import METRIC
from polyshare.cli.evaluate.scorer import describe
from polyshare.cli.evaluate.scores import interval, model_of, print_evaluation, value_of
from polyshare.cli.output import Output, cut, echo, fields, following, heading, table, when, with_json
from polyshare.core.api import Evaluation, EvaluationGrant, Evaluations, Leaderboard, Ranked, Ranking, Scorer
from polyshare.core.domain.assets import Reference
from polyshare.core.domain.program_scores import name_of
from polyshare.core.domain.scores import METRIC_NAMES, OF_CLASS, show_ranks, show_score
from polyshare.errors import Invalid, NotFound


@click.command()
@click.argument("ref")
@with_json
def evaluations(out: Output, ref: str) -> None:
    """List the evaluations of a model, or on a dataset. With an evaluation's UUID, show its details."""
    with out.client() as client:
        with suppress(Invalid, NotFound):
            if Reference.parse(ref).id:
                one = client.evaluation(ref)
                out.answer(one, lambda: print_evaluation(one))
                return
        found = client.evaluations(ref)
    out.answer(found, lambda: _print_list(found))


@click.command()
@click.argument("dataset")
@click.option(
    "--sort",
    type=METRIC,
    metavar="METRIC",
    help=f"One of {METRIC_NAMES}; or a program's named score.  [default: accuracy, r2, or the first named score]",
)
@with_json
def leaderboard(out: Output, dataset: str, sort: str | None) -> None:
    """Rank the models that you can read by their scores on one dataset."""
    with out.client() as client:
        found = client.leaderboard(dataset, sort=sort)
    out.answer(found, lambda: _print_leaderboard(found, sort))


def _print_list(found: Evaluations) -> None:
    if found.grant:
        _print_grant(found.grant)
    rows = [
        (model_of(one), one.dataset, outcome(one), one.requested_by, when(one.created), one.id)
        for one in found.evaluations
    ]
    if rows:
        table(["MODEL", "DATASET", "SCORES", "REQUESTED BY", "TIME", "ID"], rows)
    else:
        echo("no evaluations")
    if found.truncated:
        cut(f"only the newest {len(rows):,} evaluations are listed")


def _print_grant(grant: EvaluationGrant) -> None:
    echo(f"You can evaluate on this dataset, but not read it: {grant.used} of {grant.terms.evaluations} are used.")
    fields([("until", grant.expires and when(grant.expires)), *grant.terms.parameters.items()])
    if grant.terms.scorer:
        echo(f"The owner's scoring program gives you {', '.join(grant.terms.scorer.labels)}.")
    if grant.terms.columns:
        table(["COLUMN", "TYPE"], list(grant.terms.columns.items()))
    echo()


def outcome(found: Evaluation) -> str:
    brief = {metric: score for metric, score in found.scores.items() if metric not in OF_CLASS}
    if found.scorer:
        brief = {label: score for label, score in brief.items() if label in found.scorer.labels}
    scores = ", ".join(f"{metric} {show_score(score.value)}" for metric, score in brief.items())
    options = [f"{name}={value}" for name, value in (found.inherited | found.parameters).items()]
    if found.by:
        options.append(f"by {found.by}")
    return "; ".join([scores or found.state, *options, *_remarks(found)])


def _remarks(found: Evaluation) -> list[str]:
    remarks = [f"{part} REVOKED" for part in found.revoked] + [f"{part} erased" for part in found.erased]
    if found.trained_on:
        remarks.append(f"{'VOID: ' if found.scorer else ''}trained on {found.trained_on}")
    elif found.warnings:
        remarks.append(f"WARNING: see polyshare evaluations {found.id}")
    return remarks


def _print_leaderboard(found: Leaderboard, sort: str | None) -> None:
    for ranking in found.rankings:
        _print_ranking(found.dataset, ranking)
        if sort not in (None, ranking.metric, name_of(ranking.metric)):
            echo(f"These evaluations have no {sort}, so they are ranked by {ranking.metric}.")
    if not found.rankings:
        echo(f"no model that you can read has scores on {found.dataset}")
        following(f"polyshare evaluate MODEL --dataset {found.dataset} --wait")
    if found.hidden:
        echo(f"Evaluations of models that you can't read ({found.hidden}): polyshare evaluations {found.dataset}")
    if found.truncated:
        cut("only the newest evaluations are ranked")


def _print_ranking(dataset: str, ranking: Ranking) -> None:
    first = ranking.places[0].evaluation
    facts = ["rounded scores"] if first.rounded else [f"{first.rows:,} rows"]
    if first.target:
        facts.append(f"labels in {first.target}")
    facts += [f"{name}={value}" for name, value in first.reading.items()]
    positives = {place.evaluation.positive for place in ranking.places if place.evaluation.positive}
    if len(positives) == 1 and "positive" not in first.reading:
        facts.append(f"positive class {positives.pop()}")
    heading(f"{dataset}: {', '.join(facts)}")
    if first.scorer:
        _print_program_ranking(ranking, first.scorer)
        return
    others = [metric for metric in ranking.columns if metric != ranking.metric]
    rows = [_place(place, ranking.metric, others) for place in ranking.places]
    if not first.rounded:
        trivial = [show_score(ranking.columns[metric].baseline) for metric in (ranking.metric, *others)]
        rows.append(["", "(baseline)", trivial[0], "", *trivial[1:], ""])
    table(["RANK", "MODEL", ranking.metric, "95% INTERVAL", *others, ""], rows)


def _print_program_ranking(ranking: Ranking, scorer: Scorer) -> None:
    """Print a ranking by the scores of a user's scoring program, which have neither intervals nor baselines."""
    echo(f"scoring program: {describe(scorer)}; {'lower' if ranking.lower_is_better else 'higher'} is better")
    labels = list(ranking.columns)
    rows = []
    for place in ranking.places:
        scores = [value_of(place.scores.get(label)) for label in labels]
        rows.append([place.rank or "–", model_of(place.evaluation), *scores, "; ".join(_remarks(place.evaluation))])
    table(["RANK", "MODEL", *labels, ""], rows)


def _place(place: Ranked, metric: str, others: list[str]) -> list[object]:
    found, remarks = place.evaluation, _remarks(place.evaluation)
    if place.overlaps:
        remarks.append(f"its interval overlaps with {show_ranks(place.overlaps)}")
    more = [value_of(place.scores.get(other)) for other in others]
    scores = show_score(found.scores[metric].value), interval(found.scores[metric]), *more
    return [place.rank or "–", model_of(found), *scores, "; ".join(remarks)]
