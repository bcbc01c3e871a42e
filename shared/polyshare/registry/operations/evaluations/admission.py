"""Decides whether an alias with requirements can move to a version, and which translation the version then serves.

The version *pins* a translation that meets the requirements of all its aliases, and serves no other: see `pins`. An
alias with a requirement is called *guarded*. A *reduced* translation has a lower precision, such as int8.
"""

from __future__ import annotations

from collections.abc import Collection
from datetime import UTC, datetime

import msgspec
import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.api import Requirement
from polyshare.core.domain.assets import ANONYMOUS, Caller, Role, State, alias_reference
from polyshare.core.domain.channels import TRANSLATION
from polyshare.core.domain.limits import show_seconds
from polyshare.errors import Conflict, Forbidden
from polyshare.registry.catalogue.assets import Asset, find_asset, find_assets, get_asset
from polyshare.registry.catalogue.locks import lock_asset
from polyshare.registry.catalogue.moves import time_of_loss
from polyshare.registry.catalogue.stages import last_among
from polyshare.registry.catalogue.tables import assets, parents
from polyshare.registry.context import Ports
from polyshare.registry.operations.audit import note
from polyshare.registry.operations.evaluations import pins
from polyshare.registry.operations.evaluations.evidence import (
    Candidate,
    Shortfall,
    counting_evaluation,
    is_live,
    shortfall,
)
from polyshare.registry.operations.evaluations.requirements import (
    guarded_aliases,
    guarding_names,
    is_guarded,
    max_origin_ages,
    requirements_for,
)
from polyshare.registry.operations.rule import PARTNER, READABLE, caller_values, models_of, translates

REPLACEMENT = "replacement"  # a field of a translation that an admin requested instead of a pinned one

_FINISHED = (
    sa.select(assets)
    .where(translates([sa.bindparam("model")]), READABLE, assets.c.state == State.TRANSLATED)
    .order_by(assets.c.created.desc())
)


def admit(
    connection: sa.Connection, ports: Ports, caller: Caller, model: Asset, alias: str, *, is_approved: bool
) -> None:
    """Pin a translation for an alias that moves to a locked model. Raises Conflict if none meets its requirements.

    A rollback needs no scores: an earlier version gets the alias back, with the translation that it served.
    `is_approved` means that a retraining asked for an approval of this model, and an admin now gives it. The approval
    replaces evidence that no evaluation can give.
    """
    if not is_guarded(connection, model, alias):
        return
    now = ports.clock.now()
    served = pins.served_translation(connection, model, now)
    problem = _first_shortfall(connection, caller, Candidate(model, served), [alias], now)
    if problem is None or (is_approved and problem.kind == "unproven"):
        pins.pin_translation(connection, ports, model, served)
        return
    if former := _as_it_was_served(connection, model, alias, served, now):
        pins.pin_translation(connection, ports, model, former.translation)
        return
    replacements = _replacements(connection, model, now) if _may_replace(connection, caller, model, now) else []
    if _pin_first_that_passes(connection, ports, caller, model, replacements, [alias]):
        return
    if replacements and not is_live(served):
        problem = _first_shortfall(connection, caller, Candidate(model, replacements[0]), [alias], now) or problem
    if problem.comparison is None:
        raise Conflict(problem.message)
    raise Conflict(problem.message, evaluate=msgspec.to_builtins(problem.comparison))


def replace_on_request(connection: sa.Connection, ports: Ports, caller: Caller, model: Asset) -> None:
    """Pin a newer translation of a locked model, if the caller may replace the pinned one and the newer one passes."""
    now = ports.clock.now()
    if guarded_aliases(connection, model) and _may_replace(connection, caller, model, now):
        _pin_first_that_passes(connection, ports, caller, model, _replacements(connection, model, now))


def replace_after_evaluation(connection: sa.Connection, ports: Ports, evaluation: Asset) -> None:
    """Pin the replacement that an admin requested, or a version's first translation, if it passes now."""
    scored = sa.select(parents.c.parent).where(parents.c.asset == evaluation.id, parents.c.role == TRANSLATION)
    translation = find_asset(connection, sa.select(assets).where(assets.c.id.in_(scored)))
    assert translation is not None
    model = lock_asset(connection, models_of(connection, [translation])[translation.id].id)
    if model is None or not is_live(model) or not guarded_aliases(connection, model):
        return
    now = ports.clock.now()
    replacements = _replacements(connection, model, now)
    if pins.served_translation(connection, model, now) is not None:
        replacements = [replacement for replacement in replacements if REPLACEMENT in replacement.fields]
    _pin_first_that_passes(connection, ports, Caller(evaluation.owner), model, replacements)


