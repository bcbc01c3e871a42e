"""A model that contains values of rows gets more readers than its data only if its owner confirms that."""

from __future__ import annotations

import json
from collections.abc import Collection, Sequence

import sqlalchemy as sa

from polyshare.catalogue.assets import Asset
from polyshare.context import Ports
from polyshare.domain import row_values
from polyshare.domain.assets import Caller
from polyshare.domain.row_values import Finding, Reveal
from polyshare.errors import Conflict
from polyshare.operations import journal
from polyshare.operations.access import find_to_govern, readable_among
from polyshare.operations.audit import note
from polyshare.operations.governance.leaks import row_values_of
from polyshare.operations.journal.changes import RowValuesConfirmed
from polyshare.operations.readers import Audience, recorded_row_values
from polyshare.operations.rule import models_of


def findings_about(ports: Ports, caller: Caller, reference: str) -> list[Finding]:
    """As `row_values_of`, for an asset that the caller governs. A translation has those of its model."""
    with ports.catalogue.reading() as connection:
        model = _model_of(connection, find_to_govern(connection, caller, reference, ports.clock.now()))
    return row_values_of(ports, model)


def revealed_to(
    connection: sa.Connection, asset: Asset, audience: Audience, findings: Sequence[Finding], now: float
) -> list[Finding]:
    """The findings, with those of a training that has ended since, if this audience can't read the data."""
    model = _model_of(connection, asset)
    known = list(dict.fromkeys([*findings, *recorded_row_values(model)]))
    return known if known and not audience.reads_data(connection, model.id, now) else []


def describe(connection: sa.Connection, caller: Caller, asset: Asset, findings: Sequence[Finding], now: float) -> str:
    """An admin governs a model without reading it, and then learns no file's name."""
    if readable_among(connection, caller, [_model_of(connection, asset).id], now):
        return f"{asset.reference} contains {row_values.listed(findings)}"
    return f"{asset.reference} contains {' and '.join(row_values.kinds_of(findings))} of its data"


def confirm(
    connection: sa.Connection,
    ports: Ports,
    caller: Caller,
    asset: Asset,
    audience: Audience,
    findings: Sequence[Finding],
    confirmed: Collection[Reveal],
) -> None:
    """Record the caller's confirmation, before a locked asset gets this audience.

    Raises Conflict if the audience would newly get values of other kinds. Its field `reveal` has all the kinds.
    """
    now = ports.clock.now()
    revealed = revealed_to(connection, asset, audience, findings, now)
    kinds = row_values.kinds_of(revealed)
    forms = asset, _model_of(connection, asset)
    if set(kinds) - set(confirmed) and not any(audience.reads(connection, form.id, now) for form in forms):
        raise Conflict(
            f"{describe(connection, caller, asset, revealed, now)}. This would reveal these values to {audience},"
            f" beyond the readers of its data: to confirm that, add {row_values.as_options(kinds)}"
            f" (in Python or HTTP, `reveal` with {json.dumps(kinds)}; on the page, tick the box)",
            reveal=kinds,
        )
    earlier = asset.revealed or []
    if confirmed:
        note(connection, caller, "reveal", asset, now, detail={"to": str(audience), "kinds": ",".join(confirmed)})
        change = RowValuesConfirmed(at=now, kinds=[kind for kind in Reveal if kind in (*earlier, *confirmed)])
        journal.record(connection, ports, asset, change)


def _model_of(connection: sa.Connection, asset: Asset) -> Asset:
    return models_of(connection, [asset]).get(asset.id, asset)
