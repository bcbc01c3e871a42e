"""Decides the outcome of a retraining round whose jobs have succeeded.

A round is one run of an alias's retraining rule, on a new version of a dataset. The rule *promotes* the round's model,
which moves the alias to it, only if scores prove that it meets the requirements. In doubt, a person must approve it.
"""

from __future__ import annotations

import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.api import SetAlias
from polyshare.core.domain.assets import Caller, Role
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.moves import newest_move
from polyshare.registry.catalogue.retraining import Round, Rule, dataset_versions
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import hold_source
from polyshare.registry.operations.evaluations import pins
from polyshare.registry.operations.evaluations.admission import why_not_admitted
from polyshare.registry.operations.evaluations.evidence import is_champion_last_version
from polyshare.registry.operations.evaluations.requirements import demands_approval, requirements_for
from polyshare.registry.operations.governance.aliases import move_alias, usable_version, version_with_alias
from polyshare.registry.operations.governance.certificates import certificate_of
from polyshare.registry.operations.governance.leaks import row_values_of
from polyshare.registry.operations.governance.reader_transfer import ReaderTransfer
from polyshare.registry.operations.retraining.rules import Outdated, acting_admin, lock_round, save_round
from polyshare.runner.translation import breaking_changes

_MOVER = " (retraining rule)"  # follows the admin's name in the alias's history


def judge(ports: Ports, rule: Rule, state: Round, model: Asset, translation: str) -> Round:
    """Return the round with its outcome: promoted, not good enough, superseded, or needs approval.

    A promotion moves the alias and saves the round in one transaction. The caller must save any other outcome. Raises
    Outdated if another process has changed the rule, the round or the alias, and a PolyshareError if the round fails.
    """
    findings = row_values_of(ports, model)  # the values from the training data's rows that the model contains
    with ports.catalogue.reading() as connection:
        in_use = _translation_in_use(connection, model, rule.alias, ports.clock.now())
    breaks = None
    if in_use and breaking_changes(certificate_of(ports, in_use), certificate_of(ports, translation)):
        breaks = in_use, translation
    with ports.catalogue.transaction() as connection:
        hold_source(connection, state.dataset)
        lock_round(connection, rule, state, model.id)
        now = ports.clock.now()
        if _translation_in_use(connection, model, rule.alias, now) != in_use:
            raise Outdated
        admin = acting_admin(connection, ports, rule)
        mover = Caller(admin.subject + _MOVER, {rule.organisation: Role.ADMIN}, is_machine=True, is_rule=True)
        model = usable_version(connection, mover, model.id, SetAlias(alias=rule.alias), now)
        current = version_with_alias(connection, model, rule.alias)
        if current is None or current.id != model.id:
            problem = why_not_admitted(connection, model, rule.alias, now)
            if problem and problem.kind == "refuted":
                return replace(state, outcome="not good enough", reason=problem.message)
            if _is_overruled(connection, rule, state, model):
                return replace(state, outcome="superseded", reason="somebody moved the alias after these data came")
            # The changes that give the model the alias's present readers. If they would reveal data, this raises
            # Conflict, and the round fails even if there are doubts too.
            plan = (
                ReaderTransfer(connection, rule.alias, current, model, findings, now).for_all_readers()
                if current
                else []
            )
            doubts = [problem.message] if problem else []
            doubts += _other_doubts(connection, model, rule.alias, now, breaks_callers=breaks is not None)
            if doubts:
                return replace(state, outcome="needs approval", reason="; ".join(doubts), breaks=breaks)
            move_alias(connection, ports, mover, model, rule.alias, removed=False, plan=plan)
        promoted = replace(state, outcome="promoted")
        save_round(connection, ports, rule, promoted)
    return promoted


def _translation_in_use(connection: sa.Connection, model: Asset, alias: str, now: float) -> str | None:
    """The id of the translation that the alias serves now, even if it is revoked. Its callers were written for it."""
    current = version_with_alias(connection, model, alias)
    if current is None or current.erased is not None:
        return None
    served = pins.served_translation(connection, current, now)
    return served.id if served and served.erased is None else None


def _other_doubts(
    connection: sa.Connection, model: Asset, alias: str, now: float, *, breaks_callers: bool
) -> list[str]:
    """The reasons why a person must decide, even if `alias set` would accept the model's scores.

    A requirement with `no_worse` compares the model with the *champion*: the last usable version that had the alias.
    That proves too little if there is no champion, or if a later version had the alias and was recalled or erased.
    """
    doubts = []
    compares = any(requirement.no_worse for requirement in requirements_for(connection, model, alias))
    if compares and not is_champion_last_version(connection, model, alias, now):
        doubts.append("nothing shows that it is no worse, because the alias's last version is recalled or missing")
    if demands_approval(connection, model, alias):
        doubts.append("the alias demands an approval")
    if breaks_callers:
        doubts.append("it would break the alias's callers")
    return doubts


def _is_overruled(connection: sa.Connection, rule: Rule, state: Round, model: Asset) -> bool:
    """Whether a person's move, such as a rollback, is newer than the first version with the round's files."""
    move = newest_move(connection, model, rule.alias)
    if move is None or move.by_rule:
        return False
    same_files = dataset_versions(rule).filter_by(content_root=get_asset(connection, state.dataset).content_root)
    first_arrival: float = connection.execute(same_files.with_only_columns(sa.func.min(assets.c.created))).scalar_one()
    return bool(move.at > first_arrival)
