"""Decides which translation a reference to a model's version means. All routes use `chosen_translation` for this.

Clients resolve an alias to a version, and then ask for the translation of that version. So the decision belongs to the
version. If one of its aliases has a requirement (is *guarded*), the version *pins* one translation, and serves no
other. `admission` chooses that translation.

A pin is stored as a stage (an entry in the version's status history), and as a change in its journal. It outlasts the
alias until somebody requests another translation, because a client may have resolved the alias just before it moved.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

import sqlalchemy as sa

from polyshare.core.domain.assets import COMPLETE, Caller, Role, State
from polyshare.core.domain.metadata import stored_values
from polyshare.core.domain.translations import OTHER_ANSWERS
from polyshare.registry.catalogue.assets import Asset, find_assets, get_asset
from polyshare.registry.catalogue.locks import lock_asset
from polyshare.registry.catalogue.stages import Stage, last_among, stages_of
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.evaluations.requirements import guarded_aliases
from polyshare.registry.operations.journal.changes import Pinned, Unpinned
from polyshare.registry.operations.rule import READABLE, caller_values, is_offered, models_of, translates
from polyshare.registry.operations.usable import why_other_answers

PINNED, UNPINNED = Pinned.tag(), Unpinned.tag()  # stages

_MODEL: sa.BindParameter[str] = sa.bindparam("asset")
_TRANSLATIONS = (
    sa.select(assets)
    .where(translates([_MODEL]), READABLE)
    .order_by(assets.c.state != State.TRANSLATED, assets.c.erased.is_not(None), assets.c.revoked.is_not(None))
    .order_by(assets.c.created.desc())
)


@dataclass(frozen=True, slots=True)
class Pin:
    """The only translation that a version serves; None if it had no finished one when it was pinned."""

    translation: str | None


class TranslationChoice(NamedTuple):
    """The id of the translation that stands for a model, and whether the model has a pin."""

    translation: str | None
    is_pinned: bool


def chosen_translation(
    connection: sa.Connection, caller: Caller, model: Asset, now: float, *, stages: Sequence[Stage] | None = None
) -> TranslationChoice:
    """The pinned translation, even if it is revoked, or else the newest. The model's `stages` can spare a query."""
    may_be_pinned = stages is None or any(row.stage == PINNED for row in stages)
    pin = pin_of(connection, model) if may_be_pinned else None
    if pin is None:
        return TranslationChoice(newest_translation(connection, caller, model, now), is_pinned=False)
    readable = {row.id for row in _readable_translations(connection, caller, model, now)}
    return TranslationChoice(pin.translation if pin.translation in readable else None, is_pinned=True)


def newest_translation(connection: sa.Connection, caller: Caller, model: Asset, now: float) -> str | None:
    """The id of a model's newest usable translation. It is unfinished or has failed if no other is usable."""
    rows = _readable_translations(connection, caller, model, now)
    rows.sort(key=lambda row: "reduced_to" in row.fields)  # a reduced one never replaces an exact one
    offered = [row for row in rows if is_offered(row.fields, caller)]
    return next((row.id for row in standing_for_model(offered)), None)


def standing_for_model(translations: Sequence[Asset]) -> list[Asset]:
    """Those of these translations that a model's name can mean, in the same order.

    Translations with `own_outputs` return the model's raw outputs. They are left out if the first other translation is
    usable and gives the training program's answers.
    """
    able = list(filter(_can_stand_for_model, translations))
    with_steps = [translation for translation in able if not (translation.request or {}).get("own_outputs")]
    return with_steps if with_steps and _gives_final_answers(with_steps[0]) else able


def _gives_final_answers(translation: Asset) -> bool:
    is_usable = translation.state == State.TRANSLATED and translation.revoked is None and translation.erased is None
    return is_usable and not why_other_answers(translation)


def _can_stand_for_model(translation: Asset) -> bool:
    """Whether a model's name can mean this translation. Otherwise, only its UUID refers to it.

    This excludes a reduced translation without a bound on its loss, and one whose answers differ from its examples.
    """
    request: Mapping[str, Any] = translation.request or {}
    if "reduced_to" in (translation.fields or ()) and request.get("max_loss", 1) >= 1:
        return False
    result = translation.result_metadata
    return not result or OTHER_ANSWERS not in stored_values(result)


def served_translation(connection: sa.Connection, model: Asset, now: float) -> Asset | None:
    """The finished translation that a model serves to its own organisation. It may be revoked or erased."""
    pin = pin_of(connection, model)
    chosen = pin.translation if pin else newest_translation(connection, registrant_of(model), model, now)
    if chosen is None:
        return None
    translation = get_asset(connection, chosen)
    return translation if translation.state == State.TRANSLATED else None


def pin_of(connection: sa.Connection, model: Asset) -> Pin | None:
    """The pin that holds now."""
    if model.kind.noun != "model" or model.erased is not None:
        return None
    change = last_among(connection, model.id, PINNED, UNPINNED)
    if change is None:
        return None
    # A rebuild can give an unpinned version an alias, from a move whose commit had failed.
    if change.stage == UNPINNED and not guarded_aliases(connection, model):
        return None
    return last_pin(connection, model)


def last_pin(connection: sa.Connection, model: Asset) -> Pin | None:
    """The newest pin, even if it no longer holds."""
    found = last_among(connection, model.id, PINNED)
    return None if found is None else Pin(found.detail)


def pin_at(connection: sa.Connection, model: Asset, time: float) -> Pin | None:
    """The pin that held at an earlier time."""
    changes = [one for one in stages_of(connection, model.id) if one.stage in (PINNED, UNPINNED) and one.at <= time]
    return Pin(changes[-1].detail) if changes and changes[-1].stage == PINNED else None


def pin_translation(connection: sa.Connection, ports: Ports, model: Asset, translation: Asset | None) -> None:
    """Let a locked model serve only this translation, or none."""
    change = Pinned(at=ports.clock.now(), translation=translation.id if translation else None)
    journal.record(connection, ports, model, change)


def unpin_unless_guarded(connection: sa.Connection, ports: Ports, model: Asset) -> None:
    """Let a locked model serve its newest translation again, unless one of its aliases has a requirement."""
    if pin_of(connection, model) and not guarded_aliases(connection, model):
        journal.record(connection, ports, model, Unpinned(at=ports.clock.now(), translation=None))


def pin_before_change(connection: sa.Connection, ports: Ports, asset: Asset) -> None:
    """Pin the translation that a version serves now, if it has a guarded alias but no pin yet.

    Call this before a model gets a translation, and before a translation ends, is recalled or gets other readers.
    """
    model = models_of(connection, [asset]).get(asset.id, asset)
    if not _lacks_pin(connection, model):
        return
    lock_asset(connection, model.id)
    model = get_asset(connection, model.id)
    if _lacks_pin(connection, model):
        pin_translation(connection, ports, model, served_translation(connection, model, ports.clock.now()))


def registrant_of(model: Asset) -> Caller:
    """The caller whose view of the translations counts for a requirement."""
    return Caller(model.owner, {model.organisation: Role.READER})


def _lacks_pin(connection: sa.Connection, model: Asset) -> bool:
    return model.erased is None and bool(guarded_aliases(connection, model)) and pin_of(connection, model) is None


def _readable_translations(connection: sa.Connection, caller: Caller, model: Asset, now: float) -> list[Asset]:
    if model.kind.noun != "model" or model.state not in COMPLETE:
        return []
    return find_assets(connection, _TRANSLATIONS, {"asset": model.id, **caller_values(caller, now)})
