"""The visibility of a new model for which nobody has chosen one."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.domain.assets import Access, Visibility
from polyshare.core.domain.row_values import Reveal, in_source, listed
from polyshare.core.domain.saved import RESUMED
from polyshare.registry.catalogue.asset_transitions import NewAsset
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.tables import parents
from polyshare.registry.operations.readers import Audience, default_visibility, keeps_choice


def with_default_readers(connection: sa.Connection, model: NewAsset, like: Asset | None) -> NewAsset:
    """The columns of a model whose links are stored, and whose `visibility` is the default of its name.

    `like` is the model whose training it repeats.
    """
    now = model["created"]
    of_inputs = default_visibility(connection, model["id"], model["organisation"], now)
    is_private = Visibility.PRIVATE in (model["visibility"], like and like.visibility)
    if like and not is_private and _keeps_choice(connection, model, like):
        kept = model | {"visibility": like.visibility, "access": Access.LIKE if like.visibility != of_inputs else None}
        audience = Audience.of(like.visibility, like.organisation)
        was_confirmed = like.owner == model["owner"] and not audience.reads_data(connection, like.id, now)
        return kept | {"revealed": model.get("revealed") or like.revealed} if was_confirmed else kept
    if is_private and of_inputs != Visibility.PRIVATE:
        return model | {"visibility": Visibility.PRIVATE}
    return model | {"visibility": of_inputs, "access": Access.INPUTS}


def visibility_note(model: Asset) -> str | None:
    """The line for a registrant who may expect other readers."""
    name = model.reference
    if model.source_copies and Reveal.ROWS not in (model.revealed or ()):
        findings = listed(in_source(model.source_copies))
        return f"{name} contains {findings}, so it gets no more readers than its data unless you add --reveal rows"
    if model.access == Access.LIKE:
        audience = Audience.of(model.visibility, model.organisation)
        return f"{audience} can read {name}, as was chosen for the model that it repeats"
    if model.access == Access.INPUTS and model.visibility == Visibility.PRIVATE:
        return f"{name} is private, because its data are; to share it, run polyshare visibility {name} organisation"
    return None


def _keeps_choice(connection: sa.Connection, model: NewAsset, like: Asset) -> bool:
    """Whether somebody chose the earlier model's visibility in this organisation, and that holds for the new data."""
    if like.access == Access.INPUTS or like.organisation != model["organisation"]:
        return False
    resumed = sa.select(parents.c.parent).where(parents.c.asset == model["id"], parents.c.role == RESUMED)
    if connection.scalar(resumed) not in (None, like.id):
        return False
    audience = Audience.of(like.visibility, like.organisation)
    return keeps_choice(connection, audience, like, model["id"], model["created"])
