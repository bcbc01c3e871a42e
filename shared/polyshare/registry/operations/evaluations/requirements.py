"""Requirements of aliases: the scores that a version needs on a dataset before an alias can point to it.

Each row of `requirements` is a change. The newest one for an alias and a dataset holds. The demand for approvals and
the limit on the age of an origin's proof are rows of their own, so that they outlast a change of the dataset.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare.core.api import Require, Requirement, Scorer, Unrequire
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Caller, Kind, State, alias_reference
from polyshare.core.domain.bounds import ScoreBound, check_built_in, read_bounds
from polyshare.core.domain.foreign_aliases import STAGE_PREFIX
from polyshare.core.domain.scores import PARTNER_METRICS, check_metric
from polyshare.errors import Conflict, Invalid, NotFound
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.moves import current_aliases
from polyshare.registry.catalogue.tables import requirements
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.access import hold_source
from polyshare.registry.operations.audit import note
from polyshare.registry.operations.evaluations.grants import find_evaluable, grant_for_partner
from polyshare.registry.operations.evaluations.required_classes import check_classes, scored_classes
from polyshare.registry.operations.journal.changes import RequirementSet

_APPROVAL, _ORIGIN = "approval", "origin"  # values of the column `dataset` in those two kinds of rows
_later = requirements.alias()
_SAME = [_later.c[name] == requirements.c[name] for name in ("organisation", "name", "alias", "dataset")]
HOLDS = requirements.c.terms.is_not(None) & ~sa.exists().where(*_SAME, _later.c.at > requirements.c.at)
_NAMED = requirements.c.organisation == sa.bindparam("organisation"), requirements.c.name == sa.bindparam("name")
_OF_NAME = sa.select(requirements).where(*_NAMED, HOLDS).order_by(requirements.c.alias, requirements.c.at)
_LAST_CHANGE = sa.select(sa.func.max(requirements.c.at)).where(*_NAMED)


def require(
    connection: sa.Connection, ports: Ports, caller: Caller, model: Asset, body: Require, classes: Sequence[str]
) -> None:
    """Set an alias's requirement on one dataset, or demand approvals. The model and its aliases must be locked.

    `classes` are those of the model, if they are known. The request's scoring program must be pinned. Raises Invalid.
    """
    if body.dataset is not None:
        _require_scores(connection, ports, caller, model, body, classes)
    elif body.where or body.no_worse or body.parameters or body.scorer or not (body.approval or body.max_origin_age):
        raise Invalid(
            "a requirement needs the dataset of its scores, or must demand only an approval or a recent origin"
        )
    if body.max_origin_age:
        _change(connection, ports, caller, model, body.alias, _ORIGIN, {"max_origin_age": body.max_origin_age})
    if body.approval:
        _change(connection, ports, caller, model, body.alias, _APPROVAL, {})


def _require_scores(
    connection: sa.Connection, ports: Ports, caller: Caller, model: Asset, body: Require, classes: Sequence[str]
) -> None:
    assert body.dataset is not None
    bounds = [bound for text in body.where for bound in read_bounds(text)]
    if not bounds and not body.no_worse:
        raise Invalid('a requirement needs a bound, such as --where "f1>=0.9", or a metric for --no-worse')
    dataset, grant = find_evaluable(connection, caller, body.dataset, ports.clock.now(), model.organisation)
    if dataset.kind != Kind.DATASET:
        raise Invalid(f"{body.dataset} is {dataset.kind.with_article}, not a dataset")
    if dataset.state != State.REGISTERED or dataset.revoked or dataset.erased:
        raise Conflict(f"{body.dataset} is unfinished, revoked or erased: choose another version")
    hold_source(connection, dataset.id)
    if grant and body.parameters:
        raise Invalid(f"the owner of {body.dataset} chooses how it is read: leave out the parameters")
    if grant and body.scorer:
        raise Invalid(f"the owner of {body.dataset} chooses its scoring program: leave it out")
    terms: dict[str, Any] = {
        "dataset": dataset.reference,
        "where": list(map(str, bounds)),
        "no_worse": body.no_worse,
        "parameters": body.parameters,
        "rounded_for": grant.organisation if grant else None,
    }
    scorer = grant_for_partner(grant).terms.scorer if grant else body.scorer
    if scorer:
        terms |= _terms_of_scorer(scorer, bounds, body.no_worse)
    else:
        metrics = _built_in_metrics(bounds, body.no_worse)
        if grant and not metrics.issubset(PARTNER_METRICS):
            raise Invalid(f"you can't read {body.dataset}, so you get only these metrics: {', '.join(PARTNER_METRICS)}")
        labels = scored_classes(connection, caller, model, dataset, body.parameters, ports.clock.now())
        check_classes(metrics, body.parameters, model, classes, dataset, labels)
    _change(connection, ports, caller, model, body.alias, dataset.id, terms)


def _built_in_metrics(bounds: Sequence[ScoreBound], no_worse: Sequence[str]) -> set[str]:
    """The metrics that a requirement names. Raises Invalid for one that is not built in."""
    for bound in bounds:
        check_built_in(bound)
    for metric in no_worse:
        check_metric(metric)
    return {*(bound.metric for bound in bounds), *no_worse}


def _terms_of_scorer(scorer: Scorer, bounds: Sequence[ScoreBound], no_worse: Sequence[str]) -> dict[str, Any]:
    """A requirement's terms for a scoring program, with the full label of each score.

    Raises Invalid for a score that was not named as higher or lower is better.
    """

    def label(metric: str) -> str:
        found = metric if metric in scorer.labels else scorer.label(metric)
        if found not in scorer.labels:
            raise Invalid(
                f"the scoring program has the named scores {', '.join(scorer.names)}, but not {metric[:80]!r}. "
                "Whoever chooses the program names them, with --higher-is-better or --lower-is-better"
            )
        return found

    return {
        "where": [str(replace(bound, metric=label(bound.metric))) for bound in bounds],
        "no_worse": list(map(label, no_worse)),
        "scorer": msgspec.to_builtins(scorer),
    }


def unrequire(connection: sa.Connection, ports: Ports, caller: Caller, model: Asset, body: Unrequire) -> None:
    """Remove an alias's requirements, or only the named ones. Locks as for `require`. Raises NotFound."""
    ends_all = body.dataset is None and not body.approval and not body.max_origin_age
    ended = []
    for one in requirements_of(connection, model):
        is_named = body.dataset in (one.dataset_id, one.dataset, one.dataset.partition("@")[0])
        if one.alias == body.alias and (ends_all or is_named):
            ended.append(one.dataset_id)
    if (ends_all or body.approval) and body.alias in needing_approval(connection, model):
        ended.append(_APPROVAL)
    if (ends_all or body.max_origin_age) and body.alias in max_origin_ages(connection, model):
        ended.append(_ORIGIN)
    if not ended:
        raise NotFound(f"{alias_reference(model, body.alias)} has no such requirement: see alias list")
    for dataset in ended:
        _change(connection, ports, caller, model, body.alias, dataset, None)


