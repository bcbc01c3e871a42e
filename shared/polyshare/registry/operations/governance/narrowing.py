"""When a dataset loses readers, takes the same readers from the organisation's models that were made from it.

A model keeps the readers that somebody chose for it, unless it contains unconfirmed values of the data's rows.
"""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.domain.assets import Access, Kind
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.locks import lock_asset
from polyshare.registry.catalogue.tables import assets, parents
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.audit import REGISTRY, note
from polyshare.registry.operations.governance.following import pass_on
from polyshare.registry.operations.journal.changes import VisibilitySet
from polyshare.registry.operations.readers import default_visibility
from polyshare.registry.operations.withholding import withhold


def narrow_descendants(connection: sa.Connection, ports: Ports, source: Asset) -> list[Asset]:
    """Narrow the readers of the assets that were made from `source`, and return those that have lost readers.

    A model with unconfirmed row values loses even chosen readers. So does a translation that was calibrated for int8.
    """
    made = sa.select(parents.c.asset).where(parents.c.parent == source.id).cte(recursive=True)
    made = made.union(sa.select(parents.c.asset).where(parents.c.parent == made.c.asset))
    is_model = assets.c.kind.in_((Kind.MODEL, Kind.IMPORTED_MODEL, Kind.TRANSLATION))
    descendants = sa.select(assets.c.id).where(
        assets.c.id.in_(made.select()), is_model, assets.c.organisation == source.organisation
    )
    narrowed = []
    for model_id in connection.scalars(descendants.order_by(assets.c.created)).all():  # each after its inputs
        model = lock_asset(connection, model_id)
        if model is None or model.erased is not None:
            continue
        has_followed = _follow_inputs(connection, ports, model)
        is_withheld = withhold(connection, ports, get_asset(connection, model_id))
        if has_followed or is_withheld:
            narrowed.append(get_asset(connection, model_id))
            pass_on(connection, ports, narrowed[-1], older=False)
    return narrowed


def _follow_inputs(connection: sa.Connection, ports: Ports, model: Asset) -> bool:
    if model.access != Access.INPUTS or model.kind == Kind.TRANSLATION:
        return False
    now = ports.clock.now()
    visibility = default_visibility(connection, model.id, model.organisation, now)
    if not model.visibility.exceeds(visibility):
        return False
    change = VisibilitySet(at=now, visibility=visibility, access=Access.INPUTS)
    if model.record is None:
        change.apply(connection, model)  # its registration will have it
    else:
        note(connection, REGISTRY, "visibility", model, now, detail={"visibility": visibility})
        journal.record(connection, ports, model, change)
    return True
