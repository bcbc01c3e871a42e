"""Compares the readers of a model with the readers of its data.

A model's *data* are its inputs and those of the trainings that it resumes, without packages. Erased data have no
readers, and neither have the data of a model from a delivery.

A *finding* says that a model contains values from the rows of its data, such as categories. A translation that was
*calibrated* for int8 also contains such values: the ranges that were measured on its own dataset.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

import sqlalchemy as sa

from polyshare.core.domain import row_values
from polyshare.core.domain.assets import ANONYMOUS, Caller, Kind, Role, State, Visibility
from polyshare.core.domain.channels import PACKAGES
from polyshare.core.domain.delivery import ORIGIN_ROW_VALUES
from polyshare.core.domain.metadata import Metadata, stored_values
from polyshare.core.domain.row_values import Reveal, RowValueFinding
from polyshare.core.domain.saved import RESUMED
from polyshare.core.domain.weights import WeightDigests
from polyshare.registry.catalogue.assets import Asset, find_assets
from polyshare.registry.catalogue.files import MAIN, file_rows
from polyshare.registry.catalogue.tables import assets, files, grants, parents
from polyshare.registry.operations.access import readable_among
from polyshare.registry.operations.journal.changes import Shared
from polyshare.registry.operations.rule import NOT_ERASED, PARTNER, READABLE, caller_values, meets, models_of

_links = parents.alias("resumed")
_TRAININGS = sa.select(sa.cast(sa.bindparam("model"), parents.c.parent.type).label("id")).cte(recursive=True)
_TRAININGS = _TRAININGS.union(
    sa.select(_links.c.parent).where(_links.c.asset == _TRAININGS.c.id, _links.c.role == RESUMED)
)
_HIDDEN_DATA = sa.select(parents.c.parent).where(
    parents.c.asset.in_(_TRAININGS.select()), parents.c.role != PACKAGES, ~meets(parents.c.parent, READABLE, NOT_ERASED)
)
_CALIBRATION_DATA = sa.select(parents.c.parent).where(
    parents.c.asset == sa.bindparam("translation"), parents.c.role == "dataset"
)
_HIDDEN_CALIBRATION_DATA = _CALIBRATION_DATA.where(~meets(parents.c.parent, READABLE, NOT_ERASED))


class Audience(NamedTuple):
    """The members of an organisation, or everybody."""

    organisation: str | None = None

    @classmethod
    def of(cls, visibility: Visibility, organisation: str) -> Audience:
        """The readers that the visibility `organisation` or `public` admits."""
        return cls(organisation) if visibility == Visibility.ORGANISATION else EVERYBODY

    def __str__(self) -> str:
        return f"members of {self.organisation}" if self.organisation else "everybody"

    def reads(self, connection: sa.Connection, asset: str, now: float) -> bool:
        return bool(readable_among(connection, self._caller, [asset], now))

    def reads_data(self, connection: sa.Connection, model: str, now: float) -> bool:
        return not self.hidden_data(connection, model, now) and not _is_delivered(connection, model)

    def hidden_data(self, connection: sa.Connection, model: str, now: float) -> set[str]:
        """The ids of those data of a model that this audience can't read."""
        return set(connection.scalars(_HIDDEN_DATA, {"model": model, **caller_values(self._caller, now)}))

    def reads_calibration_data(self, connection: sa.Connection, translation: str, now: float) -> bool:
        values = {"translation": translation, **caller_values(self._caller, now)}
        return connection.scalar(_HIDDEN_CALIBRATION_DATA, values) is None and not _is_delivered(
            connection, translation
        )

    @property
    def _caller(self) -> Caller:
        return Caller("", {self.organisation: Role.READER}) if self.organisation else ANONYMOUS


class _Receivers(Audience):
    def __str__(self) -> str:
        return "the receivers of the delivery"


EVERYBODY = Audience()
RECEIVERS = _Receivers()  # they can pass a delivery on to anybody


def _is_delivered(connection: sa.Connection, asset: str) -> bool:
    return bool(connection.scalar(sa.select(assets.c.origin_contracts.is_not(None)).where(assets.c.id == asset)))


def audiences_of(connection: sa.Connection, asset: Asset, now: float) -> list[Audience]:
    """The audiences that can read an asset by its own visibility and grants."""
    found = [Audience(partner) for partner in sorted(partners_of(connection, asset, now))]
    if asset.visibility != Visibility.PRIVATE:
        found.insert(0, Audience.of(asset.visibility, asset.organisation))
    return list(dict.fromkeys(found))


def default_visibility(connection: sa.Connection, model: str, organisation: str, now: float) -> Visibility:
    """`organisation` if its members can read a model's data, and otherwise `private`.

    The model's rows of `parents` must be stored already.
    """
    members = Audience(organisation)
    return Visibility.ORGANISATION if members.reads_data(connection, model, now) else Visibility.PRIVATE


def keeps_choice(
    connection: sa.Connection, audience: Audience, earlier: Asset, later: str, now: float, *, for_any_name: bool = False
) -> bool:
    """Whether an audience that somebody chose for the `earlier` model may get the `later` one, whose links are stored.

    The choice holds for inputs of the same names, unless it was made `for_any_name`. It holds only for readers who can
    read the new version of each input, or who couldn't read its earlier version either.
    """
    earlier_inputs = _inputs_of(connection, earlier.id)
    has_same_names = _names(connection, _inputs_of(connection, later)) <= _names(connection, earlier_inputs)
    if not has_same_names and not for_any_name:
        return False
    groups = {audience}
    if audience == EVERYBODY:  # this includes the readers of the earlier inputs
        groups |= _organisations_with_access(connection, earlier_inputs)
    return not any(_is_excluded_from_new_data(connection, group, earlier, later, now) for group in groups)


