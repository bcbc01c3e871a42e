"""Runs the rounds of a retraining rule: train, translate, evaluate, promote.

A *round* is one run of the rule, on a new version of its dataset. An alias has one round at a time, and the next one
takes the dataset's newest version. The new model is compared with the *champion*: the last usable version that had the
alias.

Each step derives a round's next state from the stored one, with requests that are idempotent. A state is saved only if
its predecessor is still stored. So any process can continue a round, at any time.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Any

import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.api import Evaluate, RegisterModel, Requirement, Uploading
from polyshare.core.domain.assets import COMPLETE, Caller, State, Visibility
from polyshare.core.domain.bounds import read_bounds
from polyshare.errors import Conflict, NotFound, PolyshareError, Unavailable
from polyshare.registry.catalogue.assets import Asset, find_asset, get_asset
from polyshare.registry.catalogue.retraining import (
    RULES,
    Round,
    RoundComparison,
    Rule,
    dataset_versions,
    handled_version,
    last_round,
    read_rule,
)
from polyshare.registry.catalogue.tables import assets, parents, retraining
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import find
from polyshare.registry.operations.evaluations import pins
from polyshare.registry.operations.evaluations.admission import met_by
from polyshare.registry.operations.evaluations.evidence import champion_of, has_training_rows, is_live
from polyshare.registry.operations.evaluations.requirements import requirements_for
from polyshare.registry.operations.governance.aliases import version_with_alias
from polyshare.registry.operations.registration.evaluations import evaluate
from polyshare.registry.operations.registration.like import find_readable, with_defaults
from polyshare.registry.operations.registration.models import register_model
from polyshare.registry.operations.registration.translations import chosen_options, translate_trained
from polyshare.registry.operations.retraining.rules import Outdated, acting_admin, lock_round, save_round
from polyshare.registry.operations.retraining.verdict import judge
from polyshare.registry.operations.usable import check_usable, is_usable

_NEXT_VERSION = "the rule continues with the dataset's next version"


def advance_after(ports: Ports, results: Collection[str]) -> None:
    """Continue the rules of the organisations in which these jobs have ended."""
    organisations = sa.select(assets.c.organisation).where(assets.c.id.in_(results))
    with ports.catalogue.reading() as connection:
        rows = connection.execute(RULES.where(retraining.c.organisation.in_(organisations))).all()
    for row in rows:
        advance(ports, read_rule(row))


def advance(ports: Ports, rule: Rule) -> None:
    """Take all steps that need not wait for a job or for new data. Raises only errors that a retry can resolve."""
    while not ports.ending():
        with ports.catalogue.reading() as connection:
            last = last_round(connection, rule)
        try:
            following = _next_state(ports, rule, last)
            if following is None:
                return
            if following.outcome == "promoted":
                continue  # it was saved with the move
            with ports.catalogue.transaction() as connection:
                lock_round(connection, rule, last, following.model)
                save_round(connection, ports, rule, following)
        except Outdated:
            return


def _next_state(ports: Ports, rule: Rule, last: Round | None) -> Round | None:
    if last is None or last.outcome != "running":
        return _new_round(ports, rule, last)
    try:
        with ports.catalogue.reading() as connection:
            admin = acting_admin(connection, ports, rule)
        if last.model is None:
            return replace(last, model=_train(ports, admin, rule, last))
        return _continue(ports, admin, rule, last, last.model)
    except PolyshareError as error:
        if isinstance(error, Unavailable) or error.status >= 500:
            raise
        return replace(last, outcome="failed", reason=error.message)


def _new_round(ports: Ports, rule: Rule, last: Round | None) -> Round | None:
    """A round for the dataset's newest version; None if there are no new data.

    A stopped rule gets rounds too. They fail at once, so that webhooks report the problem.
    """
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        try:
            dataset = find(connection, rule.creator, rule.dataset, now)  # the newest usable version, if there is one
        except NotFound:
            return None
        if dataset.state not in COMPLETE or not _is_new(connection, rule, last, dataset):
            return None
        like = get_asset(connection, rule.like)
        current = version_with_alias(connection, get_asset(connection, rule.asset), rule.alias) or like
    is_private = Visibility.PRIVATE in (like.visibility, current.visibility)
    return Round(dataset=dataset.id, version=dataset.version or 0, rule=rule.at, started=now, is_private=is_private)


def _is_new(connection: sa.Connection, rule: Rule, last: Round | None, dataset: Asset) -> bool:
    """Whether a version of the dataset needs a round: it is later than the handled version, and has other files.

    After a failed round, the same files get another round once an admin has set the rule again.
    """
    handled = handled_version(rule, last)
    if last is not None and last.outcome == "failed" and last.started < rule.renewed:
        is_untrained = last.model is None and dataset.id == last.dataset
        return is_untrained or (dataset.version or 0) > handled
    if (dataset.version or 0) <= handled:
        return False
    same_files = dataset_versions(rule).filter_by(version=handled, content_root=dataset.content_root)
    return connection.scalar(same_files) is None


def _train(ports: Ports, admin: Caller, rule: Rule, state: Round) -> str:
    """Repeat the rule's training, with the new version in each channel that had a version of the dataset."""
    inputs = sa.select(parents.c.role).join(assets, assets.c.id == parents.c.parent)
    inputs = inputs.where(parents.c.asset == rule.like, assets.c.organisation + "/" + assets.c.name == rule.dataset)
    with ports.catalogue.reading() as connection:
        channels = dict.fromkeys(connection.scalars(inputs).all() or ["dataset"], state.dataset)
        options = _served_options(connection, rule, ports.clock.now())
    changes = RegisterModel(
        organisation=rule.organisation,
        name=rule.name,
        visibility=Visibility.PRIVATE if state.is_private else None,
        dataset=channels.pop("dataset", None),
        inputs=channels,
        parameters={"charset": rule.charset} if rule.charset else {},
        translate=not options,  # `_continue` requests a translation with options
    )
    request = with_defaults(ports, admin, changes, find_readable(ports, admin, rule.like))
    request.visibility_like = None  # only a promoted model gets more readers than its data
    if request.image.startswith("uv:"):  # today's environment; an image is code, so it keeps its digest
        request.image = request.image.partition("@")[0]
    key = f"retrain {rule.organisation}/{rule.name}@{rule.alias} {state.dataset}"
    answer = register_model(ports, admin, request, key, retrained_for=rule.alias)
    if isinstance(answer, Uploading):
        if answer.missing:
            raise Conflict("the stored source of the rule's training is damaged: run polyshare check")
        raise Unavailable("the source of a retraining is still being checked")
    return answer.id


