"""Evaluations as their callers may see them.

A partner who can't read the dataset gets the fields that `_for_partner` lists. Readers get those of `_for_reader`.

An evaluation can have a *champion*: a second model, which it scores on the same rows for a comparison.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.api import Against, Evaluation, EvaluationPart, Evaluations, Group, Score, Scorer
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Caller, Kind, State
from polyshare.core.domain.channels import CHAMPION, CODE, OF_SCORER, PACKAGES, TEST, TRANSLATION
from polyshare.core.domain.evaluation import PROBLEM
from polyshare.core.domain.metadata import Metadata, Scalar
from polyshare.core.domain.program_scores import INPUT_FILES, SEEN_FILES
from polyshare.core.domain.scores import (
    CLASS,
    COMMON,
    OVERLAP,
    PARTNER_METRICS,
    POSITIVE,
    RELATED,
    SEEN_ROWS,
    CommonScores,
    read_inherited,
    read_scores,
    rounded,
)
from polyshare.errors import Invalid
from polyshare.registry.catalogue.assets import Asset, read_asset
from polyshare.registry.catalogue.statements import in_list
from polyshare.registry.catalogue.tables import assets, parents
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import readable_among
from polyshare.registry.operations.evaluation_rule import (
    HAS_INPUT,
    READABLE_EVALUATION,
    REQUESTED_AS_PARTNER,
    partner_of_evaluation,
)
from polyshare.registry.operations.evaluations.grants import find_evaluable, grant_for_partner
from polyshare.registry.operations.rule import caller_values, models_of, standing, translates
from polyshare.registry.operations.usable import with_revoked_source

MOST_LISTED = 1000
PARTNER_ERRORS = {  # by the problem that the job reports
    "inputs": "the model's inputs don't fit the dataset",
    "labels": "the dataset's labels were not found, or don't fit the model's answers",
    "rows": "the dataset has fewer labelled rows than its owner requires",
    "data": "the dataset can't be read",
    "task": "the model neither classifies nor predicts one quantity",
    "model": "the model failed",
    "limit": "the model exceeded the limit of time or memory",
    "program": "the owner's scoring program failed on the model's answers",
}
OTHER_ERROR = "the evaluation could not be completed"

_SEEN = (
    sa.select(assets, READABLE_EVALUATION.label("is_reader"))
    .where(assets.c.erased.is_(None), READABLE_EVALUATION | REQUESTED_AS_PARTNER)
    .order_by(assets.c.created.desc())
    .limit(MOST_LISTED + 1)
)
_BY_ID = _SEEN.where(assets.c.id == sa.bindparam("evaluation"))
_BY_INPUT = _SEEN.where(HAS_INPUT)
_USABLE_BY_INPUT = _BY_INPUT.where(assets.c.state == State.EVALUATED, assets.c.revoked.is_(None))
_LINKS = sa.select(assets, parents.c.asset.label("child"), parents.c.role).where(
    parents.c.parent == assets.c.id, in_list(parents.c.asset, "evaluations")
)


@dataclass(frozen=True, slots=True)
class _Inputs:
    """What an evaluation was made from, and which of it the caller can read."""

    translation: Asset
    model: Asset
    dataset: Asset
    readable: set[str]
    has_revoked_source: bool  # of the translation
    champion: Asset | None  # the model to compare with
    of_scorer: dict[str, Asset]  # by role


def evaluations(ports: Ports, caller: Caller, reference: str) -> Evaluations:
    """The evaluations of a model or a translation, or on a dataset. Raises NotFound, Invalid."""
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        asset, grant = find_evaluable(connection, caller, reference, now)
        if asset.kind == Kind.EVALUATION:
            raise Invalid(f"{reference} is an evaluation: name a model or a dataset")
        found = seen_of(connection, caller, asset.id, now)
    shown_grant = grant_for_partner(grant) if grant else None
    return Evaluations(found[:MOST_LISTED], shown_grant, truncated=len(found) > MOST_LISTED)


def seen_of(connection: sa.Connection, caller: Caller, asset: str, now: float) -> list[Evaluation]:
    """The evaluations of a model or on a dataset, newest first; at most `MOST_LISTED` and one more."""
    inputs = [asset, *connection.scalars(sa.select(assets.c.id).where(translates([asset])))]
    return _seen(connection, caller, _BY_INPUT, {"inputs": inputs}, now)


def seen_by_id(connection: sa.Connection, caller: Caller, evaluation: str, now: float) -> Evaluation | None:
    """An evaluation, if the caller may see it."""
    found = _seen(connection, caller, _BY_ID, {"evaluation": evaluation}, now)
    return found[0] if found else None


def usable_on(connection: sa.Connection, caller: Caller, dataset: str, now: float) -> list[Evaluation]:
    """The finished evaluations on a dataset that are not revoked, newest first; at most `MOST_LISTED` and one more."""
    return _seen(connection, caller, _USABLE_BY_INPUT, {"inputs": [dataset]}, now)


def _seen(
    connection: sa.Connection, caller: Caller, query: sa.Select[Any], values: Mapping[str, object], now: float
) -> list[Evaluation]:
    rows = connection.execute(query, {**values, **caller_values(caller, now)}).all()
    inputs = _inputs(connection, caller, [row.id for row in rows], now)
    found = []
    for row in rows:
        show = _for_reader if row.is_reader else _for_partner
        found.append(show(read_asset(row), inputs[row.id]))
    return found


def view_of(connection: sa.Connection, caller: Caller, asset: Asset, now: float, *, for_partner: bool) -> Evaluation:
    """An evaluation as a partner or as a reader sees it. This doesn't check whether the caller is one."""
    show = _for_partner if for_partner else _for_reader
    return show(asset, _inputs(connection, caller, [asset.id], now)[asset.id])


