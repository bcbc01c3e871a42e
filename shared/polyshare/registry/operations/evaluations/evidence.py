"""Decides from a translation's evaluations whether it meets a requirement of an alias.

A requirement can set bounds on scores. With `no_worse`, it also compares the candidate with the *champion*: the last
usable version that had the alias. A row is *seen* if the model was trained on it.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal

import sqlalchemy as sa

from polyshare.core.advice import shell
from polyshare.core.api import Evaluate, Evaluation, Requirement, Scorer
from polyshare.core.domain.assets import Caller, State
from polyshare.core.domain.bounds import ScoreBound, read_bounds
from polyshare.core.domain.channels import CHAMPION, OF_SCORER
from polyshare.core.domain.program_scores import SEEN_FILES
from polyshare.core.domain.scores import (
    EQUAL_ROWS,
    ERRORS,
    OF_POSITIVE,
    OVERLAP,
    POSITIVE,
    SEEN_ROWS,
    UNSCORED,
    UNSEEN,
    find_metric,
    merit,
)
from polyshare.registry.catalogue.assets import Asset, find_asset, find_assets, get_asset
from polyshare.registry.catalogue.tables import aliases, assets, parents
from polyshare.registry.operations.access import find_where
from polyshare.registry.operations.evaluation_rule import HAS_INPUT, READABLE_EVALUATION, has_input, requested_by
from polyshare.registry.operations.evaluations import pins
from polyshare.registry.operations.evaluations.missing_metric import why_missing
from polyshare.registry.operations.evaluations.requirements import guarding_names
from polyshare.registry.operations.evaluations.views import common_scores, result_of, scorer_of, view_of
from polyshare.registry.operations.rule import translates
from polyshare.registry.operations.usable import is_usable


@dataclass(frozen=True, slots=True)
class Candidate:
    """A version, with the translation that an alias would serve. `translation` is None if no finished one exists."""

    model: Asset
    translation: Asset | None


@dataclass
class Shortfall(Exception):
    """Why a candidate doesn't meet a requirement, in words for the caller.

    It is `refuted` if scores show that, `pending` if an evaluation can still decide it, and otherwise `unproven`.
    """

    message: str
    kind: Literal["refuted", "pending", "unproven"] = "unproven"
    comparison: Evaluate | None = None  # the request that scores the candidate and the champion on the same rows


@dataclass(frozen=True, slots=True)
class _Scored:
    """A candidate's scores on the rows that it has not seen."""

    candidate: Candidate
    name: str  # of the candidate, for messages
    evaluation: Asset
    scores: Mapping[str, float]
    labels: tuple[object, ...]  # the labels' column, the number of rows, and the positive class if it matters
    is_shown: bool  # whether a message to the caller may contain the scores

    def show(self, metric: str, score: float) -> str:
        value = f" ({score:.6g})" if self.is_shown else ""
        return f"the {metric} of {self.name}{value}"


def shortfall(
    connection: sa.Connection,
    caller: Caller,
    requirement: Requirement,
    candidate: Candidate,
    now: float,
    alias: str | None = None,
) -> Shortfall | None:
    """Why a candidate doesn't meet a requirement; None if it does. `alias` defaults to that of the requirement."""
    champion = (
        champion_of(connection, candidate.model, alias or requirement.alias, now) if requirement.no_worse else None
    )
    try:
        _check(connection, caller, requirement, candidate, champion, now)
    except Shortfall as found:
        return found
    return None


def champion_of(connection: sa.Connection, model: Asset, alias: str, now: float) -> Candidate | None:
    """The version of the model's name that had the alias last, with the translation that the alias served.

    Removing the alias resets nothing. If the version or its pinned translation is recalled, its predecessor counts.
    """
    for current in find_assets(connection, _versions_with_alias(model, alias).where(assets.c.erased.is_(None))):
        if not is_usable(connection, current):
            continue
        pin = pins.last_pin(connection, current)
        if pin is None:
            return Candidate(current, pins.served_translation(connection, current, now))
        if pin.translation is not None and is_live(translation := get_asset(connection, pin.translation)):
            return Candidate(current, translation)
    return None


def is_champion_last_version(connection: sa.Connection, model: Asset, alias: str, now: float) -> bool:
    """Whether the champion is the last version that had the alias.

    False if no version has had the alias, or if the last one is recalled or erased.
    """
    champion = champion_of(connection, model, alias, now)
    return champion is not None and champion.model == find_asset(
        connection, _versions_with_alias(model, alias).limit(1)
    )


