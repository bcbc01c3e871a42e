"""Grants to evaluate: a partner gets a limited number of rounded scores on a dataset that it can't read."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.api import EvaluationGrant, EvaluationTerms
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Caller
from polyshare.errors import NotFound
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.tables import assets, evaluation_grants
from polyshare.registry.operations.access import find, find_where
from polyshare.registry.operations.evaluation_rule import EVALUABLE, has_input, requested_by

# The parameters about columns. Others can quote a label, a cell or the name of a sheet.
_SHOWN_WITH_COLUMNS = ("target", "task", "text", "drop", "numbers", "categories", "time", "group")


def find_evaluable(
    connection: sa.Connection, caller: Caller, reference: str, now: float, preferred: str | None = None
) -> tuple[Asset, EvaluationGrant | None]:
    """An asset that the caller can read; or else a dataset that they can evaluate on, with that grant.

    Among several grants, the `preferred` organisation wins, and then the one in which the caller's role is highest.
    Raises NotFound as `find` does.
    """
    try:
        return find(connection, caller, reference, now), None
    except NotFound:
        dataset = find_where(connection, caller, reference, now, EVALUABLE)
        if dataset is None:
            raise
    valid = [grant for grant in grants_of(connection, dataset.id) if grant.expires is None or grant.expires > now]
    own = [grant for grant in valid if grant.organisation in caller.organisations]
    return dataset, max(own, key=lambda one: (one.organisation == preferred, caller.organisations[one.organisation]))


def grants_of(connection: sa.Connection, dataset: str) -> list[EvaluationGrant]:
    query = sa.select(evaluation_grants).where(evaluation_grants.c.asset == dataset)
    return [
        EvaluationGrant(
            organisation=row.organisation,
            by=row.by,
            at=row.at,
            expires=row.expires,
            terms=decoding.convert(row.terms, EvaluationTerms),
            used=count_used(connection, dataset, row.organisation),
        )
        for row in connection.execute(query.order_by(evaluation_grants.c.organisation)).all()
    ]


def grant_for_partner(grant: EvaluationGrant) -> EvaluationGrant:
    """The fields of a grant that its partner may see.

    Parameters name columns, so they are shown only if the grant shows the dataset's columns.
    """
    terms = grant.terms
    shown = _SHOWN_WITH_COLUMNS if terms.columns else ()
    return EvaluationGrant(
        organisation=grant.organisation,
        by=grant.by,
        at=grant.at,
        expires=grant.expires,
        used=grant.used,
        terms=EvaluationTerms(
            evaluations=terms.evaluations,
            least_rows=terms.least_rows,
            columns=terms.columns,
            parameters={name: value for name, value in terms.parameters.items() if name in shown},
            scorer=terms.scorer.for_partner() if terms.scorer else None,
        ),
    )


def count_used(connection: sa.Connection, dataset: str, partner: str) -> int:
    """A partner's evaluations on a dataset, including failed, revoked and erased ones, and those of earlier grants."""
    query = sa.select(sa.func.count()).select_from(assets).where(has_input(dataset), requested_by(partner))
    return connection.execute(query).scalar_one()