def result_of(asset: Asset) -> dict[str, Scalar]:
    """The metadata of an evaluation's result; empty until it has one."""
    return dict(Metadata.from_json(asset.result_metadata).values()) if asset.result_metadata else {}


def scorer_of(asset: Asset) -> Scorer | None:
    """An evaluation's scoring program without its source and packages; None for the built-in metrics."""
    request = asset.evaluation_request
    return Scorer(**request["scorer"]) if request and "scorer" in request else None


def partner_metrics(asset: Asset) -> Sequence[str]:
    """The scores of an evaluation that a partner gets."""
    scorer = scorer_of(asset)
    return scorer.labels if scorer else PARTNER_METRICS


def common_scores(asset: Asset) -> CommonScores | None:
    """The scores of the model and its champion on the rows that neither has seen.

    None unless the evaluation has a champion, and has succeeded.
    """
    stored = result_of(asset).get(COMMON)
    return None if stored is None else decoding.decode(str(stored), CommonScores)


def _against(asset: Asset, inputs: _Inputs) -> Against | None:
    if inputs.champion is None or (common := common_scores(asset)) is None:
        return None
    model = inputs.champion.reference if inputs.champion.id in inputs.readable else None
    return Against(model=model, rows=common.rows, scores=common.scores)


def _scores_of(asset: Asset, *, are_rounded: bool) -> dict[str, Score]:
    """Empty unless the evaluation has succeeded."""
    found = read_scores(result_of(asset)) if asset.state == State.EVALUATED else {}
    if are_rounded:
        shown = [metric for metric in partner_metrics(asset) if metric in found]
        return {metric: Score(rounded(metric, found[metric]["value"])) for metric in shown}
    return {metric: Score(**parts) for metric, parts in found.items()}


def _classes_of(result: Mapping[str, Scalar]) -> list[Group]:
    """The scores of each class. They are only for readers of the dataset."""
    count = sum(name.startswith(CLASS) for name in result)
    return [decoding.decode(str(result[f"{CLASS}{at}"]), Group) for at in range(count)]


def _for_partner(asset: Asset, inputs: _Inputs) -> Evaluation:
    error = None
    if asset.state == State.FAILED:
        error = PARTNER_ERRORS.get(str(result_of(asset).get(PROBLEM)), OTHER_ERROR)
    scorer = scorer_of(asset)
    return replace(
        _identity(asset, inputs),
        rounded=True,
        scores=_scores_of(asset, are_rounded=True),
        scorer=scorer.for_partner() if scorer else None,
        error=error,
    )