def _versions_with_alias(model: Asset, alias: str) -> sa.Select[Any]:
    """A query for the versions that have had the alias, the last one first."""
    move = aliases.c
    held = sa.select(assets).join(aliases, move.asset == assets.c.id)
    held = held.where(move.organisation == model.organisation, move.name == model.name)
    return held.where(move.alias.in_(guarding_names(alias)), ~move.removed).order_by(move.at.desc())


def is_live(asset: Asset | None) -> bool:
    return asset is not None and asset.revoked is None and asset.erased is None


def counting_evaluation(connection: sa.Connection, requirement: Requirement, translation: Asset) -> Asset | None:
    """The evaluation whose scores count for a requirement: the newest of those that found the most seen rows or files.

    An evaluation finds none if its requester can't read the training data, and its scores can then be too high.
    """

    def seen(evaluation: Asset) -> int:
        return seen_rows(evaluation) or int(result_of(evaluation).get(SEEN_FILES) or 0)

    return max(_evaluations(connection, requirement, translation), key=seen, default=None)


def seen_rows(evaluation: Asset) -> int:
    """The number of the scored rows that the model is known to have seen."""
    return int(result_of(evaluation).get(SEEN_ROWS) or 0)


def has_training_rows(evaluation: Asset) -> bool:
    """Whether a comparison must leave out some of the scored rows. It does so even if they may be equal by chance."""
    return bool(seen_rows(evaluation) or result_of(evaluation).get(EQUAL_ROWS))


def _check(
    connection: sa.Connection,
    caller: Caller,
    requirement: Requirement,
    candidate: Candidate,
    champion: Candidate | None,
    now: float,
) -> None:
    if not is_live(get_asset(connection, requirement.dataset_id)):
        raise Shortfall("that dataset was revoked or erased, so an admin must change the requirement", "pending")
    if requirement.scorer and not _has_live_files(connection, requirement.scorer):
        raise Shortfall("its scoring program was revoked or erased, so an admin must change the requirement", "pending")
    challenger = _scored(connection, caller, requirement, candidate, now)
    has_other_champion = champion is not None and champion.model.id != candidate.model.id
    bounded = [bound.metric for bound in _bounds(requirement)]
    _check_flaws(challenger, bounded if has_other_champion else [*bounded, *requirement.no_worse])
    for bound in _bounds(requirement):
        if not bound.holds_for(score := challenger.scores[bound.metric]):
            raise Shortfall(f"{challenger.show(bound.metric, score)} is not {bound.operator} {bound.value}", "refuted")
    if champion is None:
        return
    try:
        incumbent = _scored(connection, caller, requirement, champion, now)
    except Shortfall as lack:  # the champion may be unable to answer these rows
        raise Shortfall(lack.message) from lack
    _check_flaws(incumbent, [])
    if incumbent.labels != challenger.labels:
        raise Shortfall(f"{challenger.name} and {incumbent.name} were scored on different labels or rows")
    pairs = {metric: (challenger.scores[metric], incumbent.scores[metric]) for metric in requirement.no_worse}
    rows = ""
    if has_other_champion and (has_training_rows(challenger.evaluation) or has_training_rows(incumbent.evaluation)):
        pairs = _on_common_rows(connection, requirement, challenger, incumbent)
        rows = ", on the rows that neither has seen"
    lower = requirement.scorer.lower_labels if requirement.scorer else ERRORS
    for metric, (own, other) in pairs.items():
        if merit(metric, own, lower) < merit(metric, other, lower):
            worse = f"{challenger.show(metric, own)} is worse than {incumbent.show(metric, other)}"
            raise Shortfall(worse + rows, "refuted")


def _has_live_files(connection: sa.Connection, scorer: Scorer) -> bool:
    return all(is_live(get_asset(connection, asset)) for asset in (scorer.source, scorer.packages) if asset)


