"""For `doctor`: the translations of format 2, whose readers need access to both the translation and its model."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.domain.assets import Access, State
from polyshare.registry.catalogue.assets import find_assets
from polyshare.registry.catalogue.tables import assets, grants
from polyshare.registry.operations.readers import partners_of
from polyshare.registry.operations.rule import its_model, models, models_of


def undecided_translations(connection: sa.Connection, now: float) -> list[tuple[str, str]]:
    """The translations of format 2 that differ from their models, each with the command that its owner can run.

    The upgrade left them alone, because only an owner may decide to add readers or to delete files. `polyshare doctor`
    lists them. Setting the model's visibility again, even to the same value, makes its translations follow it.
    """
    shared = sa.exists().where(grants.c.asset == models.c.id).correlate(models)
    differs = assets.c.access.is_(None) & (shared | (models.c.visibility != assets.c.visibility))
    rows = find_assets(
        connection,
        sa.select(assets)
        .where(its_model(models.c.erased.is_not(None) | differs), assets.c.erased.is_(None))
        .where(assets.c.state == State.TRANSLATED, assets.c.access.is_distinct_from(Access.MODEL))
        .order_by(assets.c.created),
    )
    found = []
    for row in rows:
        model = models_of(connection, [row])[row.id]
        command = f"polyshare visibility {model.id} {model.visibility}"
        lacking_partners = partners_of(connection, model, now) - partners_of(connection, row, now)
        if model.erased is not None:
            case, command = "its model was erased, but its files are still stored", f"polyshare erase {row.id}"
        elif row.visibility.exceeds(model.visibility):
            case = f"it was {row.visibility}, and is {model.visibility} like its model now"
        elif row.visibility != model.visibility or lacking_partners:
            case = "it has fewer readers than its model"
        else:
            continue
        found.append((f"{row.id} of {model.owner} in {model.organisation}: {case}", command))
    return found
