"""What a revocation or an erasure affects: descendants, aliases, and those who fetched any of them."""

from __future__ import annotations

from contextlib import suppress

import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.api import Descendant, Governed, InboxCopy, WorkLoss
from polyshare.catalogue.assets import Asset, get_asset, read_asset
from polyshare.catalogue.moves import current_aliases
from polyshare.catalogue.tables import aliases, assets, audit, parents
from polyshare.context import Ports
from polyshare.domain.assets import UNACKNOWLEDGED, Caller, alias_reference, reference_of
from polyshare.errors import Unavailable
from polyshare.operations.access import find_to_govern, readable_among
from polyshare.operations.documents import drop_document
from polyshare.operations.evaluation_rule import GOVERNABLE_WITH_EVALUATIONS, READABLE_EVALUATION
from polyshare.operations.evaluations.pins import served_translation
from polyshare.operations.governance.work_copies import holders_of
from polyshare.operations.inbox import history as inbox
from polyshare.operations.rule import NOT_ERASED, READABLE, caller_values, models_of, standing, translates

_MOST_LISTED = 1000
_HAD_ALIAS = sa.exists().where(aliases.c.asset == assets.c.id)


def full_impact(ports: Ports, caller: Caller, reference: str) -> Governed:
    """As `impact`, with the work files and the inbox's objects that an erasure would delete. This can take long."""
    found = impact(ports, caller, reference)
    with ports.catalogue.reading() as connection:
        found = replace(found, work=_work_loss(connection, caller, found.id, ports.clock.now()))
        drop = drop_document(connection, found.id)
    if drop is None:
        return found
    copy = InboxCopy(drop["prefix"], objects=None)
    if not ports.settings.inbox_url:  # `govern` has no credentials for another cloud
        with suppress(Unavailable):
            keys = inbox.copy_of(ports, found.id)
            copy = InboxCopy(drop["prefix"], len(keys), keys[:_MOST_LISTED])
    return replace(found, inbox=copy)


def impact(ports: Ports, caller: Caller, reference: str) -> Governed:
    """Changes nothing. Raises NotFound, and Forbidden unless the caller can govern the asset."""
    now = ports.clock.now()
    governs, values = GOVERNABLE_WITH_EVALUATIONS, caller_values(caller, now)
    known = governs | READABLE | READABLE_EVALUATION
    with ports.catalogue.reading() as connection:
        asset = find_to_govern(connection, caller, reference, now)
        affected = family(asset.id)
        below = affected, assets.c.id != asset.id
        query = sa.select(assets, governs.label("governs")).where(*below, known).order_by(assets.c.created)
        rows = connection.execute(query.limit(_MOST_LISTED), values).all()
        seen = standing(connection, caller, [read_asset(row) for row in rows])
        is_ungoverned = sa.case((governs, sa.false()), else_=NOT_ERASED)
        counts = sa.select(sa.func.count(), sa.func.count().filter(is_ungoverned)).select_from(assets).where(*below)
        count, ungoverned = connection.execute(counts, values).one()
        holders = connection.scalars(sa.select(assets.c.id).where(affected, _HAD_ALIAS, known), values).all()
        serving = readable_among(connection, caller, _models_that_serve(connection, asset, now), now)
        pointing = current_aliases(connection, [*holders, *serving])
        reads = connection.execute(
            sa.select(audit.c.subject, audit.c.detail["organisation"].as_string().label("organisation"))
            .where(audit.c.action == "read", audit.c.asset.in_(sa.select(assets.c.id).where(affected, governs)))
            .distinct(),
            values,
        ).all()
    return Governed(
        asset.id,
        descendants=[
            Descendant(
                id=one.id,
                kind=one.kind.label,
                organisation=one.organisation,
                name=one.name,
                version=one.version,
                revoked=one.revoked is not None,
                erased=one.erased is not None,
                governable=bool(row.governs),
            )
            for one, row in zip(seen, rows, strict=True)
        ],
        unlisted=count - len(rows),
        ungoverned=ungoverned,
        aliases=sorted(alias_reference(row, row.alias) for row in pointing),
        fetched_by=sorted({read.organisation for read in reads if read.organisation}),
        fetched_by_users=sorted({read.subject for read in reads if not read.organisation}),
    )


def _work_loss(connection: sa.Connection, caller: Caller, asset: str, now: float) -> WorkLoss | None:
    translations = connection.scalars(sa.select(assets.c.id).where(translates([asset])))
    holders = holders_of(connection, [asset, *translations])
    losing = [holder.id for holder in holders if holder.has_copies or holder.is_unfinished]
    if not losing:
        return None
    listed = sorted(readable_among(connection, caller, losing, now))[:_MOST_LISTED]
    return WorkLoss([reference_of(get_asset(connection, holder)) for holder in listed], len(losing) - len(listed))


def _models_that_serve(connection: sa.Connection, asset: Asset, now: float) -> list[str]:
    """The id of a translation's model, if its followers get this translation."""
    model = models_of(connection, [asset]).get(asset.id)
    if model is None:
        return []
    served = served_translation(connection, model, now)
    if served is None or served.id != asset.id:
        return []
    return [model.id]


def family(asset: str) -> sa.ColumnElement[bool]:
    """An SQL condition: it is this asset, or was made from it in any number of steps, and it is registered."""
    found = sa.select(assets.c.id).where(assets.c.id == asset).cte(recursive=True)
    found = found.union(sa.select(parents.c.asset).where(parents.c.parent == found.c.id))
    return assets.c.id.in_(sa.select(found.c.id)) & assets.c.state.not_in(UNACKNOWLEDGED) & assets.c.record.is_not(None)
