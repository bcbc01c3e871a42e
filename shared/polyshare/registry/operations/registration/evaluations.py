"""Requests for evaluations. An evaluation is a job whose inputs are a translation and a dataset.

The job also gets the datasets of the model's training, to count the scored rows that the model has seen. The source
and the packages of a scoring program are inputs too.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from functools import partial
from typing import Any

import rfc8785
import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.api import Evaluate, EvaluationGrant, Registration, Scorer
from polyshare.core.domain.assets import COMPLETE, Action, Caller, Kind, Role, State
from polyshare.core.domain.channels import CHAMPION, CHAMPION_TRAINED, CODE, PACKAGES, TEST, TRAINED, TRANSLATION
from polyshare.core.domain.evaluation import SCORER_OPTIONS
from polyshare.core.domain.job_request import EVALUATION_SCHEMA, EvaluationRequest, ScorerRequest
from polyshare.core.domain.manifest import Manifest
from polyshare.core.domain.scores import OVERLAP, RELATED
from polyshare.errors import Conflict, Forbidden, Invalid, NotFound
from polyshare.registry.catalogue.assets import Asset, find_assets, get_asset
from polyshare.registry.catalogue.locks import lock
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import organisation_of
from polyshare.registry.operations.audit import note
from polyshare.registry.operations.evaluation_rule import READABLE_EVALUATION, has_input, requested_by
from polyshare.registry.operations.evaluations.grants import count_used, find_evaluable
from polyshare.registry.operations.evaluations.parameters import check_parameters
from polyshare.registry.operations.evaluations.pins import chosen_translation, newest_translation
from polyshare.registry.operations.evaluations.requirements import requirements_for
from polyshare.registry.operations.evaluations.training_data import training_data
from polyshare.registry.operations.registration import job_limits
from polyshare.registry.operations.registration.declare import Declaration, commitment_of, declare, usable_parent
from polyshare.registry.operations.registration.environments import check_published
from polyshare.registry.operations.registration.scorers import pin_scorer
from polyshare.registry.operations.rule import ACKNOWLEDGED, PARTNER, caller_values, models_of
from polyshare.runner.translation import GATE

_DECISIVE = ("schema", "environment", "inputs", "parameters", "by", "least_rows", "blind")  # fields of a request


def evaluate(ports: Ports, caller: Caller, body: Evaluate) -> tuple[str, bool]:
    """Queue an evaluation. Returns its id, and False if an equal one already existed. A failed one is repeated.

    Raises NotFound, Invalid, Conflict if the model has no finished translation, and Forbidden if a grant is used up.
    """
    check_parameters(body.parameters)
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        translation = _translation(connection, caller, body.model, body.allow_revoked, now)
        dataset, grant = _dataset(connection, caller, body, now)
        if body.for_alias is not None and grant is None:  # a grant's terms are the only choice
            body = _as_required(connection, caller, body, body.for_alias, translation, dataset)
    scorer = grant.terms.scorer if grant else _own_scorer(ports, caller, body)
    with ports.catalogue.reading() as connection:
        trained = training_data(connection, caller, translation, dataset, now, compares=grant is None)
        inputs = {TRANSLATION: translation, TEST: dataset}
        if scorer:
            inputs |= _scorer_inputs(connection, scorer, is_of_grant=grant is not None)
        inputs |= {f"{TRAINED}{number}": one for number, one in enumerate(trained.compared, 1)}
        if body.against is not None:
            inputs |= _champion_inputs(connection, caller, body.against, inputs, body.allow_revoked, now)
        limits = job_limits.requested(connection, ports.settings, body, [one.id for one in inputs.values()])
        request = _request(body, inputs, grant, limits, scorer)
        pair = assets.c.kind == Kind.EVALUATION, has_input(translation.id), has_input(dataset.id)
        # Counted first, so that an evaluation that is acknowledged meanwhile is found by its number or in `shown`.
        count = sa.select(sa.func.count()).select_from(assets).where(*pair, ACKNOWLEDGED)
        earlier = connection.execute(count).scalar_one()
        is_shown = requested_by(grant.organisation) if grant else READABLE_EVALUATION
        query = sa.select(assets).where(*pair, is_shown, assets.c.record.is_not(None))
        shown = find_assets(connection, query, caller_values(caller, now))
    for other in shown:
        if _answers(other, request):
            return other.id, False

    check_published(ports.settings, request["environment"])
    check_published(ports.settings, request.get("scorer_environment", ""))
    fields: dict[str, Any] = {"environment": request["environment"]}
    if trained.other_relation:
        fields[OVERLAP] = trained.other_relation
    if trained.compared_relation:
        fields[RELATED] = trained.compared_relation
    if grant:  # the dataset's organisation stores it, because even the size of its files is not for the partner
        organisation, fields[PARTNER] = dataset.organisation, grant.organisation
    else:
        organisation = organisation_of(caller, body.organisation)
    choices: list[Any] = [translation.id, dataset.id, organisation, fields.get(PARTNER), *map(request.get, _DECISIVE)]
    choices += [request.get(name) for name in SCORER_OPTIONS if name in request]
    declaration = Declaration(
        Kind.EVALUATION,
        Registration(organisation=organisation),
        Manifest(()),
        [(one.id, role) for role, one in inputs.items()],
        request,
        job=Action.EVALUATE,
        fields=fields,
        # Concurrent requests get the same asset. The number keeps later ones from getting a failed evaluation.
        once=f"evaluate:{hashlib.sha256(rfc8785.dumps(choices)).hexdigest()}:{earlier}",
        admit=partial(_use_grant, caller, dataset, grant, now) if grant else None,
    )
    return declare(ports, caller, declaration, None).id, True


def _translation(connection: sa.Connection, caller: Caller, model: str, allow_revoked: bool, now: float) -> Asset:
    """The named translation, or the one that stands for the named model."""
    found = usable_parent(connection, caller, model, None, now, allow_revoked)
    if found.kind.noun == "model":
        if found.state not in COMPLETE:
            raise Conflict(f"{model} is {found.state}: wait until it is trained", unfinished=True)
        chosen = chosen_translation(connection, caller, found, now).translation
        if chosen is None:  # a version whose alias has a requirement serves its first translation only after this
            chosen = newest_translation(connection, caller, found, now)
        if chosen is None:
            raise Conflict(f"{model} has no ONNX translation yet: translate it", unfinished=True)
        found = usable_parent(connection, caller, chosen, None, now, allow_revoked, allow_failed=True)
    if found.kind != Kind.TRANSLATION:
        raise Invalid(f"{model} is {found.kind.with_article}: only models and their translations are evaluated")
    if found.state == State.FAILED:
        raise Conflict(f"the ONNX translation of {model} failed: see polyshare status {found.id}")
    if found.state != State.TRANSLATED:
        raise Conflict(f"the ONNX translation of {model} is {found.state}: wait for it", unfinished=True)
    return found


def _champion_inputs(
    connection: sa.Connection, caller: Caller, against: str, own: Mapping[str, Asset], allow_revoked: bool, now: float
) -> dict[str, Asset]:
    """The inputs for a comparison, by role: the other model's translation (the *champion*), and its training data."""
    champion = _translation(connection, caller, against, allow_revoked, now)
    if champion.id == own[TRANSLATION].id:
        raise Invalid(f"{against} is the evaluated model itself: compare it with another one")
    trained = training_data(connection, caller, champion, own[TEST], now, compares=True)
    return {CHAMPION: champion} | {f"{CHAMPION_TRAINED}{number}": one for number, one in enumerate(trained.compared, 1)}


