"""Requirements of aliases: the scores that a version needs on a dataset before an alias can point to it.

Each row of `requirements` is a change. The newest one for an alias and a dataset holds.
"""

from __future__ import annotations

import math
import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import sqlalchemy as sa

from polyshare.api import Evaluation, Require, Requirement, Unrequire
from polyshare.catalogue.assets import Asset, find_asset, find_assets, get_asset
from polyshare.catalogue.tables import aliases, assets, requirements
from polyshare.context import Ports
from polyshare.domain import decoding
from polyshare.domain.assets import Caller, Kind, Role, State, alias_reference
from polyshare.domain.bounds import ScoreBound, read_bounds
from polyshare.domain.foreign_aliases import STAGE_PREFIX
from polyshare.domain.scores import PARTNER_METRICS, check_metric, merit
from polyshare.errors import Conflict, Forbidden, Invalid, NotFound
from polyshare.operations import journal
from polyshare.operations.access import chosen_translation, current_aliases, note
from polyshare.operations.documents import REQUIREMENT
from polyshare.operations.evaluation_rule import has_input, reads_evaluation, requested_by
from polyshare.operations.evaluations.grants import find_evaluable
from polyshare.operations.evaluations.missing_metric import why_missing
from polyshare.operations.evaluations.parameters import check_parameters
from polyshare.operations.evaluations.views import result_of, view_of

REQUIRED = "requirement"  # a change in the journal
_later = requirements.alias()
_SAME = [_later.c[name] == requirements.c[name] for name in ("organisation", "name", "alias", "dataset")]
HOLDS = requirements.c.terms.is_not(None) & ~sa.exists().where(*_SAME, _later.c.at > requirements.c.at)


@dataclass(frozen=True, slots=True)
class _Scored:
    """A version's scores, as a requirement compares them."""

    model: Asset
    scores: Mapping[str, float]
    labels: tuple[object, object]  # their column and their number
    is_shown: bool  # whether a message to the caller may contain the scores

    def show(self, metric: str) -> str:
        value = f" ({self.scores[metric]:.6g})" if self.is_shown else ""
        return f"the {metric} of {self.model.reference}{value}"


def require(connection: sa.Connection, ports: Ports, caller: Caller, model: Asset, body: Require) -> None:
    """Set the requirement of an alias on one dataset. The model and its aliases must be locked. Raises Invalid."""
    bounds = [bound for text in body.where for bound in read_bounds(text)]
    if not bounds and not body.no_worse:
        raise Invalid("a requirement needs a bound, such as --where 'f1>=0.9', or a metric for --no-worse")
    for metric in body.no_worse:
        check_metric(metric)
    check_parameters(body.parameters)
    dataset, grant = find_evaluable(connection, caller, body.dataset, ports.clock.now(), model.organisation)
    if dataset.kind != Kind.DATASET:
        raise Invalid(f"{body.dataset} is {dataset.kind.with_article}, not a dataset")
    if dataset.state != State.REGISTERED or dataset.revoked or dataset.erased:
        raise Conflict(f"{body.dataset} is unfinished, revoked or erased: choose another version")
    if grant and body.parameters:
        raise Invalid(f"the owner of {body.dataset} chooses how it is read: leave out the parameters")
    metrics = {*(bound.metric for bound in bounds), *body.no_worse}
    if grant and not metrics.issubset(PARTNER_METRICS):
        raise Invalid(f"you can't read {body.dataset}, so you get only these metrics: {', '.join(PARTNER_METRICS)}")
    terms = {
        "dataset": dataset.reference,
        "where": list(map(str, bounds)),
        "no_worse": body.no_worse,
        "parameters": body.parameters,
        "rounded_for": grant.organisation if grant else None,
    }
    _change(connection, ports, caller, model, body.alias, dataset.id, terms)


def unrequire(connection: sa.Connection, ports: Ports, caller: Caller, model: Asset, body: Unrequire) -> None:
    """Remove an alias's requirements, or those on one dataset. Locks as for `require`. Raises NotFound."""
    found = [one for one in requirements_of(connection, model) if one.alias == body.alias]
    if body.dataset is not None:
        found = [one for one in found if body.dataset in (one.dataset_id, one.dataset, one.dataset.partition("@")[0])]
    if not found:
        raise NotFound(f"{alias_reference(model, body.alias)} has no such requirement: see alias list")
    for one in found:
        _change(connection, ports, caller, model, body.alias, one.dataset_id, None)