def _continue(ports: Ports, admin: Caller, rule: Rule, state: Round, model_id: str) -> Round | None:
    """The next state of a round whose model is registered. None while one of its jobs is running."""
    with ports.catalogue.reading() as connection:
        model = get_asset(connection, model_id)
        _check_inputs(connection, model)
        options = _served_options(connection, rule, ports.clock.now())
    if model.state == State.TRAINED:
        translate_trained(ports, model_id, options)  # its own event may come later
    with ports.catalogue.reading() as connection:
        translation = pins.newest_translation(connection, pins.registrant_of(model), model, ports.clock.now())
        evaluations = [job for one in state.comparisons for job in (one.evaluation, one.on_common_rows)]
        jobs = [model, *(get_asset(connection, job) for job in (translation, *evaluations) if job)]
        of_champions = [get_asset(connection, one.previous) for one in state.comparisons if one.previous]
    if failed := next((job for job in jobs if job.state == State.FAILED), None):
        noun = "training" if failed is model else failed.kind.noun
        return replace(state, outcome="failed", reason=f"the {noun} failed", failed_job=failed.id)
    if any(job.state not in (*COMPLETE, State.FAILED) for job in (*jobs, *of_champions)):
        return None
    if translation is None:
        return replace(state, outcome="failed", reason="the model has no ONNX translation", failed_job=model_id)
    if all(job.state != State.FAILED for job in of_champions):  # another request would repeat a failed evaluation
        comparisons = list(_compare(ports, admin, model, translation, rule.alias))
        if comparisons != state.comparisons:
            return replace(state, comparisons=comparisons)
    return judge(ports, rule, state, model, translation)