def check_replacement(connection: sa.Connection, caller: Caller, model: Asset, now: float) -> bool:
    """Whether a new translation is to replace a pinned one. Raises Forbidden if the caller may not request that."""
    guarded = guarded_aliases(connection, model)
    if not _may_replace(connection, caller, model, now):
        raise Forbidden(
            f"{model.reference} has the alias {guarded[0]}, which requires an evaluation: only an admin can replace "
            "its translation, by translating the version and evaluating the new translation"
        )
    return bool(guarded)


def why_not_admitted(connection: sa.Connection, model: Asset, alias: str, now: float) -> Shortfall | None:
    """Why the translation that a version serves fails a requirement of the alias, without private scores."""
    served = pins.served_translation(connection, model, now)
    return _first_shortfall(connection, ANONYMOUS, Candidate(model, served), [alias], now)


def evidence_of(connection: sa.Connection, model: Asset, alias: str, now: float) -> list[str]:
    """The ids of the evaluations that count for an alias's requirements, for the translation that a version serves."""
    required = requirements_for(connection, model, alias)
    served = pins.served_translation(connection, model, now) if required else None
    if served is None:
        return []
    found = (counting_evaluation(connection, requirement, served) for requirement in required)
    return [evaluation.id for evaluation in found if evaluation]


def met_by(connection: sa.Connection, caller: Caller, requirement: Requirement, model: Asset, now: float) -> str | None:
    """The id of the translation that a version serves, if it meets the requirement."""
    served = pins.served_translation(connection, model, now)
    if (
        served is None
        or not is_live(model)
        or shortfall(connection, caller, requirement, Candidate(model, served), now)
    ):
        return None
    return served.id


def warnings_of(connection: sa.Connection, caller: Caller, model: Asset, alias: str, now: float) -> list[str]:
    """The problems of the translation that an alias serves, and the reason why a newer one has not replaced it."""
    if model.kind.noun != "model" or not is_live(model):
        return []
    name, found = alias_reference(model, alias), []
    served = pins.served_translation(connection, model, now)
    replacements = _replacements(connection, model, now) if guarded_aliases(connection, model) else []
    if served is None or not is_live(served):
        reason = _why_unusable(connection, model, served, now, has_replacement=bool(replacements))
        found.append(f"followers of {name} can't use {model.reference}: {reason}")
    elif problem := _first_shortfall(connection, caller, Candidate(model, served), [alias], now):
        found.append(f"{name} keeps serving the translation {served.id}, although {problem.message}")
    if replacements:
        candidate = Candidate(model, replacements[0])
        problem = _first_shortfall(connection, caller, candidate, guarded_aliases(connection, model), now)
        advice = problem.message if problem else f"an admin must run: polyshare alias set {model.reference} {alias}"
        found.append(f"{name} doesn't serve the translation {replacements[0].id} yet: {advice}")
    return found


def _as_it_was_served(
    connection: sa.Connection, model: Asset, alias: str, served: Asset | None, now: float
) -> Candidate | None:
    """For a rollback: the version with the translation that it served when it lost the alias.

    None if it never had the alias, or can't serve that translation again. A later translation may have no scores.
    """
    lost = time_of_loss(connection, model, alias)
    if lost is None:
        return None
    former = _usable_at(connection, model, lost, now)
    if pin := pins.pin_at(connection, model, lost):
        former = [translation for translation in former if translation.id == pin.translation]
    if not former:
        return Candidate(model, None) if served is None else None
    as_it_was = min(former, key=lambda one: "reduced_to" in one.fields)
    translation = get_asset(connection, as_it_was.id)
    if not is_live(translation):
        return None
    changes_another_alias = translation != served and guarded_aliases(connection, model)
    return None if changes_another_alias else Candidate(model, translation)


def _usable_at(connection: sa.Connection, model: Asset, time: float, now: float) -> list[Asset]:
    """The result of `_finished` at an earlier time. Translations that were recalled since then appear as live."""
    usable = []
    for translation in _own_translations(connection, model, now):
        ended = last_among(connection, translation.id, State.TRANSLATED)
        had_ended = (ended.at if ended else translation.created) <= time
        recalls = [at for at in (translation.revoked, translation.erased) if at is not None]
        was_recalled = any(at < int(time) for at in recalls)  # a revocation's time has whole seconds
        if had_ended and not was_recalled:
            usable.append(replace(translation, revoked=None, erased=None))
    return pins.standing_for_model(usable)


