"""Rows of assets, as typed values. `asset_transitions` changes them."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any, TypedDict

import msgspec
import sqlalchemy as sa

from polyshare.core.api import Delivered
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import COMPLETE, Access, Kind, State, Visibility, reference_of
from polyshare.core.domain.delivery import OriginContracts
from polyshare.core.domain.job_request import (
    EVALUATION_SCHEMA,
    TRAINING_SCHEMA,
    EvaluationRequest,
    JobRequest,
    TrainingRequest,
    read_request,
)
from polyshare.core.domain.metadata import Scalar
from polyshare.core.domain.row_values import Reveal
from polyshare.registry.catalogue.statements import in_list
from polyshare.registry.catalogue.tables import assets

ERASED_COLUMNS: Mapping[str, Any] = {
    "fields": {},
    **dict.fromkeys(("metadata", "salt", "content_root", "reason", "is_cancelled", "source_copies", "origin_proofs")),
    **dict.fromkeys(("result_salt", "result_root", "result_metadata", "run")),
}


class Sealed(msgspec.Struct, frozen=True):
    """The data that is fixed at registration and deleted when the asset is erased."""

    salt: bytes
    content_root: bytes
    metadata: dict[str, Any]


class JobResult(msgspec.Struct, frozen=True):
    """The result of an asset's job. `outcome` is 1 for completed, 2 for failed."""

    outcome: int
    salt: bytes
    root: bytes
    metadata: dict[str, Any]
    run: dict[str, Any]
    provenance: bytes


class OriginProofs(TypedDict):
    """The newest proofs of an asset from a delivery.

    They come from its origin, the registry that wrote the delivery.
    """

    proven_at: int  # the origin had not revoked or erased the asset at this time, in Unix seconds
    delivered: dict[str, Any]  # an api.Delivered


class BriefAsset(msgspec.Struct, frozen=True, kw_only=True):
    """The columns of `assets` that identify an asset and give its status, without the slow JSON documents."""

    id: str
    kind: Kind
    organisation: str
    owner: str
    name: str | None = None
    version: int | None = None
    visibility: Visibility
    access: Access | None = None
    state: State
    created: float
    address: str | None = None
    revoked: float | None = None
    revocation_reason: str | None = None
    revocation_anchored: float | None = None
    erased: float | None = None
    retrained_for: str | None = None

    @property
    def reference(self) -> str:
        """org/name@version, or the UUID of an asset without a name."""
        return reference_of(self)


BRIEF_COLUMNS = BriefAsset.__struct_fields__