def requirements_of(connection: sa.Connection, model: Asset) -> list[Requirement]:
    """The required scores of all aliases of a model's name."""
    return [
        decoding.convert(
            {**row.terms, "alias": row.alias, "dataset_id": row.dataset, "by": row.by, "at": row.at}, Requirement
        )
        for row in connection.execute(_OF_NAME, _of_name(model))
        if row.dataset not in (_APPROVAL, _ORIGIN)
    ]


def needing_approval(connection: sa.Connection, model: Asset) -> list[str]:
    """The aliases of a model's name that demand approvals."""
    return [row.alias for row in connection.execute(_OF_NAME, _of_name(model)) if row.dataset == _APPROVAL]


def max_origin_ages(connection: sa.Connection, model: Asset) -> dict[str, int]:
    """The greatest age in seconds that the proof from a delivery's origin may have, for each alias that limits it."""
    rows = connection.execute(_OF_NAME, _of_name(model))
    return {row.alias: row.terms["max_origin_age"] for row in rows if row.dataset == _ORIGIN}


def demands_approval(connection: sa.Connection, model: Asset, alias: str) -> bool:
    return any(name in guarding_names(alias) for name in needing_approval(connection, model))


def is_guarded(connection: sa.Connection, model: Asset, alias: str) -> bool:
    """Whether an alias has any requirement."""
    return any(row.alias in guarding_names(alias) for row in connection.execute(_OF_NAME, _of_name(model)))


def requirements_for(connection: sa.Connection, model: Asset, alias: str) -> list[Requirement]:
    """The requirements that apply to one alias of a model's name."""
    return [found for found in requirements_of(connection, model) if found.alias in guarding_names(alias)]


def guarded_aliases(connection: sa.Connection, model: Asset) -> list[str]:
    """The aliases that point to this version and have a requirement."""
    if model.kind.noun != "model" or model.name is None:
        return []
    required = {row.alias for row in connection.execute(_OF_NAME, _of_name(model))}
    if not required:
        return []
    held = [move.alias for move in current_aliases(connection, [model.id])]
    return sorted(alias for alias in held if required.intersection(guarding_names(alias)))


def guarding_names(alias: str) -> list[str]:
    """The aliases whose requirements apply to this one. MLflow prefers stage.production to production."""
    return [alias, alias.removeprefix(STAGE_PREFIX)]


def _of_name(model: Asset) -> dict[str, str | None]:
    return {"organisation": model.organisation, "name": model.name}


def _change(
    connection: sa.Connection,
    ports: Ports,
    caller: Caller,
    model: Asset,
    alias: str,
    dataset: str,
    terms: dict[str, Any] | None,
) -> None:
    now = ports.clock.now()
    last = connection.scalar(_LAST_CHANGE, _of_name(model)) or 0.0
    at = max(now, math.nextafter(last, math.inf))  # machines' clocks differ
    change = RequirementSet(at=at, alias=alias, dataset=dataset, terms=terms, by=caller.subject)
    action = "remove requirement" if terms is None else "require"
    note(connection, caller, action, model, now, detail={"alias": alias, "dataset": dataset, **(terms or {})})
    journal.record(connection, ports, model, change)
