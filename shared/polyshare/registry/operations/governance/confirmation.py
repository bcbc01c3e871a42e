"""Requires the owner's confirmation before a model gets readers who would learn values of data that they can't read.

A *finding* describes such values in a model's files. The owner confirms their kinds with `--reveal`. A translation that
was *calibrated* for int8 contains the ranges of its dataset, which count as the kind `extremes`.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Sequence

import sqlalchemy as sa

from polyshare.core.domain import row_values
from polyshare.core.domain.assets import UNACKNOWLEDGED, Access, Caller, Kind
from polyshare.core.domain.row_values import Reveal, RowValueFinding
from polyshare.errors import Conflict
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.locks import lock_asset
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.access import find_to_govern, readable_among
from polyshare.registry.operations.audit import note
from polyshare.registry.operations.governance.following import translations_of
from polyshare.registry.operations.governance.leaks import row_values_of
from polyshare.registry.operations.journal.changes import RowValuesConfirmed
from polyshare.registry.operations.readers import Audience, is_calibrated, recorded_row_values
from polyshare.registry.operations.rule import PARTNER, models_of


def findings_about(ports: Ports, caller: Caller, reference: str) -> list[RowValueFinding]:
    """As `row_values_of`, for an asset that the caller governs. A translation has those of its model."""
    with ports.catalogue.reading() as connection:
        model = _model_of(connection, find_to_govern(connection, caller, reference, ports.clock.now()))
    return row_values_of(ports, model)


def revealed_to(
    connection: sa.Connection, asset: Asset, audience: Audience, findings: Sequence[RowValueFinding], now: float
) -> list[RowValueFinding]:
    """The values that an audience would get with an asset and its translations, and can't read in their data."""
    calibrated = _calibrated_for(connection, asset, audience, now)
    return _of_model(connection, asset, audience, findings, now) + [_ranges_in(form, asset) for form in calibrated]


def describe(
    connection: sa.Connection, caller: Caller, asset: Asset, findings: Sequence[RowValueFinding], now: float
) -> str:
    """A sentence about the values that an asset contains. It names no file unless the caller can read the model.

    An admin can govern a model without being able to read it.
    """
    if readable_among(connection, caller, [_model_of(connection, asset).id], now):
        return f"{asset.reference} contains {row_values.listed(findings)}"
    return f"{asset.reference} contains {' and '.join(row_values.kinds_of(findings))} of its data"


def confirm(
    connection: sa.Connection,
    ports: Ports,
    caller: Caller,
    asset: Asset,
    audience: Audience,
    findings: Sequence[RowValueFinding],
    confirmed: Collection[Reveal],
    *,
    name: str = "",
) -> None:
    """Record the caller's confirmation, before a locked asset gets this audience.

    `name` replaces its name in a message.

    Raises Conflict if the audience would newly get kinds of values that are not `confirmed`. The error's field `reveal`
    lists all kinds that the audience would get.
    """
    now = ports.clock.now()
    revealed = revealed_to(connection, asset, audience, findings, now)
    kinds = row_values.kinds_of(revealed)
    calibrated = _calibrated_for(connection, asset, audience, now)
    needed = set()
    if not any(audience.reads(connection, form.id, now) for form in (asset, _model_of(connection, asset))):
        needed.update(row_values.kinds_of(_of_model(connection, asset, audience, findings, now)))
    if not all(audience.reads(connection, form.id, now) for form in calibrated):
        needed.add(Reveal.EXTREMES)
    if needed - set(confirmed):
        values = describe(connection, caller, asset, revealed, now).removeprefix(asset.reference)
        raise Conflict(
            f"{name or asset.reference}{values}. This would reveal these values to {audience},"
            f" beyond the readers of its data: to confirm that, add {row_values.as_options(kinds)}"
            f" (in Python or HTTP, `reveal` with {json.dumps(kinds)}; on the page, tick the box)",
            reveal=kinds,
        )
    if confirmed:
        note(connection, caller, "reveal", asset, now, detail={"to": str(audience), "kinds": ",".join(confirmed)})
        _record(connection, ports, asset, confirmed)
    if Reveal.EXTREMES in confirmed:
        for translation in calibrated:  # its dataset can be another than the model's
            if translation.id != asset.id and (locked := lock_asset(connection, translation.id)):
                _record(connection, ports, locked, [Reveal.EXTREMES])


def _record(connection: sa.Connection, ports: Ports, asset: Asset, confirmed: Collection[Reveal]) -> None:
    kinds = [kind for kind in Reveal if kind in (*(asset.revealed or ()), *confirmed)]
    change = RowValuesConfirmed(at=ports.clock.now(), kinds=kinds)
    if asset.state in UNACKNOWLEDGED:
        change.apply(connection, asset)  # its registration will have it
    else:
        journal.record(connection, ports, asset, change)


def _of_model(
    connection: sa.Connection, asset: Asset, audience: Audience, findings: Sequence[RowValueFinding], now: float
) -> list[RowValueFinding]:
    """The findings, with those of a training that has ended since, if this audience can't read the model's data."""
    model = _model_of(connection, asset)
    known = list(dict.fromkeys([*findings, *recorded_row_values(model)]))
    return known if known and not audience.reads_data(connection, model.id, now) else []


def _calibrated_for(connection: sa.Connection, asset: Asset, audience: Audience, now: float) -> list[Asset]:
    """The calibrated translations that an audience would get with an asset, without reading their datasets."""
    forms = [asset]
    if asset.kind != Kind.TRANSLATION:
        forms = [form for form in translations_of(connection, asset.id) if _follows_to(form, audience)]
    calibrated = filter(is_calibrated, forms)
    return [form for form in calibrated if not audience.reads_calibration_data(connection, form.id, now)]


def _follows_to(translation: Asset, audience: Audience) -> bool:
    """Whether an audience gets this translation together with its model.

    A translation that a partner requested stays with that partner and the model's organisation.
    """
    partner = translation.fields.get(PARTNER)
    is_concerned = partner is None or audience.organisation in (partner, translation.organisation)
    return is_concerned and translation.access in (Access.MODEL, None)


def _ranges_in(translation: Asset, asset: Asset) -> RowValueFinding:
    return row_values.in_calibration("its graph" if translation.id == asset.id else f"its translation {translation.id}")


def _model_of(connection: sa.Connection, asset: Asset) -> Asset:
    return models_of(connection, [asset]).get(asset.id, asset)
