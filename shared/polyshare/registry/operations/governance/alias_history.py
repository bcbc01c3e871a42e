"""The history of a name's aliases, as far as the caller can read their versions."""

from __future__ import annotations

from typing import Any

import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.api import Aliases, AliasMove, HeldScores, Holding
from polyshare.core.domain.assets import Caller
from polyshare.core.domain.channels import PACKAGES
from polyshare.registry.catalogue.assets import Asset, find_assets, get_asset
from polyshare.registry.catalogue.moves import current_moves, moves_at
from polyshare.registry.catalogue.tables import aliases, assets, parents
from polyshare.registry.operations.evaluations import admission, pins, requirements
from polyshare.registry.operations.evaluations.views import seen_of
from polyshare.registry.operations.governance.earned_scores import earned_scores
from polyshare.registry.operations.rule import READABLE, caller_values, standing

_MOST_MOVES = 1000


def history(connection: sa.Connection, caller: Caller, asset: Asset, now: float) -> Aliases:
    """The moves of all aliases of an asset's name. Members also get the requirements."""
    of_name = sa.select(aliases).filter_by(organisation=asset.organisation, name=asset.name)
    moves = _readable(connection, caller, of_name.order_by(aliases.c.at.desc()).limit(_MOST_MOVES + 1), now)
    found = Aliases(moves[:_MOST_MOVES], truncated=len(moves) > _MOST_MOVES)
    if not caller.role(asset.organisation):
        return found
    required = requirements.requirements_of(connection, asset)
    need_approval = requirements.needing_approval(connection, asset)
    # An alias can require a version that another registry (its *origin*) delivered, with a proof of a limited age.
    max_origin_ages = requirements.max_origin_ages(connection, asset)
    if not (required or need_approval or max_origin_ages):
        return found
    current = connection.execute(current_moves(asset, READABLE), caller_values(caller, now)).all()
    with_alias = {move.alias: get_asset(connection, move.asset) for move in current}
    for requirement in required:
        if current_version := with_alias.get(requirement.alias):
            requirement.met_by = admission.met_by(connection, caller, requirement, current_version, now)
    warnings = []
    for alias, current_version in sorted(with_alias.items()):
        if alias in requirements.guarded_aliases(connection, current_version):
            warnings += admission.warnings_of(connection, caller, current_version, alias, now)
    return replace(
        found, requirements=required, need_approval=need_approval, max_origin_ages=max_origin_ages, warnings=warnings
    )


def held_at(connection: sa.Connection, caller: Caller, asset: Asset, time: float, now: float) -> list[Holding]:
    """The versions that had the aliases of an asset's name at an earlier time."""
    found = []
    for move in _readable(connection, caller, moves_at(asset, time).order_by(aliases.c.alias), now):
        version = get_asset(connection, move.asset)
        data = _inputs(connection, caller, version, now)
        scores = _scores(connection, caller, version, time, now) | {one.dataset: one for one in move.scores}
        found.append(Holding(move=move, model=version.reference, data=data, evaluations=list(scores.values())))
    return found


def _readable(connection: sa.Connection, caller: Caller, moves: sa.Select[Any], now: float) -> list[AliasMove]:
    query = moves.add_columns(assets.c.version).where(assets.c.id == aliases.c.asset, READABLE)
    rows = connection.execute(query, caller_values(caller, now)).all()
    evidence = {one for move in rows if caller.reads_audit_log(move.organisation) for one in move.evidence or ()}
    scores = earned_scores(connection, evidence) if evidence else {}
    return [
        AliasMove(
            alias=move.alias,
            asset=move.asset,
            version=move.version,
            removed=move.removed,
            by=move.by,
            at=move.at,
            address=move.address,
            reason=(move.sealed or {}).get("reason"),
            approved_by=(move.sealed or {}).get("approved_by"),
            scores=[scores[evaluation] for evaluation in move.evidence or () if evaluation in scores],
        )
        for move in rows
    ]


def _inputs(connection: sa.Connection, caller: Caller, version: Asset, now: float) -> list[str]:
    linked = sa.select(parents.c.parent).where(parents.c.asset == version.id, parents.c.role != PACKAGES)
    query = sa.select(assets).where(assets.c.id.in_(linked), READABLE).order_by(assets.c.created)
    readable = find_assets(connection, query, caller_values(caller, now))
    # `standing` keeps all assets, but hides the name of an erased one from callers outside its organisation.
    return [source.reference for source in standing(connection, caller, readable)]


def _scores(
    connection: sa.Connection, caller: Caller, version: Asset, time: float, now: float
) -> dict[str, HeldScores]:
    """The newest scores that a version had at an earlier time, by dataset.

    They are the scores of the translation that was pinned then, or without a pin, of one with full precision.
    """
    if version.kind.noun != "model":
        return {}
    pin = pins.pin_at(connection, version, time)
    newest: dict[str, HeldScores] = {}
    for one in seen_of(connection, caller, version.id, now):
        was_served = one.translation == pin.translation if pin else one.reduced_to is None
        if was_served and one.scores and one.created <= time and one.dataset not in newest:
            scores = {metric: score.value for metric, score in one.scores.items()}
            newest[one.dataset] = HeldScores(
                dataset=one.dataset, evaluation=one.id, scores=scores, warnings=one.warnings
            )
    return newest