def _on_common_rows(
    connection: sa.Connection, requirement: Requirement, challenger: _Scored, incumbent: _Scored
) -> dict[str, tuple[float, float]]:
    """For each metric of `no_worse`, the scores of the candidate and the champion on the rows that neither has seen.

    Raises Shortfall if no evaluation has these scores.
    """
    own, champion = challenger.candidate.translation, incumbent.candidate.translation
    assert own is not None
    assert champion is not None
    request = Evaluate(
        model=own.id, dataset=requirement.dataset_id, against=champion.id, parameters=requirement.parameters
    )
    command = f"{_evaluate_command(requirement, challenger.name)} --against {incumbent.name}"
    overlap = f"the training data of {challenger.name} or {incumbent.name} have some of its rows"
    with_champion = sa.select(parents.c.asset).where(parents.c.parent == champion.id, parents.c.role == CHAMPION)
    comparisons = _evaluations(connection, requirement, own, assets.c.id.in_(with_champion))
    if not comparisons:
        raise Shortfall(f"{overlap}, so both must be scored on the others. Run: {command}", "pending", request)
    for evaluation in comparisons:
        common = common_scores(evaluation)
        assert common is not None
        if seen_rows(evaluation) < seen_rows(challenger.evaluation) or common.rival_seen < seen_rows(
            incumbent.evaluation
        ):
            continue  # its job didn't get all training data
        pairs = {metric: find_metric(metric, common.scores) for metric in requirement.no_worse}
        if lacking := [metric for metric, pair in pairs.items() if pair is None]:
            raise Shortfall(f"{overlap}, and the others give no {lacking[0]}. Require a dataset of new rows")
        return {metric: pair for metric, pair in pairs.items() if pair is not None}
    advice = f"Let a reader of their training data run {command}, or require a dataset of new rows"
    raise Shortfall(f"{overlap}, and it is not known on which. {advice}", comparison=request)


def _bounds(requirement: Requirement) -> list[ScoreBound]:
    return [bound for text in requirement.where for bound in read_bounds(text)]


def _scored(
    connection: sa.Connection, caller: Caller, requirement: Requirement, candidate: Candidate, now: float
) -> _Scored:
    """A candidate's scores for a requirement. Raises Shortfall if a required score is missing."""
    model, translation, name = candidate.model, candidate.translation, _name_of(connection, candidate, now)
    if translation is not None and not is_live(translation):
        raise Shortfall(
            f"the translation of {model.reference} was revoked or erased. Run polyshare translate {model.reference} "
            "--wait, and evaluate the new translation",
            "pending",
        )
    found = counting_evaluation(connection, requirement, translation) if translation else None
    command = _evaluate_command(requirement, name)
    if found is None:
        raise Shortfall(f"{name} has no evaluation yet that counts for this alias. Run: {command}", "pending")
    is_read = find_where(connection, caller, found.id, now, READABLE_EVALUATION) is not None
    is_shown = is_read or requirement.rounded_for in caller.organisations
    # A partner could find exact scores by trying bounds.
    view = view_of(connection, caller, found, now, for_partner=requirement.rounded_for is not None)
    metrics = [*(bound.metric for bound in _bounds(requirement)), *requirement.no_worse]
    _check_rows(view, model, metrics, is_shown=is_shown)
    if requirement.scorer is None:
        _check_target(connection, requirement, model, found)
    result = result_of(found)
    scores = {}
    for metric in metrics:
        if (score := view.score(metric)) is None:
            reason = why_missing(view, metric, command) if is_shown else f"ask a reader of the dataset to run {command}"
            raise Shortfall(f"{name} has no {metric}: {reason}")
        scores[metric] = float(str(result.get(UNSEEN + metric, score.value)))
    positive = result.get(POSITIVE) if _need_positive(requirement.no_worse) else None
    labels = result.get("target"), result.get("rows"), positive
    return _Scored(candidate, name, found, scores, labels, is_shown)


def _check_flaws(scored: _Scored, metrics: Sequence[str]) -> None:
    if flaw := _flaw(scored.evaluation, metrics):
        raise Shortfall(f"the evaluation of {scored.name} doesn't count: {flaw}")


def _flaw(evaluation: Asset, metrics: Sequence[str]) -> str:
    """Why the scores may be too high. A requirement that chooses its files accepts that some are not scored."""
    result = result_of(evaluation)
    if overlap := evaluation.fields.get(OVERLAP):
        return f"the model was trained on {overlap}, whose rows could not be compared. Require a dataset of new rows"
    if result.get(SEEN_FILES):
        return "the model was trained on some of its input files, so the scores are void. Require a dataset of new ones"
    if result.get(SEEN_ROWS) and not all(UNSEEN + metric in result for metric in metrics):
        return "the model was trained on scored rows, and the others give no score. Require a dataset of new rows"
    if result.get(UNSCORED) and "files" not in evaluation.parameters:
        return "some files were not scored. Correct them, or add --param files=PATTERN to the requirement"
    return ""