class Asset(BriefAsset, frozen=True, kw_only=True):
    """A row of `assets`; see the table for the columns."""

    supersedes: str | None = None
    fields: dict[str, Any] = {}
    salt: bytes | None = None
    content_root: bytes | None = None
    metadata: dict[str, Any] | None = None
    record: bytes | None = None
    request: dict[str, object] | None = None  # as stored: a job's request, a reservation, or the mark of an erasure
    outcome: int | None = None
    reason: str | None = None
    result_salt: bytes | None = None
    result_root: bytes | None = None
    result_metadata: dict[str, Any] | None = None
    run: dict[str, Any] | None = None
    provenance: bytes | None = None
    anchored: float | None = None
    result_anchored: float | None = None
    erase_again: float | None = None
    journalled: int = 0
    is_visibility_set: bool | None = None
    revealed: list[Reveal] | None = None
    source_copies: list[str] | None = None
    erases_reports: bool | None = None
    is_linked_by_weights: bool | None = None
    origin_contracts: OriginContracts | None = None
    origin_proofs: OriginProofs | None = None
    is_cancelled: bool | None = None

    @property
    def ended_by_cancellation(self) -> bool:
        """A job can still succeed after somebody has asked to cancel it."""
        return self.state == State.FAILED and bool(self.is_cancelled)

    @property
    def delivered(self) -> Delivered | None:
        """The origin's evidence, if the asset was imported from a delivery and is not erased."""
        return decoding.convert(self.origin_proofs["delivered"], Delivered) if self.origin_proofs else None

    @property
    def is_finished(self) -> bool:
        """Whether it has its final state, and the ledger has all its records."""
        if self.state not in (*COMPLETE, State.FAILED):
            return False
        if self.state == State.FAILED and self.record is None:
            return True
        awaits_result = self.request is not None and self.erased is None  # an erased result can't be written again
        return self.anchored is not None and (not awaits_result or self.result_anchored is not None)

    @property
    def job_request(self) -> JobRequest | None:
        """The request of the asset's job. None without a job, for a reservation, and after the asset is erased."""
        return read_request(self.request)

    @property
    def training_request(self) -> TrainingRequest | None:
        """Like `job_request`, but only of a model that is trained here."""
        request = self.job_request
        return request if request is not None and request["schema"] == TRAINING_SCHEMA else None

    @property
    def evaluation_request(self) -> EvaluationRequest | None:
        """Like `job_request`, but only of an evaluation."""
        request = self.job_request
        return request if request is not None and request["schema"] == EVALUATION_SCHEMA else None

    @property
    def parameters(self) -> Mapping[str, Scalar]:
        """The parameters of its training or evaluation. Other assets have none."""
        request = self.training_request or self.evaluation_request
        return request["parameters"] if request else {}

    @property
    def sealed(self) -> Sealed:
        """The salt, content root and metadata. The asset must be registered, and not erased."""
        return decoding.convert(self, Sealed, from_attributes=True)

    @property
    def result(self) -> JobResult | None:
        """The result of the asset's job. None until the job ends, and after the asset is erased."""
        if self.outcome is None or self.result_salt is None:
            return None
        assert self.result_root is not None
        assert self.result_metadata is not None
        assert self.run is not None
        assert self.provenance is not None
        return JobResult(
            self.outcome, self.result_salt, self.result_root, self.result_metadata, self.run, self.provenance
        )

    @property
    def on_ledger(self) -> tuple[bytes, str]:
        """The record and the contract's address. Only for a registered asset."""
        assert self.record is not None
        assert self.address is not None
        return self.record, self.address


def read_asset(row: sa.Row[Any]) -> Asset:
    """An asset from a row that has all columns of `assets`."""
    return decoding.convert(row, Asset, from_attributes=True)


def read_brief(row: sa.Row[Any]) -> BriefAsset:
    """As `read_asset`, from a row that has the `BRIEF_COLUMNS`."""
    return decoding.convert(row, BriefAsset, from_attributes=True)


def get_assets(connection: sa.Connection, ids: Collection[str]) -> list[Asset]:
    """The assets with these ids, in the order of their ids."""
    return find_assets(connection, _BY_IDS, {"ids": ids})


def get_asset(connection: sa.Connection, asset: str) -> Asset:
    """An asset that is known to exist."""
    return read_asset(connection.execute(_BY_ID, {"asset": asset}).one())


def find_asset(connection: sa.Connection, query: sa.Select[Any], values: Mapping[str, Any] = {}) -> Asset | None:
    """The first asset in a query's result."""
    row = connection.execute(query, values).first()
    return None if row is None else read_asset(row)


def find_assets(connection: sa.Connection, query: sa.Select[Any], values: Mapping[str, Any] = {}) -> list[Asset]:
    """All assets in a query's result."""
    return [read_asset(row) for row in connection.execute(query, values)]


_BY_ID = sa.select(assets).where(assets.c.id == sa.bindparam("asset"))
_BY_IDS = sa.select(assets).where(in_list(assets.c.id, "ids")).order_by(assets.c.id)


def has_assets(connection: sa.Connection) -> bool:
    return connection.scalar(sa.select(assets.c.id).limit(1)) is not None


def models_in_training(connection: sa.Connection) -> list[Asset]:
    is_training = assets.c.state.in_((State.RUNNING, State.PUBLISHING))
    return find_assets(connection, sa.select(assets).where(assets.c.kind == Kind.MODEL, is_training))