def _dataset(
    connection: sa.Connection, caller: Caller, body: Evaluate, now: float
) -> tuple[Asset, EvaluationGrant | None]:
    """The dataset, and the caller's grant to evaluate if they can't read it."""
    dataset, grant = find_evaluable(connection, caller, body.dataset, now, body.organisation)
    if grant is None:
        return usable_parent(connection, caller, body.dataset, Kind.DATASET, now, body.allow_revoked), None
    organisation_of(caller, grant.organisation, role=Role.PUBLISHER)
    if body.by is not None or body.parameters:
        raise Forbidden(f"only readers of {body.dataset} can group its rows, or choose how it is read")
    if body.scorer is not None:
        raise Forbidden(f"the owner of {body.dataset} chooses its scoring program: evaluate without one")
    if body.against is not None:
        raise Forbidden(f"only readers of {body.dataset} can compare two models on it")
    if dataset.revoked is not None:
        raise Conflict(f"{body.dataset} is revoked: ask its owner for another version")
    return dataset, grant


def _as_required(
    connection: sa.Connection, caller: Caller, body: Evaluate, alias: str, translation: Asset, dataset: Asset
) -> Evaluate:
    """The request with the terms of an alias's requirement. Only members of the model's organisation see those."""
    if body.parameters or body.scorer:
        raise Invalid(f"the requirement of {alias} has the parameters and the scoring program: leave them out")
    model = models_of(connection, [translation])[translation.id]
    required = requirements_for(connection, model, alias) if caller.role(model.organisation) else []
    for requirement in required:
        if requirement.dataset_id == dataset.id and requirement.rounded_for is None:
            return replace(body, parameters=requirement.parameters, scorer=requirement.scorer)
    raise NotFound(f"the alias {alias} of {body.model} has no requirement on {dataset.reference}: see alias list")