def _scorer_for_reader(asset: Asset, inputs: _Inputs) -> Scorer | None:
    scorer = scorer_of(asset)
    readable = {role: one.id for role, one in inputs.of_scorer.items() if one.id in inputs.readable}
    return replace(scorer, source=readable.get(CODE), packages=readable.get(PACKAGES)) if scorer else None


def _for_reader(asset: Asset, inputs: _Inputs) -> Evaluation:
    result, request = result_of(asset), asset.evaluation_request
    assert request is not None  # an erased evaluation is not shown
    warnings = str(result.get("warnings", "")).splitlines()
    overlap = asset.fields.get(OVERLAP)
    if seen_rows := result.get(SEEN_ROWS):
        overlap = asset.fields.get(RELATED, "rows of this dataset")
        count = f"{seen_rows:,} of the {result['rows']:,} scored rows"
        warnings.insert(0, f"the model was trained on {overlap}: it has seen {count}, so its scores can be too high")
    elif seen_files := result.get(SEEN_FILES):
        overlap = asset.fields.get(RELATED, "rows of this dataset")
        count = f"{seen_files:,} of its {result[INPUT_FILES]:,} input files"
        warnings.insert(0, f"the scores are void, because the model was trained on {count}")
    elif overlap:
        warnings.insert(0, f"the model was trained on {overlap}, so its scores can be too high")
    return replace(
        _identity(asset, inputs),
        scores=_scores_of(asset, are_rounded=False),
        scorer=_scorer_for_reader(asset, inputs),
        positive=result.get(POSITIVE),
        classes=_classes_of(result),
        error=asset.reason if asset.state == State.FAILED else None,
        warnings=warnings,
        trained_on=overlap,
        target=result.get("target"),
        rows=result.get("rows"),
        parameters=request["parameters"],
        inherited=read_inherited(result),
        by=request["by"],
        against=_against(asset, inputs),
    )


def _identity(asset: Asset, inputs: _Inputs) -> Evaluation:
    """The fields that don't depend on the dataset's content."""
    reads_translation = inputs.translation.id in inputs.readable
    parts: dict[EvaluationPart, Asset] = {"evaluation": asset, "model": inputs.translation, "dataset": inputs.dataset}
    revoked = [name for name, part in parts.items() if part.revoked is not None]
    if inputs.has_revoked_source and "model" not in revoked:
        revoked.append("source")
    if any(one.revoked is not None for one in inputs.of_scorer.values()):
        revoked.append("program")
    return Evaluation(
        id=asset.id,
        state=asset.state,
        finished=asset.is_finished,
        address=asset.address,
        created=asset.created,
        requested_by=partner_of_evaluation(asset) or asset.organisation,
        model=inputs.model.reference if inputs.model.id in inputs.readable else None,
        translation=inputs.translation.id if reads_translation else None,
        reduced_to=inputs.translation.fields.get("reduced_to") if reads_translation else None,
        dataset=inputs.dataset.reference,
        revoked=revoked,
        erased=[name for name, part in parts.items() if part.erased is not None],
    )


def _inputs(connection: sa.Connection, caller: Caller, ids: list[str], now: float) -> dict[str, _Inputs]:
    """The inputs of these evaluations, by the evaluation's id."""
    links = connection.execute(_LINKS, {"evaluations": ids}).all()
    linked = standing(connection, caller, [read_asset(link) for link in links])
    by_role = {(link.child, link.role): one for link, one in zip(links, linked, strict=True)}
    models = models_of(connection, linked)
    models = dict(zip(models, standing(connection, caller, list(models.values())), strict=True))
    involved = {*models, *(model.id for model in models.values())}
    involved |= {link.id for link in links if link.role in OF_SCORER}
    shown = readable_among(connection, caller, involved, now)
    recalled = with_revoked_source(connection, models)
    found = {}
    for one in ids:
        translation = by_role[one, TRANSLATION]
        champion = by_role.get((one, CHAMPION))
        found[one] = _Inputs(
            translation,
            models[translation.id],
            by_role[one, TEST],
            readable=shown,
            has_revoked_source=translation.id in recalled,
            champion=models[champion.id] if champion else None,
            of_scorer={role: by_role[one, role] for role in OF_SCORER if (one, role) in by_role},
        )
    return found
