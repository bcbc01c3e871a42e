"""For `check`: the models that have more readers than their data."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import msgspec
import sqlalchemy as sa

from polyshare.core.domain.assets import COMPLETE, Kind, State
from polyshare.core.domain.row_values import in_calibration
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.operations.governance.following import translations_of
from polyshare.registry.operations.governance.leaks import row_values_of
from polyshare.registry.operations.readers import EVERYBODY, Audience, audiences_of, unconfirmed_range_readers
from polyshare.registry.operations.rule import NOT_ERASED

_MODELS = sa.select(assets.c.id).where(
    assets.c.kind.in_((Kind.MODEL, Kind.IMPORTED_MODEL)), assets.c.state.in_((*COMPLETE, State.FAILED)), NOT_ERASED
)


class Exposure(msgspec.Struct, frozen=True):
    """`readers` can read the model, or only its `translation`, but not all its data."""

    model: str
    translation: str | None
    owner: str
    readers: list[str]
    unconfirmed: list[str]  # the values of rows that it is known to contain, unless its owner has confirmed them


def model_ids(ports: Ports) -> Sequence[str]:
    """The ids of all models that are complete or have failed, and are not erased."""
    with ports.catalogue.reading() as connection:
        return connection.scalars(_MODELS.order_by(assets.c.id)).all()


def exposures(ports: Ports) -> Iterator[Exposure]:
    for model_id in model_ids(ports):
        with ports.catalogue.reading() as connection:
            model = get_asset(connection, model_id)
            forms = [model, *translations_of(connection, model_id)]
            readers = [_extra_readers(connection, form, model, ports.clock.now()) for form in forms]
            range_readers = [unconfirmed_range_readers(connection, form, ports.clock.now()) for form in forms]
        findings = row_values_of(ports, model) if any(readers) else []
        for form, extra, of_ranges in zip(forms, readers, range_readers, strict=True):
            unconfirmed = [finding.text for finding in findings if extra and finding.kind not in (form.revealed or ())]
            if of_ranges:
                unconfirmed.append(in_calibration("its graph").text)
            if names := _names([*extra, *of_ranges]):
                yield Exposure(model.reference, None if form is model else form.id, model.owner, names, unconfirmed)


def _extra_readers(connection: sa.Connection, asset: Asset, model: Asset, now: float) -> list[Audience]:
    """The asset's readers who can't read the model's data. For a translation, only those that its model lacks."""
    audiences = audiences_of(connection, asset, now)
    if asset is not model:
        audiences = [one for one in audiences if one.reads(connection, asset.id, now)]
        audiences = [one for one in audiences if not one.reads(connection, model.id, now)]
    return [one for one in audiences if not one.reads_data(connection, model.id, now)]


def _names(readers: Sequence[Audience]) -> list[str]:
    return [str(EVERYBODY)] if EVERYBODY in readers else list(map(str, dict.fromkeys(readers)))
