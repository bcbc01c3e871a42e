"""Keeps the readers of translations in step with those of their model.

A translation *follows* its model if it has the model's readers (`Access.MODEL`). If it has no `access`, its
readers need access to both the translation and the model.
"""

from __future__ import annotations

import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.domain.assets import UNACKNOWLEDGED, Access, Kind, Visibility
from polyshare.registry.catalogue.asset_transitions import inherit_visibility
from polyshare.registry.catalogue.assets import Asset, find_assets, get_asset
from polyshare.registry.catalogue.locks import lock_asset
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.audit import REGISTRY
from polyshare.registry.operations.journal.changes import Unshared, VisibilitySet
from polyshare.registry.operations.readers import partners_of, read_grants
from polyshare.registry.operations.rule import PARTNER, its_model, models, translates
from polyshare.registry.operations.withholding import withhold


def translations_of(connection: sa.Connection, model: str) -> list[Asset]:
    """The translations that are not erased yet, as stored."""
    query = sa.select(assets).where(translates([model]), assets.c.erased.is_(None))
    return find_assets(connection, query.order_by(assets.c.id))


def follow(connection: sa.Connection, ports: Ports, translation: Asset, model: Asset) -> None:
    """Give a translation its model's readers from now on."""
    current = lock_asset(connection, translation.id)
    if current is None or current.erased is not None:
        return
    change = VisibilitySet(at=ports.clock.now(), visibility=model.visibility, access=Access.MODEL)
    if current.access == Access.MODEL or current.state in UNACKNOWLEDGED:
        # No journal entry is needed. The model's entry implies this change, or the entry of the translation's
        # registration, which is still to be written, will include it.
        change.apply(connection, current)
    else:
        journal.record(connection, ports, current, change)


def pass_on(connection: sa.Connection, ports: Ports, model: Asset, *, older: bool) -> None:
    """Copy a model's visibility to its translations, for the index of public assets.

    With `older`, translations without `access` begin to follow too, which can give them more readers.

    Callers pass any asset whose readers have changed, so `model` can itself be a translation. An int8 translation
    contains ranges of values that were measured on a dataset. `withhold` removes the readers who can't read that
    dataset, unless the owner has agreed to reveal the ranges.
    """
    if model.kind == Kind.TRANSLATION:
        withhold(connection, ports, get_asset(connection, model.id))
    for translation in translations_of(connection, model.id):
        if translation.access == Access.MODEL or (older and translation.access is None):
            follow(connection, ports, translation, model)
    pass_on_grants(connection, ports, model)


def pass_on_grants(connection: sa.Connection, ports: Ports, model: Asset) -> None:
    """Update or end the copied grants on a model's translations when the model's grants change.

    A *partner* is another organisation with a grant on the model, and it can request a translation. If `withhold` stops
    that translation from following its model, the partner may keep its access through a copy of its grant.
    """
    now = ports.clock.now()
    requested = [translation for translation in translations_of(connection, model.id) if PARTNER in translation.fields]
    for translation in filter(None, (lock_asset(connection, found.id) for found in requested)):
        partner = translation.fields.get(PARTNER, "")
        copied = read_grants(connection, translation.id).get(partner)
        if copied is None or copied.by != REGISTRY.subject:
            continue
        original = read_grants(connection, model.id).get(partner)
        if original is None:
            journal.record(connection, ports, translation, Unshared(at=now, organisation=partner))
        elif original.expires != copied.expires:
            journal.record(connection, ports, translation, replace(copied, expires=original.expires))


def restore_visibilities(connection: sa.Connection) -> None:
    """Repeat `pass_on` after a rebuild: the journal has only the models' changes."""
    for visibility in Visibility:
        inherit_visibility(connection, visibility, its_model(models.c.visibility == visibility))


def wider_translations(connection: sa.Connection, model: Asset, now: float) -> dict[str, str]:
    """The translations that were published or shared on their own, with the readers that the model lacks."""
    if model.visibility == Visibility.PUBLIC:
        return {}
    found = {}
    for one in translations_of(connection, model.id):
        readers = sorted(partners_of(connection, one, now) - partners_of(connection, model, now))
        if one.access == Access.OWN and one.visibility.exceeds(model.visibility):
            readers.insert(0, "everybody" if one.visibility == Visibility.PUBLIC else one.organisation)
        elif one.access == Access.OWN and model.visibility == Visibility.PRIVATE and one.owner != model.owner:
            readers.insert(0, one.owner)
        if readers:
            found[one.id] = ", ".join(readers)
    return found
