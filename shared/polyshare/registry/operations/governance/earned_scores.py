"""The overall scores with which a version met the requirements of an alias, and so *earned* its move.

Admins and auditors see these scores even after the evaluation is erased.
"""

from __future__ import annotations

from collections.abc import Collection

import sqlalchemy as sa

from polyshare.core.api import HeldScores
from polyshare.core.domain.assets import Kind, reference_of
from polyshare.core.domain.channels import TEST, TRANSLATION
from polyshare.core.domain.scores import KEPT_SCORES, UNSEEN, read_scores, rounded
from polyshare.registry.catalogue.assets import Asset, get_assets
from polyshare.registry.catalogue.statements import in_list
from polyshare.registry.catalogue.tables import aliases, assets, parents
from polyshare.registry.operations.evaluation_rule import partner_of_evaluation
from polyshare.registry.operations.evaluations.views import partner_metrics, result_of

_DATASETS = (
    sa.select(parents.c.asset, *assets.c["id", "organisation", "name", "version"])
    .join(assets, assets.c.id == parents.c.parent)
    .where(in_list(parents.c.asset, "evaluations"), parents.c.role == TEST)
)


def earned_scores(connection: sa.Connection, ids: Collection[str]) -> dict[str, HeldScores]:
    """The overall scores of these evaluations by id, if they still have any. This checks no access."""
    datasets = {row.asset: reference_of(row) for row in connection.execute(_DATASETS, {"evaluations": list(ids)})}
    found = {}
    for evaluation in get_assets(connection, list(ids)):
        if scores := evaluation.fields.get(KEPT_SCORES) or _overall(evaluation):
            found[evaluation.id] = HeldScores(dataset=datasets[evaluation.id], evaluation=evaluation.id, scores=scores)
    return found


def scores_to_keep(connection: sa.Connection, asset: Asset) -> dict[str, float]:
    """The scores that the erasure of an asset keeps. Empty unless it is an evaluation that has earned a move."""
    if asset.kind != Kind.EVALUATION:
        return {}
    translation = sa.select(parents.c.parent).filter_by(asset=asset.id, role=TRANSLATION).scalar_subquery()
    link = parents.alias()
    model = sa.select(link.c.parent).where(link.c.asset == translation, link.c.role == "model")
    evidence = connection.scalars(sa.select(aliases.c.evidence).where(aliases.c.asset.in_(model)))
    return _overall(asset) if any(asset.id in (ids or ()) for ids in evidence) else {}


def _overall(evaluation: Asset) -> dict[str, float]:
    """An evaluation's scores as a requirement counts them: on the unseen rows, and rounded for a partner."""
    result = result_of(evaluation)
    scores = {
        name: float(str(result.get(UNSEEN + name, parts["value"]))) for name, parts in read_scores(result).items()
    }
    if partner_of_evaluation(evaluation):
        shown = partner_metrics(evaluation)
        return {metric: rounded(metric, value) for metric, value in scores.items() if metric in shown}
    return scores