def _is_excluded_from_new_data(
    connection: sa.Connection, audience: Audience, earlier: Asset, later: str, now: float
) -> bool:
    """Whether the `later` model has data that an audience can't read, in the place of data that it could read."""
    hidden = audience.hidden_data(connection, later, now) - audience.hidden_data(connection, earlier.id, now)
    earlier_inputs = _inputs_of(connection, earlier.id)
    # An erased input keeps its visibility and its grants, and a grant that has expired since still counts.
    readable = {asset for asset in earlier_inputs if audience.reads(connection, asset, earlier.created)}
    if readable and readable == earlier_inputs:
        return bool(hidden)
    return bool(_names(connection, hidden) & _names(connection, readable))


def _inputs_of(connection: sa.Connection, model: str) -> set[str]:
    """The ids of a model's own inputs, without its packages and the training that it resumes."""
    is_data = parents.c.role.not_in((PACKAGES, RESUMED))
    return set(connection.scalars(sa.select(parents.c.parent).where(parents.c.asset == model, is_data)))


def _names(connection: sa.Connection, ids: Collection[str]) -> set[tuple[str, str]]:
    """The organisation and the name of each asset. An asset without a name has its id instead."""
    names = sa.select(assets.c.organisation, sa.func.coalesce(assets.c.name, assets.c.id))
    return set(connection.execute(names.where(assets.c.id.in_(ids))))


def _organisations_with_access(connection: sa.Connection, ids: Collection[str]) -> set[Audience]:
    """The organisations of these assets, and those that have or had a grant to read one."""
    owners = sa.select(assets.c.organisation).where(assets.c.id.in_(ids))
    partners = sa.select(grants.c.organisation).where(grants.c.asset.in_(ids))
    return set(map(Audience, connection.scalars(owners.union(partners))))


def recorded_row_values(model: Asset) -> list[RowValueFinding]:
    """The findings that a model's registration and training have recorded. Data formats before 9 recorded none."""
    findings = row_values.in_source(model.source_copies or [])
    if model.origin_contracts and model.metadata is not None:
        findings += row_values.from_field(str(stored_values(model.metadata).get(ORIGIN_ROW_VALUES, "")))
    if model.kind == Kind.MODEL and model.result_metadata is not None:
        result = Metadata.from_json(model.result_metadata).values()
        findings += row_values.from_field(str(result.get(row_values.FIELD, "")))
    return findings


def row_values_of_import(connection: sa.Connection, model: Asset) -> list[RowValueFinding]:
    """The findings that the names and digests of an import's files show. Other assets have none."""
    if model.kind != Kind.IMPORTED_MODEL:
        return []
    rows = file_rows(connection, model.id, MAIN)
    findings = row_values.in_unsearched_tables(row.path for row in rows)
    if model.origin_contracts:  # its origin has searched its tables
        findings = recorded_row_values(model)
    with_weights = sa.select(files.c.asset).where(files.c.digest.in_(WeightDigests.of(rows).digests))
    originals = sa.select(assets).where(assets.c.id.in_(with_weights), assets.c.kind == Kind.TRANSLATION)
    if any(map(is_calibrated, find_assets(connection, originals))):
        findings.append(row_values.in_calibration("its copy of a translation"))
    return findings


def is_calibrated(translation: Asset) -> bool:
    """Whether a translation contains ranges that were measured on real rows.

    An int8 translation counts as calibrated, unless it has failed or its result denies that.
    """
    if translation.kind != Kind.TRANSLATION or translation.fields.get("reduced_to") != "int8":
        return False
    if translation.result_metadata is None:
        return translation.state != State.FAILED
    result = Metadata.from_json(translation.result_metadata).values()
    return result.get("outcome") != "failed" and result.get(row_values.CALIBRATED) != "no"


def unconfirmed_range_readers(connection: sa.Connection, translation: Asset, now: float) -> list[Audience]:
    """A calibrated translation's readers who can't read its dataset, unless its owner has confirmed the ranges."""
    if not is_calibrated(translation) or Reveal.EXTREMES in (translation.revealed or ()):
        return []
    model = models_of(connection, [translation])[translation.id]
    dataset = connection.scalar(_CALIBRATION_DATA, {"translation": translation.id})
    if Reveal.EXTREMES in (model.revealed or ()) and dataset in _inputs_of(connection, model.id):
        return []
    candidates = [*audiences_of(connection, translation, now), *audiences_of(connection, model, now)]
    if PARTNER in translation.fields:  # no visibility admits everybody to a partner's translation
        candidates.append(Audience(translation.organisation))
    readers = [audience for audience in dict.fromkeys(candidates) if audience.reads(connection, translation.id, now)]
    return [audience for audience in readers if not audience.reads_calibration_data(connection, translation.id, now)]


def partners_of(connection: sa.Connection, asset: Asset, now: float) -> set[str]:
    """The organisations that have a current grant to read an asset."""
    found = read_grants(connection, asset.id).values()
    return {grant.organisation for grant in found if grant.expires is None or grant.expires > now}


def read_grants(connection: sa.Connection, asset: str) -> dict[str, Shared]:
    """The grants to read an asset, even expired ones, by organisation."""
    query = sa.select(*grants.c[Shared.__struct_fields__]).where(grants.c.asset == asset).order_by("organisation")
    return {row.organisation: Shared(**row._mapping) for row in connection.execute(query)}