def _own_scorer(ports: Ports, caller: Caller, body: Evaluate) -> Scorer | None:
    if body.scorer is None:
        return None
    if body.by is not None or body.against is not None:
        raise Invalid("only the built-in metrics have --by and --against: leave them out with a scoring program")
    return pin_scorer(ports, caller, body.scorer, allow_revoked=body.allow_revoked)


def _scorer_inputs(connection: sa.Connection, scorer: Scorer, *, is_of_grant: bool) -> dict[str, Asset]:
    """The source and the packages of a pinned program, by role."""
    ids = {CODE: scorer.source, PACKAGES: scorer.packages}
    found = {role: get_asset(connection, asset) for role, asset in ids.items() if asset}
    if is_of_grant and any(asset.revoked or asset.erased for asset in found.values()):
        raise Conflict("the dataset's scoring program is revoked or erased: ask its owner to share the dataset again")
    return found


def _request(
    body: Evaluate,
    inputs: Mapping[str, Asset],
    grant: EvaluationGrant | None,
    limits: dict[str, float],
    scorer: Scorer | None,
) -> EvaluationRequest:
    """The job's request, to which the evaluation's record commits."""
    # Imported here because it loads httpx, which slows the start of a function.
    from polyshare.runner.sandbox import resolve_environment

    request: EvaluationRequest = {
        "schema": EVALUATION_SCHEMA,
        "environment": resolve_environment(GATE),
        "inputs": {role: commitment_of(one) for role, one in inputs.items()},
        "parameters": grant.terms.parameters if grant else body.parameters,
        "by": body.by,
        "least_rows": grant.terms.least_rows if grant else 1,
        "blind": grant is not None,
        "limits": limits,
        "allow_revoked": body.allow_revoked,
    }
    if scorer:
        request["scorer"] = _scorer_request(scorer)
        request["scorer_environment"] = resolve_environment(scorer.image)
    return request


def _scorer_request(scorer: Scorer) -> ScorerRequest:
    assert scorer.hash is not None
    return {
        "hash": scorer.hash,
        "program": scorer.program,
        "image": scorer.image,
        "parameters": scorer.parameters,
        "model_inputs": scorer.model_inputs,
        "higher_is_better": scorer.higher_is_better,
        "lower_is_better": scorer.lower_is_better,
    }


def _answers(earlier: Asset, request: EvaluationRequest) -> bool:
    """Whether an earlier evaluation is usable, and was requested in the same way."""
    if earlier.state == State.FAILED or earlier.erased or earlier.revoked:
        return False
    requested = earlier.evaluation_request
    decisive = (*_DECISIVE, *SCORER_OPTIONS)
    return requested is not None and all(requested.get(name) == request.get(name) for name in decisive)


def _use_grant(caller: Caller, dataset: Asset, grant: EvaluationGrant, now: float, connection: sa.Connection) -> None:
    """Raises Forbidden if the grant is used up. The lock lasts until the new evaluation is stored."""
    lock(connection, f"evaluations {dataset.id} {grant.organisation}")
    allowed = grant.terms.evaluations
    if count_used(connection, dataset.id, grant.organisation) >= allowed:
        raise Forbidden(f"{grant.organisation} has used all of its evaluations ({allowed}): ask the owner for more")
    note(connection, caller, "evaluate", dataset, now, detail={"organisation": grant.organisation})
