"""Compares the evaluations of a translation with a requirement."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import sqlalchemy as sa

from polyshare.advice import shell
from polyshare.api import Evaluation, Requirement
from polyshare.catalogue.assets import Asset, find_assets, get_asset
from polyshare.catalogue.tables import aliases, assets
from polyshare.domain.assets import Caller, State
from polyshare.domain.bounds import ScoreBound, read_bounds
from polyshare.domain.scores import OF_POSITIVE, OVERLAP, POSITIVE, SEEN_ROWS, UNSCORED, UNSEEN, merit
from polyshare.errors import Conflict
from polyshare.operations.access import find_where
from polyshare.operations.evaluation_rule import HAS_INPUT, READABLE_EVALUATION, has_input, requested_by
from polyshare.operations.evaluations import pins
from polyshare.operations.evaluations.missing_metric import why_missing
from polyshare.operations.evaluations.requirements import guarding_names
from polyshare.operations.evaluations.views import result_of, view_of
from polyshare.operations.rule import translates
from polyshare.operations.usable import is_usable


@dataclass(frozen=True, slots=True)
class Candidate:
    """A version, with the translation that an alias would serve. None if the version has no finished one."""

    model: Asset
    translation: Asset | None


@dataclass(frozen=True, slots=True)
class _Scored:
    """A candidate's scores, as a requirement compares them."""

    name: str  # of the candidate, for messages
    scores: Mapping[str, float]
    labels: tuple[object, ...]  # their column, their number, and the positive class if a compared metric needs it
    is_shown: bool  # whether a message to the caller may contain the scores
    flaw: str  # why the scores may be too high; empty if there is no such reason

    def show(self, metric: str) -> str:
        value = f" ({self.scores[metric]:.6g})" if self.is_shown else ""
        return f"the {metric} of {self.name}{value}"


def shortfall(
    connection: sa.Connection,
    caller: Caller,
    requirement: Requirement,
    candidate: Candidate,
    now: float,
    alias: str | None = None,
) -> str | None:
    """Why a candidate fails a requirement, in words for the caller. `alias` defaults to that of the requirement."""
    rival = rival_of(connection, candidate.model, alias or requirement.alias, now) if requirement.no_worse else None
    try:
        _check(connection, caller, requirement, candidate, rival, now)
    except Conflict as error:
        return error.message
    return None


def rival_of(connection: sa.Connection, model: Asset, alias: str, now: float) -> Candidate | None:
    """The version of the model's name that had the alias last, with the translation that the alias served.

    Removing the alias resets nothing. If that version or its pinned translation is recalled, the one before counts.
    """
    move = aliases.c
    held = sa.select(assets).join(aliases, move.asset == assets.c.id)
    held = held.where(move.organisation == model.organisation, move.name == model.name)
    held = held.where(move.alias.in_(guarding_names(alias)), ~move.removed)
    for holder in find_assets(connection, held.where(assets.c.erased.is_(None)).order_by(move.at.desc())):
        if not is_usable(connection, holder):
            continue
        pin = pins.last_pin(connection, holder)
        if pin is None:
            return Candidate(holder, pins.served_translation(connection, holder, now))
        if pin.translation is not None and is_live(translation := get_asset(connection, pin.translation)):
            return Candidate(holder, translation)
    return None


def is_live(asset: Asset | None) -> bool:
    return asset is not None and asset.revoked is None and asset.erased is None


def _check(
    connection: sa.Connection,
    caller: Caller,
    requirement: Requirement,
    candidate: Candidate,
    rival: Candidate | None,
    now: float,
) -> None:
    if not is_live(get_asset(connection, requirement.dataset_id)):
        raise Conflict("that dataset was revoked or erased, so an admin must change the requirement")
    challenger = _scored(connection, caller, requirement, candidate, now)
    if challenger.flaw:
        raise Conflict(f"the evaluation of {challenger.name} doesn't count: {challenger.flaw}")
    for bound in _bounds(requirement):
        if not bound.holds_for(challenger.scores[bound.metric]):
            raise Conflict(f"{challenger.show(bound.metric)} is not {bound.operator} {bound.value}")
    if rival is None:
        return
    incumbent = _scored(connection, caller, requirement, rival, now)
    if incumbent.labels != challenger.labels:
        raise Conflict(f"{challenger.name} and {incumbent.name} were scored on different labels or rows")
    for metric in requirement.no_worse:
        if merit(metric, challenger.scores[metric]) < merit(metric, incumbent.scores[metric]):
            raise Conflict(f"{challenger.show(metric)} is worse than {incumbent.show(metric)}")


def _bounds(requirement: Requirement) -> list[ScoreBound]:
    return [bound for text in requirement.where for bound in read_bounds(text)]


