"""Models that may show their data to more readers: the list for `check`, and the owner's warning."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec
import sqlalchemy as sa

from polyshare.catalogue.assets import Asset, get_asset
from polyshare.catalogue.jobs import job_of
from polyshare.catalogue.tables import assets, grants, parents
from polyshare.context import Ports
from polyshare.domain.assets import ANONYMOUS, Caller, Kind, Role
from polyshare.domain.channels import PACKAGES
from polyshare.domain.row_values import Finding
from polyshare.operations.access import readable_among, requester
from polyshare.operations.governance.following import translations_of
from polyshare.operations.governance.leaks import LEAKING_RELEASES, row_values_of
from polyshare.operations.rule import NOT_ERASED, READABLE, caller_values, meets, models_of

REMEDY = (
    "Inspect these files. If they contain private values, withdraw the readers' access, train the model again, and"
    " erase the old version: see docs/access.md#models-that-may-reveal-their-data"
)
_EVERYBODY = "everybody"
_TRAININGS = sa.select(assets.c.id).where(assets.c.kind == Kind.MODEL, NOT_ERASED)
_HIDDEN_DATA = sa.select(parents.c.parent).where(
    parents.c.asset == sa.bindparam("model"), parents.c.role != PACKAGES, ~meets(parents.c.parent, READABLE, NOT_ERASED)
)


class Exposure(msgspec.Struct, frozen=True):
    """`readers` can read the model, or only its `translation`, but not all its data."""

    model: str
    translation: str | None
    owner: str
    readers: list[str]
    leaks: list[Finding]
    remedy: str = REMEDY


def exposures(ports: Ports) -> Iterator[Exposure]:
    """The models and translations that contain values of rows, and have more readers than their data."""
    with ports.catalogue.reading() as connection:
        ids = connection.scalars(_TRAININGS.order_by(assets.c.id)).all()
    for model_id in ids:
        with ports.catalogue.reading() as connection:
            model = get_asset(connection, model_id)
            readers = {
                asset.id: _extra_readers(connection, asset, model, ports.clock.now())
                for asset in (model, *translations_of(connection, model_id))
            }
        exposed = [asset_id for asset_id in readers if readers[asset_id]]
        if exposed and (leaks := row_values_of(ports, model)):
            for asset_id in exposed:
                translation = None if asset_id == model_id else asset_id
                yield Exposure(model.reference, translation, model.owner, readers[asset_id], leaks)


def sharing_warnings(ports: Ports, caller: Caller, asset: Asset, organisation: str | None = None) -> list[str]:
    """A warning if this model, or the model of this translation, may leak data to an organisation or to everybody."""
    reader = Caller("", {organisation: Role.READER}) if organisation else ANONYMOUS
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        model = models_of(connection, [asset]).get(asset.id, asset)
        if model.training_request is None or _reads_data(connection, reader, model, now):
            return []
        reads_model = bool(readable_among(connection, caller, [model.id], now))  # admins can govern without reading
    leaks = row_values_of(ports, model)
    if not leaks:
        return []
    causes = "; ".join(leak.text if reads_model else leak.kind for leak in leaks)
    release = LEAKING_RELEASES.get(model.training_request.get("contract", 1))
    subject = f"{model.reference} was trained by release {release}, so it" if release else model.reference
    return [f"{subject} and its translations may reveal its data: {causes}. {REMEDY}"]


def _extra_readers(connection: sa.Connection, asset: Asset, model: Asset, now: float) -> list[str]:
    """The asset's readers who can't read the model's data. For a translation, only those that its model lacks."""
    found = []
    for name, caller in _possible_readers(connection, asset).items():
        readable = readable_among(connection, caller, [asset.id, model.id], now)
        if readable == {asset.id} and not _reads_data(connection, caller, model, now):
            found.append(name)
    return [_EVERYBODY] if _EVERYBODY in found else found


def _possible_readers(connection: sa.Connection, asset: Asset) -> dict[str, Caller]:
    """A caller for each way to read an asset, by its description. The rule of access then decides about each."""
    callers = {_EVERYBODY: ANONYMOUS}
    partners = connection.scalars(sa.select(grants.c.organisation).where(grants.c.asset == asset.id))
    for organisation in (asset.organisation, *sorted(partners)):
        callers[f"members of {organisation}"] = Caller("", {organisation: Role.READER})
    job = job_of(connection, asset.id)
    owner = requester(job, asset) if job else Caller(asset.owner, {asset.organisation: Role.READER})
    callers[f"the user {asset.owner}"] = owner
    return callers


def _reads_data(connection: sa.Connection, caller: Caller, model: Asset, now: float) -> bool:
    return connection.scalar(_HIDDEN_DATA, {"model": model.id, **caller_values(caller, now)}) is None