def _served_options(connection: sa.Connection, rule: Rule, now: float) -> dict[str, Any]:
    """The options of the translation that the alias serves, such as int8. Its clients need the same kind of file."""
    current = version_with_alias(connection, get_asset(connection, rule.asset), rule.alias)
    served = pins.served_translation(connection, current, now) if current else None
    return chosen_options(served) if served else {}


def _check_inputs(connection: sa.Connection, model: Asset) -> None:
    """Raises Conflict if a model, or something that it was made from, is revoked or erased."""
    check_usable(connection, model, model.reference, _NEXT_VERSION)
    inputs = sa.select(assets).join(parents, parents.c.parent == assets.c.id).where(parents.c.asset == model.id)
    if erased := find_asset(connection, inputs.where(assets.c.erased.is_not(None))):
        raise Conflict(f"{model.reference} was made from {erased.reference}, which was erased: {_NEXT_VERSION}")


def _compare(ports: Ports, admin: Caller, model: Asset, translation: str, alias: str) -> Iterator[RoundComparison]:
    """Request the evaluations for each requirement. Those that exist are not repeated."""

    def evaluation(scored: str, terms: Requirement, against: str | None = None) -> str:
        body = Evaluate(model=scored, dataset=terms.dataset_id, parameters=terms.parameters, against=against)
        if terms.rounded_for is None:  # otherwise the grant has the program
            body.scorer = terms.scorer
        return evaluate(ports, admin, replace(body, organisation=model.organisation))[0]

    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        required = requirements_for(connection, model, alias)
        unpinned = (
            _awaited_translation(connection, model, alias, now) if any(one.no_worse for one in required) else None
        )
        champions = [unpinned or _champion(connection, admin, model, terms, alias, now) for terms in required]
    for terms, champion in zip(required, champions, strict=True):
        bounded = [bound.metric for text in terms.where for bound in read_bounds(text)]
        metrics = list(dict.fromkeys([*bounded, *terms.no_worse]))
        found = RoundComparison(
            metrics, evaluation(translation, terms), evaluation(champion, terms) if champion else None
        )
        if terms.no_worse and champion not in (None, translation) and _has_seen_rows(ports, found):
            found = replace(found, on_common_rows=evaluation(translation, terms, against=champion))
        yield found


def _has_seen_rows(ports: Ports, comparison: RoundComparison) -> bool:
    """Whether both evaluations have succeeded, and one of their models was trained on scored rows."""
    with ports.catalogue.reading() as connection:
        both = [get_asset(connection, one) for one in (comparison.evaluation, comparison.previous) if one]
    return all(one.state == State.EVALUATED for one in both) and any(map(has_training_rows, both))


def _awaited_translation(connection: sa.Connection, model: Asset, alias: str, now: float) -> str | None:
    """The translation of the alias's current version, if it ended only after the requirement was set.

    The version doesn't serve it yet. Once it is evaluated and meets the requirement, it becomes the champion's
    translation.
    """
    current = version_with_alias(connection, model, alias)
    if current is None or not is_usable(connection, current) or pins.served_translation(connection, current, now):
        return None
    newest = pins.newest_translation(connection, pins.registrant_of(current), current, now)
    translation = get_asset(connection, newest) if newest else None
    return newest if translation and is_live(translation) and translation.state == State.TRANSLATED else None


def _champion(
    connection: sa.Connection, admin: Caller, model: Asset, terms: Requirement, alias: str, now: float
) -> str | None:
    """The id of the champion's translation, if the requirement has `no_worse`, or the champion meets it already."""
    champion = champion_of(connection, model, alias, now)
    if champion is None or champion.translation is None:
        return None
    return champion.translation.id if terms.no_worse or met_by(connection, admin, terms, champion.model, now) else None
