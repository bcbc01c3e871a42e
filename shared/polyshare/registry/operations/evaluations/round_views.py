"""Shows a retraining round as a caller may see it, in the API, on the page and in webhooks.

A round is one run of an alias's retraining rule, on a new version of a dataset.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

import sqlalchemy as sa

from polyshare.core.api import RetrainingRound, RoundScore
from polyshare.core.domain.assets import Caller, Role
from polyshare.core.domain.scores import find_metric
from polyshare.errors import NotFound
from polyshare.registry.catalogue.assets import get_asset
from polyshare.registry.catalogue.moves import approver_for
from polyshare.registry.catalogue.retraining import Round, RoundComparison
from polyshare.registry.catalogue.stages import NOT_TRANSLATED, last_among
from polyshare.registry.operations.access import find, readable_among
from polyshare.registry.operations.evaluations.views import seen_by_id


def seen_round(
    connection: sa.Connection, caller: Caller, organisation: str, state: Round, now: float
) -> RetrainingRound | None:
    """The caller's view of a round.

    None unless the caller is an admin, or a member who can read its dataset and model.
    """
    ids = {state.dataset, state.model or state.dataset}
    role = caller.role(organisation)
    if role is None or (role != Role.ADMIN and readable_among(connection, caller, ids, now) != ids):
        return None
    reason = state.reason
    if state.failed_job and (cause := _cause(connection, caller, state.failed_job, now)):
        reason = f"{reason}: {cause.removeprefix(f'{reason}: ')}"
    model = get_asset(connection, state.model) if state.model else None
    return RetrainingRound(
        dataset=get_asset(connection, state.dataset).reference,
        model=model.reference if model else None,
        started=state.started,
        outcome=state.outcome,
        reason=reason,
        scores=[score for one in state.comparisons for score in _scores(connection, caller, one, now)],
        approved_by=approver_for(connection, model, model.retrained_for) if model and model.retrained_for else None,
    )


def _cause(connection: sa.Connection, caller: Caller, job: str, now: float) -> str | None:
    if evaluation := seen_by_id(connection, caller, job, now):
        return evaluation.error
    with suppress(NotFound):
        untranslated = last_among(connection, job, NOT_TRANSLATED)
        return find(connection, caller, job, now).reason or (untranslated.detail if untranslated else None)
    return None


def _scores(connection: sa.Connection, caller: Caller, comparison: RoundComparison, now: float) -> Iterator[RoundScore]:
    own = seen_by_id(connection, caller, comparison.evaluation, now)
    other = seen_by_id(connection, caller, comparison.previous, now) if comparison.previous else None
    common = seen_by_id(connection, caller, comparison.on_common_rows, now) if comparison.on_common_rows else None
    against = common.against if common else None
    for metric in comparison.metrics:
        if common and against and (pair := find_metric(metric, against.scores)):
            yield RoundScore(
                dataset=common.dataset,
                metric=metric,
                value=pair[0],
                evaluation=common.id,
                previous=pair[1],
                previous_model=against.model,
                unseen_rows=against.rows,
            )
        elif own and (score := own.score(metric)):
            shown = RoundScore(dataset=own.dataset, metric=metric, value=score.value, evaluation=own.id)
            if other and not comparison.on_common_rows and (previous := other.score(metric)):
                shown.previous = previous.value
                shown.previous_model = other.model
            yield shown