def requirements_of(connection: sa.Connection, model: Asset) -> list[Requirement]:
    """Those of all aliases of a model's name."""
    query = sa.select(requirements).where(*_of_name(model), HOLDS).order_by(requirements.c.alias, requirements.c.at)
    return [
        decoding.convert(
            {**row.terms, "alias": row.alias, "dataset_id": row.dataset, "by": row.by, "at": row.at}, Requirement
        )
        for row in connection.execute(query)
    ]


def restore(connection: sa.Connection, model: Asset, change: Mapping[str, Any]) -> None:
    """Insert a change from its journal entry."""
    values = {"asset": model.id, "organisation": model.organisation, "name": model.name}
    connection.execute(requirements.insert().values(**values, **{name: change[name] for name in REQUIREMENT}))


def check_requirements(connection: sa.Connection, caller: Caller, model: Asset, alias: str, now: float) -> None:
    """Raises Conflict unless the model can get the alias."""
    guarded = _guarded(alias)
    for requirement in requirements_of(connection, model):
        if requirement.alias not in guarded:
            continue
        try:
            _check(connection, caller, requirement, model, _last_holder(connection, model, guarded), now)
        except Conflict as error:
            name = alias_reference(model, alias)
            raise Conflict(f"{name} has a requirement on {requirement.dataset}: {error.message}") from error


def check_new_translation(connection: sa.Connection, caller: Caller, model: Asset) -> None:
    """Raises Forbidden if a publisher would replace the evaluated translation that a guarded alias serves."""
    required = {requirement.alias for requirement in requirements_of(connection, model)}
    if not required or caller.role(model.organisation) == Role.ADMIN:
        return
    for move in current_aliases(connection, [model.id]):
        if required.intersection(_guarded(move.alias)):
            raise Forbidden(
                f"{model.reference} has the alias {move.alias}, which requires an evaluation: "
                "only an admin can replace its translation"
            )


def _guarded(alias: str) -> list[str]:
    """The aliases whose requirements apply to this one. MLflow prefers stage.production to production."""
    return [alias, alias.removeprefix(STAGE_PREFIX)]


def _last_holder(connection: sa.Connection, model: Asset, names: list[str]) -> Asset | None:
    """The usable version that got one of these aliases last. Removing an alias or revoking a version resets nothing."""
    move = aliases.c
    held = sa.select(assets).join(aliases, move.asset == assets.c.id)
    held = held.where(move.organisation == model.organisation, move.name == model.name, move.alias.in_(names))
    usable = held.where(~move.removed, assets.c.revoked.is_(None), assets.c.erased.is_(None))
    return find_asset(connection, usable.order_by(move.at.desc()).limit(1))


def _check(
    connection: sa.Connection, caller: Caller, requirement: Requirement, model: Asset, rival: Asset | None, now: float
) -> None:
    if not _is_usable(get_asset(connection, requirement.dataset_id)):
        raise Conflict("that dataset was revoked or erased, so an admin must change the requirement")
    candidate = _scored(connection, caller, requirement, model, now)
    for bound in _bounds(requirement):
        if not bound.holds_for(candidate.scores[bound.metric]):
            raise Conflict(f"{candidate.show(bound.metric)} is not {bound.operator} {bound.value}")
    if not requirement.no_worse or rival is None:
        return
    incumbent = _scored(connection, caller, requirement, rival, now)
    if incumbent.labels != candidate.labels:
        raise Conflict(f"{model.reference} and {rival.reference} were scored on different labels or rows")
    for metric in requirement.no_worse:
        if merit(metric, candidate.scores[metric]) < merit(metric, incumbent.scores[metric]):
            raise Conflict(f"{candidate.show(metric)} is worse than {incumbent.show(metric)}")


def _bounds(requirement: Requirement) -> list[ScoreBound]:
    return [bound for text in requirement.where for bound in read_bounds(text)]


