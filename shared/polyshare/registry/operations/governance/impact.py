"""What a revocation or an erasure affects: descendants, aliases, and those who fetched any of them."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.api import Descendant, Governed, InboxCopy, MadeDelivery, WorkLoss
from polyshare.core.domain.assets import Caller, Kind, alias_reference, reference_of
from polyshare.errors import Unavailable
from polyshare.registry.catalogue.assets import Asset, get_asset, get_assets, read_asset
from polyshare.registry.catalogue.moves import current_aliases
from polyshare.registry.catalogue.tables import aliases, assets, audit, made_deliveries
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import find_to_govern, readable_among
from polyshare.registry.operations.documents import drop_document
from polyshare.registry.operations.evaluation_rule import GOVERNABLE_WITH_EVALUATIONS, READABLE_EVALUATION
from polyshare.registry.operations.evaluations.pins import served_translation
from polyshare.registry.operations.governance.leaks import models_with_rows
from polyshare.registry.operations.governance.reach import Reach, governed_among, versions_containing
from polyshare.registry.operations.governance.work_copies import consumers_of
from polyshare.registry.operations.inbox import history as inbox
from polyshare.registry.operations.rule import NOT_ERASED, READABLE, caller_values, models_of, standing, translates
from polyshare.registry.operations.same_files import twins_of

_MOST_LISTED = 1000
_SPARED = (
    "is not taken as a descendant, because it may be linked only by a file that it shares with another model:"
    " if it was trained on these data, withdraw it on its own"
)
_HAD_ALIAS = sa.exists().where(aliases.c.asset == assets.c.id)


def full_impact(ports: Ports, caller: Caller, reference: str, containing: Sequence[str] = ()) -> Governed:
    """As `impact`, with the further effects of an erasure.

    It includes all versions that have the same files, or else the paths in `containing`.

    This can take long. Raises as `versions_containing` too.
    """
    now = ports.clock.now()
    matching = versions_containing(ports, caller, reference, containing) if containing else []
    with ports.catalogue.reading() as connection:
        asset = find_to_govern(connection, caller, matching[0].id if matching else reference, now)
        versions = matching[1:] if matching else twins_of(connection, caller, asset, now)
        roots = [asset.id, *governed_among(connection, caller, [version.id for version in versions], now)]
        reach = Reach.of(connection, roots).with_twins_of_descendants(connection, caller, now)
    found = impact(ports, caller, reach, [version.id for version in versions])
    with ports.catalogue.reading() as connection:
        found.work = _work_loss(connection, caller, roots, now)
        drop = drop_document(connection, found.id)
        kept = [one.id for one in found.descendants if one.kind != Kind.EVALUATION.label and not one.erased]
        models = [model for model in get_assets(connection, kept) if model.kind.noun == "model"]
    found.with_rows = [model.reference for model in models_with_rows(ports, models)]
    if drop is None:
        return found
    copy = InboxCopy(drop["prefix"], objects=None)
    if not ports.settings.inbox_url:  # `govern` has no credentials for another cloud
        with suppress(Unavailable):
            keys = inbox.copy_of(ports, found.id)
            copy = InboxCopy(drop["prefix"], len(keys), keys[:_MOST_LISTED])
    return replace(found, inbox=copy)


def impact(ports: Ports, caller: Caller, reach: Reach, versions: Sequence[str]) -> Governed:
    """The effects of revoking or erasing `reach.roots[0]`, which the caller governs, and the other `versions`."""
    now = ports.clock.now()
    governs, values = GOVERNABLE_WITH_EVALUATIONS, caller_values(caller, now)
    known = governs | READABLE | READABLE_EVALUATION
    with ports.catalogue.reading() as connection:
        asset = get_asset(connection, reach.roots[0])
        affected = reach.family
        below = affected, assets.c.id.not_in([asset.id, *versions])
        descendants = _listed(connection, caller, now, *below, known)
        other_versions = _listed(connection, caller, now, assets.c.id.in_(versions))
        is_spared = assets.c.id.in_([model for model, source in reach.doubtful if source in reach.roots]) & ~affected
        spared = _listed(connection, caller, now, is_spared, known) if reach.doubtful else []
        is_ungoverned = sa.case((governs, sa.false()), else_=NOT_ERASED)
        counts = sa.select(sa.func.count(), sa.func.count().filter(is_ungoverned)).select_from(assets).where(*below)
        count, ungoverned = connection.execute(counts, values).one()
        had_alias = connection.scalars(sa.select(assets.c.id).where(affected, _HAD_ALIAS, known), values).all()
        serving = readable_among(connection, caller, _models_that_serve(connection, asset, now), now)
        pointing = current_aliases(connection, [*had_alias, *serving])
        reads = connection.execute(
            sa.select(audit.c.subject, audit.c.detail["organisation"].as_string().label("organisation"))
            .where(audit.c.action == "read", audit.c.asset.in_(sa.select(assets.c.id).where(affected, governs)))
            .distinct(),
            values,
        ).all()
        deliveries = _deliveries(connection, caller, affected, now)
    return Governed(
        asset.id,
        deliveries=deliveries,
        descendants=descendants,
        versions=other_versions,
        warnings=[f"{reference_of(model)} {_SPARED}" for model in spared],
        unlisted=count - len(descendants),
        ungoverned=ungoverned,
        aliases=sorted(alias_reference(row, row.alias) for row in pointing),
        fetched_by=sorted({read.organisation for read in reads if read.organisation}),
        fetched_by_users=sorted({read.subject for read in reads if not read.organisation}),
    )


def _deliveries(
    connection: sa.Connection, caller: Caller, affected: sa.ColumnElement[bool], now: float
) -> list[MadeDelivery]:
    governed = sa.select(assets.c.id).where(affected, GOVERNABLE_WITH_EVALUATIONS)
    made = made_deliveries.c
    query = sa.select(made.asset, sa.func.count(), sa.func.max(made.at)).where(made.asset.in_(governed))
    rows = connection.execute(
        query.group_by(made.asset).order_by(made.asset).limit(_MOST_LISTED), caller_values(caller, now)
    ).all()
    models = models_of(connection, get_assets(connection, [row.asset for row in rows])) if rows else {}
    return [
        MadeDelivery(model=models[translation].reference, translation=translation, count=count, last=last)
        for translation, count, last in rows
    ]


def _listed(
    connection: sa.Connection, caller: Caller, now: float, *conditions: sa.ColumnElement[bool]
) -> list[Descendant]:
    query = sa.select(assets, GOVERNABLE_WITH_EVALUATIONS.label("governs")).where(*conditions)
    rows = connection.execute(query.order_by(assets.c.created).limit(_MOST_LISTED), caller_values(caller, now)).all()
    seen = standing(connection, caller, [read_asset(row) for row in rows])
    return [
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
    ]


def _work_loss(connection: sa.Connection, caller: Caller, erased: Sequence[str], now: float) -> WorkLoss | None:
    translations = connection.scalars(sa.select(assets.c.id).where(translates(erased)))
    consumers = consumers_of(connection, [*erased, *translations])
    losing = [consumer.id for consumer in consumers if consumer.has_copies or consumer.is_unfinished]
    if not losing:
        return None
    listed = sorted(readable_among(connection, caller, losing, now))[:_MOST_LISTED]
    return WorkLoss([reference_of(get_asset(connection, consumer)) for consumer in listed], len(losing) - len(listed))


def _models_that_serve(connection: sa.Connection, asset: Asset, now: float) -> list[str]:
    """The id of a translation's model, if its followers get this translation."""
    model = models_of(connection, [asset]).get(asset.id)
    if model is None:
        return []
    served = served_translation(connection, model, now)
    if served is None or served.id != asset.id:
        return []
    return [model.id]