def _check_target(connection: sa.Connection, requirement: Requirement, model: Asset, evaluation: Asset) -> None:
    """Raises Shortfall if a model was scored on another column of labels than the first evaluated version.

    This applies only if the requirement doesn't name the column.
    """
    versions = sa.select(assets.c.id).where(assets.c.organisation == model.organisation, assets.c.name == model.name)
    translations = connection.scalars(sa.select(assets.c.id).where(translates(versions)))
    query = sa.select(assets).where(HAS_INPUT, has_input(requirement.dataset_id), assets.c.state == State.EVALUATED)
    earlier = find_assets(connection, query.order_by(assets.c.created), {"inputs": list(translations)})
    built_in = [one for one in earlier if is_live(one) and scorer_of(one) is None]
    first = next((one for one in built_in if one.parameters == evaluation.parameters), evaluation)
    if "target" not in evaluation.parameters and result_of(first).get("target") != result_of(evaluation).get("target"):
        raise Shortfall(
            f"{model.reference} and an earlier version were scored on different columns of labels. An admin must add "
            "--param target=COLUMN to the requirement"
        )


def _check_rows(view: Evaluation, model: Asset, metrics: Sequence[str], *, is_shown: bool) -> None:
    """Raises Shortfall if the model chose its own rows, labels or positive class, which could be easier ones."""
    chosen = dict(view.inherited)
    if not _need_positive(metrics):
        chosen.pop("positive", None)
    if chosen:
        flags = _as_flags(chosen) if is_shown else f"--param {', '.join(chosen)}"
        raise Shortfall(
            f"the training of {model.reference} chose the scored rows or labels, with {flags}. If that is right for "
            "this dataset, an admin must add it to the requirement. Then evaluate the model with it"
        )


def _need_positive(metrics: Sequence[str]) -> bool:
    return any(metric in OF_POSITIVE for metric in metrics)


def _evaluate_command(requirement: Requirement, name: str) -> str:
    command = shell.join(["polyshare", "evaluate", name, "--dataset", requirement.dataset, "--wait"])
    if requirement.scorer:
        return f"{command} --for-alias {requirement.alias}"
    return f"{command} {_as_flags(requirement.parameters)}".rstrip()


def _as_flags(parameters: Mapping[str, str]) -> str:
    return " ".join(f"--param {shell.quote(f'{name}={value}')}" for name, value in parameters.items())


def _evaluations(
    connection: sa.Connection, requirement: Requirement, translation: Asset, *conditions: sa.ColumnElement[bool]
) -> list[Asset]:
    """The finished evaluations of a translation that match a requirement, newest first.

    They must have the requirement's parameters, because others could choose easier labels or rows.
    """
    query = sa.select(assets).where(has_input(translation.id), has_input(requirement.dataset_id), *conditions)
    query = query.where(assets.c.state == State.EVALUATED, _is_scored_by(requirement.scorer))
    query = query.order_by(assets.c.created.desc())
    if requirement.rounded_for is not None:
        found = find_assets(connection, query.where(requested_by(requirement.rounded_for)))
    else:
        found = find_assets(connection, query)
        found = [evaluation for evaluation in found if evaluation.parameters == requirement.parameters]
    return list(filter(is_live, found))


def _is_scored_by(scorer: Scorer | None) -> sa.ColumnElement[bool]:
    """An SQL condition: the evaluation has this program, whose files are not revoked, or else the built-in metrics."""
    its_hash: sa.ColumnElement[str] = assets.c.request["scorer"]["hash"].as_string()
    if scorer is None:
        return its_hash.is_(None)
    link, source = parents.alias(), assets.alias()
    its_sources = link.c.asset == assets.c.id, link.c.role.in_(OF_SCORER), link.c.parent == source.c.id
    return (its_hash == scorer.hash) & ~sa.exists().where(*its_sources, source.c.revoked.is_not(None))


def _name_of(connection: sa.Connection, candidate: Candidate, now: float) -> str:
    """The reference with which `polyshare evaluate` scores the candidate."""
    served = pins.served_translation(connection, candidate.model, now)
    if candidate.translation is None or candidate.translation == served:
        return candidate.model.reference
    return candidate.translation.id
