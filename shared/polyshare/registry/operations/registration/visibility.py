"""Decides the visibility of a new model whose registrant has not chosen one, and explains the result."""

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
    """Return the columns of a new model with its final `visibility`, its `access`, and any inherited `revealed`.

    The model's rows of `parents` must be stored already. On entry, `model["visibility"]` is the default that
    `names.admit_version` has derived from the earlier versions of the name. `like` is the model whose training the new
    one repeats.

    The column `access` records where the visibility came from. `INPUTS`: it is that of the data, and narrows with
    theirs. `LIKE`: it was chosen for `like`, and is wider than that of the data, so `visibility_note` mentions it. None
    or unset: it counts as an ordinary choice. The column `revealed` lists the kinds of values from the data's rows that
    the owner has agreed to reveal, with `--reveal`.
    """
    now = model["created"]
    of_inputs = default_visibility(connection, model["id"], model["organisation"], now)
    is_private = Visibility.PRIVATE in (model["visibility"], like and like.visibility)
    if like and not is_private and _keeps_choice(connection, model, like):
        kept = model | {"visibility": like.visibility, "access": Access.LIKE if like.visibility != of_inputs else None}
        audience = Audience.of(like.visibility, like.organisation)
        # The same owner's `--reveal` carries over only if it already applied to readers who can't read the data.
        was_confirmed = like.owner == model["owner"] and not audience.reads_data(connection, like.id, now)
        return kept | {"revealed": model.get("revealed") or like.revealed} if was_confirmed else kept
    if is_private and of_inputs != Visibility.PRIVATE:
        return model | {"visibility": Visibility.PRIVATE}
    return model | {"visibility": of_inputs, "access": Access.INPUTS}


def visibility_note(model: Asset) -> str | None:
    """A note that tells the registrant why a new model has other readers than they may expect; None if it doesn't."""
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
    """Whether somebody chose the visibility of `like` in this organisation, and the choice holds for the new data."""
    if like.access == Access.INPUTS or like.organisation != model["organisation"]:
        return False
    resumed = sa.select(parents.c.parent).where(parents.c.asset == model["id"], parents.c.role == RESUMED)
    if connection.scalar(resumed) not in (None, like.id):
        return False
    audience = Audience.of(like.visibility, like.organisation)
    return keeps_choice(connection, audience, like, model["id"], model["created"])
