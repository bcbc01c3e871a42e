"""A retraining's round as a caller may see it, in the API, on the page and in webhooks."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

import sqlalchemy as sa

from polyshare.api import RetrainingRound, RoundScore
from polyshare.catalogue.assets import get_asset
from polyshare.catalogue.retraining import Comparison, Round
from polyshare.catalogue.stages import NOT_TRANSLATED, last_among
from polyshare.domain.assets import Caller, Role
from polyshare.errors import NotFound
from polyshare.operations.access import find, readable_among
from polyshare.operations.evaluations.views import seen_by_id


def seen_round(
    connection: sa.Connection, caller: Caller, organisation: str, state: Round, now: float
) -> RetrainingRound | None:
    """None unless the caller is an admin, or a member who can read the round's dataset and model."""
    ids = {state.dataset, state.model or state.dataset}
    role = caller.role(organisation)
    if role is None or (role != Role.ADMIN and readable_among(connection, caller, ids, now) != ids):
        return None
    reason = state.reason
    if state.failed_job and (cause := _cause(connection, caller, state.failed_job, now)):
        reason = f"{reason}: {cause}"
    return RetrainingRound(
        dataset=get_asset(connection, state.dataset).reference,
        model=get_asset(connection, state.model).reference if state.model else None,
        started=state.started,
        outcome=state.outcome,
        reason=reason,
        scores=[score for one in state.comparisons for score in _scores(connection, caller, one, now)],
    )


def _cause(connection: sa.Connection, caller: Caller, job: str, now: float) -> str | None:
    if evaluation := seen_by_id(connection, caller, job, now):
        return evaluation.error
    with suppress(NotFound):
        untranslated = last_among(connection, job, NOT_TRANSLATED)
        return find(connection, caller, job, now).reason or (untranslated.detail if untranslated else None)
    return None


def _scores(connection: sa.Connection, caller: Caller, comparison: Comparison, now: float) -> Iterator[RoundScore]:
    own = seen_by_id(connection, caller, comparison.evaluation, now)
    other = seen_by_id(connection, caller, comparison.previous, now) if comparison.previous else None
    for metric in comparison.metrics:
        if own and (score := own.score(metric)):
            shown = RoundScore(dataset=own.dataset, metric=metric, value=score.value, evaluation=own.id)
            if other and (previous := other.score(metric)):
                shown.previous = previous.value
                shown.previous_model = other.model
            yield shown