def _why_unusable(
    connection: sa.Connection, model: Asset, served: Asset | None, now: float, *, has_replacement: bool
) -> str:
    command = f"polyshare translate {model.reference} --wait"
    if served is not None:
        recalled = "erased" if served.erased is not None else "revoked"
        advice = "" if has_replacement else f". To make another, run: {command}"
        return f"its ONNX translation was {recalled}{advice}"
    newest = pins.newest_translation(connection, pins.registrant_of(model), model, now)
    state = get_asset(connection, newest).state if newest else None
    if state in (None, State.FAILED):
        return f"it has no ONNX translation. Run: {command}"
    if state == State.TRANSLATED:
        return "it has no ONNX translation that has met the requirements"
    return f"its ONNX translation is still {state}"


def _may_replace(connection: sa.Connection, caller: Caller, model: Asset, now: float) -> bool:
    if caller.role(model.organisation) == Role.ADMIN or not guarded_aliases(connection, model):
        return True
    return pins.served_translation(connection, model, now) is None


def _finished(connection: sa.Connection, model: Asset, now: float) -> list[Asset]:
    """The usable translations that the model's own organisation requested, newest first."""
    return pins.standing_for_model(list(filter(is_live, _own_translations(connection, model, now))))


def _own_translations(connection: sa.Connection, model: Asset, now: float) -> list[Asset]:
    finished = find_assets(connection, _FINISHED, {"model": model.id, **caller_values(pins.registrant_of(model), now)})
    return [translation for translation in finished if PARTNER not in translation.fields]


def _replacements(connection: sa.Connection, model: Asset, now: float) -> list[Asset]:
    """The translations that could replace the served one, newest first. A reduced one never replaces an exact one."""
    usable = _finished(connection, model, now)
    exact = [translation for translation in usable if "reduced_to" not in translation.fields]
    served = pins.served_translation(connection, model, now)
    if served is None or not is_live(served):
        return exact or usable
    return [translation for translation in exact or usable if translation.created > served.created]


def _pin_first_that_passes(
    connection: sa.Connection,
    ports: Ports,
    caller: Caller,
    model: Asset,
    translations: list[Asset],
    new_aliases: Collection[str] = (),
) -> bool:
    """Pin the first translation that meets the requirements of the model's aliases and of the new ones.

    Returns False if there is none.
    """
    now = ports.clock.now()
    aliases = [*new_aliases, *guarded_aliases(connection, model)]
    for translation in translations:
        if _first_shortfall(connection, caller, Candidate(model, translation), aliases, now) is None:
            pins.pin_translation(connection, ports, model, translation)
            note(connection, caller, "replace translation", model, now, detail={"translation": translation.id})
            return True
    return False


def _first_shortfall(
    connection: sa.Connection, caller: Caller, candidate: Candidate, aliases: Collection[str], now: float
) -> Shortfall | None:
    """Why a candidate fails a requirement of these aliases; None if it meets them all.

    An `unproven` shortfall is returned only if there is no other.
    """
    found = []
    for alias in aliases:
        if outdated := _why_origin_is_outdated(connection, candidate, alias, now):
            found.append(Shortfall(outdated, "refuted"))
        for requirement in requirements_for(connection, candidate.model, alias):
            if problem := shortfall(connection, caller, requirement, candidate, now, alias):
                name = alias_reference(candidate.model, alias)
                problem.message = f"{name} has a requirement on {requirement.dataset}: {problem.message}"
                found.append(problem)
    return min(found, key=lambda problem: problem.kind == "unproven", default=None)


def _why_origin_is_outdated(connection: sa.Connection, candidate: Candidate, alias: str, now: float) -> str:
    """Why the proof from the candidate's origin is too old for the alias; empty if it isn't, or there is no limit."""
    model = candidate.model
    limits = [age for name, age in max_origin_ages(connection, model).items() if name in guarding_names(alias)]
    if not limits:
        return ""
    age = min(limits)
    required = f"{alias_reference(model, alias)} requires a proof of the origin that is at most {show_seconds(age)} old"
    proofs = (candidate.translation and candidate.translation.origin_proofs) or model.origin_proofs
    if proofs is None:
        return f"{required}, but {model.reference} was not imported from a delivery"
    if now - proofs["proven_at"] <= age:
        return ""
    proven = datetime.fromtimestamp(proofs["proven_at"], UTC).strftime("%Y-%m-%d %H:%M UTC")
    return f"{required}, but that of {model.reference} is from {proven}: import a newer delivery of it"