def _scored(
    connection: sa.Connection, caller: Caller, requirement: Requirement, candidate: Candidate, now: float
) -> _Scored:
    """Raises Conflict if the candidate lacks a score that is required."""
    model, translation, name = candidate.model, candidate.translation, _name_of(connection, candidate, now)
    if translation is not None and not is_live(translation):
        raise Conflict(
            f"the translation of {model.reference} was revoked or erased. Run polyshare translate {model.reference} "
            "--wait, and evaluate the new translation"
        )
    found = _evaluation(connection, requirement, translation) if translation else None
    command = _evaluate_command(requirement, name)
    if found is None:
        raise Conflict(f"{name} has no evaluation yet that counts for this alias. Run: {command}")
    is_read = find_where(connection, caller, found.id, now, READABLE_EVALUATION) is not None
    is_shown = is_read or requirement.rounded_for in caller.organisations
    # A partner could find exact scores by trying bounds.
    view = view_of(connection, caller, found, now, for_partner=requirement.rounded_for is not None)
    metrics = [*(bound.metric for bound in _bounds(requirement)), *requirement.no_worse]
    _check_rows(view, model, metrics, is_shown=is_shown)
    _check_target(connection, requirement, model, found)
    result = result_of(found)
    scores = {}
    for metric in metrics:
        if (score := view.score(metric)) is None:
            reason = why_missing(view, metric, command) if is_shown else f"ask a reader of the dataset to run {command}"
            raise Conflict(f"{name} has no {metric}: {reason}")
        scores[metric] = float(str(result.get(UNSEEN + metric, score.value)))
    positive = result.get(POSITIVE) if _need_positive(requirement.no_worse) else None
    labels = result.get("target"), result.get("rows"), positive
    return _Scored(name, scores, labels, is_shown, _flaw(found, metrics))


def _flaw(evaluation: Asset, metrics: Sequence[str]) -> str:
    """A requirement that chooses its files accepts that some of them are not scored."""
    result = result_of(evaluation)
    if overlap := evaluation.fields.get(OVERLAP):
        return f"the model was trained on {overlap}, whose rows could not be compared. Require a dataset of new rows"
    if result.get(SEEN_ROWS) and not all(UNSEEN + metric in result for metric in metrics):
        return "the model was trained on scored rows, and the others give no score. Require a dataset of new rows"
    if result.get(UNSCORED) and "files" not in evaluation.parameters:
        return "some files were not scored. Correct them, or add --param files=PATTERN to the requirement"
    return ""


def _check_target(connection: sa.Connection, requirement: Requirement, model: Asset, evaluation: Asset) -> None:
    """Unless the requirement names the column of the labels, the first evaluated version decides it for all."""
    versions = sa.select(assets.c.id).where(assets.c.organisation == model.organisation, assets.c.name == model.name)
    translations = connection.scalars(sa.select(assets.c.id).where(translates(versions)))
    query = sa.select(assets).where(HAS_INPUT, has_input(requirement.dataset_id), assets.c.state == State.EVALUATED)
    earlier = find_assets(connection, query.order_by(assets.c.created), {"inputs": list(translations)})
    first = next((one for one in earlier if is_live(one) and one.parameters == evaluation.parameters), evaluation)
    if "target" not in evaluation.parameters and result_of(first).get("target") != result_of(evaluation).get("target"):
        raise Conflict(
            f"{model.reference} and an earlier version were scored on different columns of labels. An admin must add "
            "--param target=COLUMN to the requirement"
        )


def _check_rows(view: Evaluation, model: Asset, metrics: Sequence[str], *, is_shown: bool) -> None:
    """Raises Conflict if the model chose its own rows, labels or positive class, which could be easier ones."""
    chosen = dict(view.inherited)
    if not _need_positive(metrics):
        chosen.pop("positive", None)
    if chosen:
        flags = _as_flags(chosen) if is_shown else f"--param {', '.join(chosen)}"
        raise Conflict(
            f"the training of {model.reference} chose the scored rows or labels, with {flags}. If that is right for "
            "this dataset, an admin must add it to the requirement. Then evaluate the model with it"
        )


def _need_positive(metrics: Sequence[str]) -> bool:
    return any(metric in OF_POSITIVE for metric in metrics)


def _evaluate_command(requirement: Requirement, name: str) -> str:
    command = shell.join(["polyshare", "evaluate", name, "--dataset", requirement.dataset, "--wait"])
    return f"{command} {_as_flags(requirement.parameters)}".rstrip()


def _as_flags(parameters: Mapping[str, str]) -> str:
    return " ".join(f"--param {shell.quote(f'{name}={value}')}" for name, value in parameters.items())


def _evaluation(connection: sa.Connection, requirement: Requirement, translation: Asset) -> Asset | None:
    """The newest one that counts. Other parameters could choose easier labels or rows."""
    query = sa.select(assets).where(has_input(translation.id), has_input(requirement.dataset_id))
    query = query.where(assets.c.state == State.EVALUATED).order_by(assets.c.created.desc())
    if requirement.rounded_for is not None:
        found = find_assets(connection, query.where(requested_by(requirement.rounded_for)))
    else:
        found = find_assets(connection, query)
        found = [evaluation for evaluation in found if evaluation.parameters == requirement.parameters]
    return next(filter(is_live, found), None)


def _name_of(connection: sa.Connection, candidate: Candidate, now: float) -> str:
    """The reference with which `polyshare evaluate` scores the candidate."""
    served = pins.served_translation(connection, candidate.model, now)
    if candidate.translation is None or candidate.translation == served:
        return candidate.model.reference
    return candidate.translation.id