def _scored(connection: sa.Connection, caller: Caller, requirement: Requirement, model: Asset, now: float) -> _Scored:
    """The scores of the translation that the alias would serve. Raises Conflict if it lacks one that is required."""
    found = _evaluation(connection, requirement, model, now)
    command = _evaluate_command(requirement, model)
    if found is None:
        raise Conflict(f"{model.reference} has no evaluation with the required options. Run: {command}")
    is_read = connection.scalar(sa.select(assets.c.id).where(assets.c.id == found.id, reads_evaluation(caller, now)))
    is_shown = is_read is not None or requirement.rounded_for in caller.organisations
    # A partner could find exact scores by trying bounds.
    view = view_of(connection, caller, found, now, for_partner=requirement.rounded_for is not None)
    _check_rows(view, model, is_shown=is_shown)
    scores = {}
    for metric in (*(bound.metric for bound in _bounds(requirement)), *requirement.no_worse):
        if (score := view.score(metric)) is None:
            reason = why_missing(view, metric, command) if is_shown else f"ask a reader of the dataset to run {command}"
            raise Conflict(f"{model.reference} has no {metric}: {reason}")
        scores[metric] = score.value
    result = result_of(found)
    return _Scored(model, scores, (result.get("target"), result.get("rows")), is_shown)


def _check_rows(view: Evaluation, model: Asset, *, is_shown: bool) -> None:
    """Raises Conflict if the model chose its own rows or labels, which could be easier ones."""
    if view.inherited:
        flags = _as_flags(view.inherited) if is_shown else f"--param {', '.join(view.inherited)}"
        raise Conflict(
            f"the training of {model.reference} chose the scored rows or labels, with {flags}. If that is right for "
            "this dataset, an admin must add it to the requirement. Then evaluate the model with it"
        )


def _evaluate_command(requirement: Requirement, model: Asset) -> str:
    command = shlex.join(["polyshare", "evaluate", model.reference, "--dataset", requirement.dataset, "--wait"])
    return f"{command} {_as_flags(requirement.parameters)}".rstrip()


def _as_flags(parameters: Mapping[str, str]) -> str:
    return " ".join(f"--param {shlex.quote(f'{name}={value}')}" for name, value in parameters.items())


def _evaluation(connection: sa.Connection, requirement: Requirement, model: Asset, now: float) -> Asset | None:
    """The newest one that counts. Other parameters could choose easier labels or rows."""
    registrant = Caller(model.owner, {model.organisation: Role.READER})
    translation = chosen_translation(connection, registrant, model, now)
    if translation is None or not _is_usable(get_asset(connection, translation)):
        return None
    query = sa.select(assets).where(has_input(translation), has_input(requirement.dataset_id))
    query = query.where(assets.c.state == State.EVALUATED).order_by(assets.c.created.desc())
    if requirement.rounded_for is not None:
        found = find_assets(connection, query.where(requested_by(requirement.rounded_for)))
    else:
        found = find_assets(connection, query)
        found = [evaluation for evaluation in found if evaluation.parameters == requirement.parameters]
    return next(filter(_is_usable, found), None)


def _is_usable(asset: Asset) -> bool:
    return asset.revoked is None and asset.erased is None


def _of_name(model: Asset) -> list[sa.ColumnElement[bool]]:
    return [requirements.c.organisation == model.organisation, requirements.c.name == model.name]


def _change(
    connection: sa.Connection,
    ports: Ports,
    caller: Caller,
    model: Asset,
    alias: str,
    dataset: str,
    terms: Mapping[str, Any] | None,
) -> None:
    now = ports.clock.now()
    last = connection.scalar(sa.select(sa.func.max(requirements.c.at)).where(*_of_name(model))) or 0.0
    at = max(now, math.nextafter(last, math.inf))  # machines' clocks differ
    change = {"alias": alias, "dataset": dataset, "terms": terms, "by": caller.subject, "at": at}
    restore(connection, model, change)
    action = "remove requirement" if terms is None else "require"
    note(connection, caller, action, model, now, detail={"alias": alias, "dataset": dataset, **(terms or {})})
    journal.append(connection, ports, model.id, REQUIRED, change)
