"""The changes of a registered asset. Requests and rebuilds both use `apply` to make a change in the catalogue.

The tags and the fields are stored JSON. A field with a default is missing in the changes of some release.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import msgspec
import sqlalchemy as sa
from msgspec import UNSET, UnsetType
from msgspec.structs import asdict

from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Access, Visibility
from polyshare.core.domain.channels import EXAMPLES
from polyshare.core.domain.row_values import Reveal
from polyshare.core.domain.saved import WORK_PRUNED
from polyshare.core.domain.scores import KEPT_SCORES
from polyshare.core.domain.training_log import LOG_FILE
from polyshare.errors import Conflict
from polyshare.registry.catalogue import logs, search
from polyshare.registry.catalogue.asset_transitions import (
    change_visibility,
    confirm_row_values,
    erase_asset,
    extend_erasure,
    mark_cancelled,
    mark_retrained,
    revoke_asset,
    store_origin_proofs,
    store_result,
)
from polyshare.registry.catalogue.assets import Asset, JobResult, OriginProofs
from polyshare.registry.catalogue.files import PRUNABLE_WORK, REPORT, WORK, FileRow, insert_files
from polyshare.registry.catalogue.stages import CONFIRMED, WITHHELD, add_stage, forget_details
from polyshare.registry.catalogue.tables import (
    aliases,
    attestations,
    evaluation_grants,
    files,
    grants,
    jobs,
    made_deliveries,
    requirements,
    retraining,
)
from polyshare.registry.earlier.journal import completed_change
from polyshare.registry.operations.documents import lasting_fields, own_fields


class Change(msgspec.Struct, frozen=True, kw_only=True, tag_field="change"):
    """An entry of an asset's journal."""

    at: float

    @classmethod
    def tag(cls) -> str:
        """The name of this kind of change in the journal."""
        return str(cls.__struct_config__.tag)

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        """Change the rows of a locked asset."""
        raise NotImplementedError


class Shared(Change, frozen=True, kw_only=True, omit_defaults=True, tag="share"):
    """An organisation can read the asset. This replaces its earlier grant, of either kind."""

    organisation: str
    by: str
    expires: float | None
    aliases: list[str] | None = None  # the next version of each of these gets the grant too

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        _delete_grant(connection, asset, self.organisation)
        connection.execute(grants.insert().values(asset=asset.id, **asdict(self)))


class SharedToEvaluate(Shared, frozen=True, kw_only=True, tag="share to evaluate"):
    """An organisation can only evaluate on the dataset."""

    terms: dict[str, Any]  # an api.EvaluationTerms

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        _delete_grant(connection, asset, self.organisation)
        columns = {name: value for name, value in asdict(self).items() if name != "aliases"}
        connection.execute(evaluation_grants.insert().values(asset=asset.id, **columns))


class Unshared(Change, frozen=True, kw_only=True, tag="unshare"):
    organisation: str

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        _delete_grant(connection, asset, self.organisation)


class VisibilitySet(Change, frozen=True, kw_only=True, tag="visibility"):
    visibility: Visibility
    access: Access | UnsetType | None = UNSET

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        access = Access.OWN if self.access is UNSET else self.access
        change_visibility(connection, asset, self.visibility, access)


class ReadersWithheld(Change, frozen=True, kw_only=True, tag="withhold"):
    """A model with unconfirmed row values loses the readers who can't read its data."""

    visibility: Visibility | None  # None leaves it as it is
    partners: list[str]
    reason: str

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        if self.visibility:
            change_visibility(connection, asset, self.visibility, Access.INPUTS)
        for partner in self.partners:
            _delete_grant(connection, asset, partner)
        add_stage(connection, asset.id, WITHHELD, self.at, self.reason)


class RowValuesConfirmed(Change, frozen=True, kw_only=True, tag="reveal"):
    kinds: list[Reveal]  # with those of earlier confirmations

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        confirm_row_values(connection, asset.id, self.kinds)
        add_stage(connection, asset.id, CONFIRMED, self.at, ", ".join(self.kinds))


class AliasMoved(Change, frozen=True, kw_only=True, omit_defaults=True, tag="alias"):
    """An alias points to the asset, or is removed from it."""

    alias: str
    removed: bool
    by: str
    by_rule: bool | None  # None means the same as False
    id: str | None = None  # this and the next two describe the move's record
    address: str | None = None
    sealed: dict[str, Any] | None = None
    evidence: list[str] | None = None  # the ids of the evaluations that met the alias's requirements

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        connection.execute(aliases.insert().values(**_named(asset), **asdict(self)))


class MoveRecorded(Change, frozen=True, kw_only=True, tag="alias record"):
    """The move that was made at the time `at` without a record gets one."""

    alias: str
    columns: dict[str, Any]  # id, address and sealed

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        same = aliases.c.asset == asset.id, aliases.c.alias == self.alias, aliases.c.at == self.at
        connection.execute(aliases.update().where(*same).values(self.columns))


class RequirementSet(Change, frozen=True, kw_only=True, tag="requirement"):
    alias: str
    dataset: str
    terms: dict[str, Any] | None  # None removes the requirement
    by: str

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        connection.execute(requirements.insert().values(**_named(asset), **asdict(self)))


class RetrainingChanged(Change, frozen=True, kw_only=True, tag="retraining"):
    """An alias's rule, or one of its rounds, has a new state: see `catalogue.retraining`."""

    alias: str
    topic: str
    state: dict[str, Any] | None

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        key = {"organisation": asset.organisation, "name": asset.name, "alias": self.alias, "topic": self.topic}
        connection.execute(retraining.delete().filter_by(**key).where(retraining.c.at < self.at))
        if connection.scalar(sa.select(retraining.c.at).filter_by(**key)) is None:  # a rebuild has no order of assets
            connection.execute(retraining.insert().values(**_named(asset), **asdict(self)))
        if asset.retrained_for is None and (self.state or {}).get("model") == asset.id:
            mark_retrained(connection, asset.id, self.alias)


class Pinned(Change, frozen=True, kw_only=True, tag="translation pinned"):
    """The model serves only this translation, or none. The tag is also the name of a stage."""

    translation: str | None

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        add_stage(connection, asset.id, self.tag(), self.at, self.translation)


class Unpinned(Pinned, frozen=True, kw_only=True, tag="translation unpinned"):
    """The model serves its newest translation again."""


class Attested(Change, frozen=True, kw_only=True, tag="attest"):
    attestation: dict[str, Any]

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        known = connection.scalars(sa.select(attestations.c.statement).where(attestations.c.asset == asset.id)).all()
        if self.attestation not in known:  # the journal can have it twice, after a failed commit
            connection.execute(attestations.insert().values(asset=asset.id, statement=self.attestation))


class DeliveryMade(Change, frozen=True, kw_only=True, omit_defaults=True, tag="deliver"):
    """A translation has left the registry in a delivery: see the table `made_deliveries`."""

    contents: str | None = None
    proofs: list[dict[str, Any]] | None = None

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        connection.execute(made_deliveries.insert().values(asset=asset.id, **asdict(self)))


class OriginProven(Change, frozen=True, kw_only=True, tag="origin proofs"):
    """A later delivery replaces the origin's proofs of an imported asset."""

    proofs: OriginProofs

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        store_origin_proofs(connection, asset.id, self.proofs)


class JobEnded(Change, frozen=True, kw_only=True, omit_defaults=True, tag="result"):
    """The result of the asset's job. The asset's state changes only after this is in the journal."""

    outcome: int
    reason: str | None
    is_cancelled: bool
    salt: str  # hexadecimal, like the content root and the provenance
    content_root: str
    metadata: dict[str, Any]
    run: dict[str, Any]
    provenance: str
    files: list[FileRow]
    work: list[FileRow] = []

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        result = JobResult(
            outcome=self.outcome,
            salt=bytes.fromhex(self.salt),
            root=bytes.fromhex(self.content_root),
            metadata=self.metadata,
            run=self.run,
            provenance=bytes.fromhex(self.provenance),
        )
        store_result(connection, asset.id, result, self.reason)
        if self.is_cancelled:
            mark_cancelled(connection, asset.id)
        search.index(connection, asset.id, own_fields(self.metadata))
        insert_files(connection, asset.id, [*self.files, *self.work])
        if any(file["part"] == REPORT and file["path"] == LOG_FILE for file in self.files):
            logs.delete(connection, asset.id)


class WorkPruned(Change, frozen=True, kw_only=True, omit_defaults=True, tag="prune work"):
    """An asset's work files are deleted. Only an erasure also deletes its examples, and a training's report and log."""

    with_examples: bool = False
    with_report: bool = False

    def deletes(self, file: Mapping[Any, Any]) -> bool:
        if file["part"] == REPORT:
            return self.with_report
        is_kept = file["path"].startswith(EXAMPLES) and not self.with_examples
        return bool(file["part"] == WORK) and not is_kept

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        deleted = files.c.part == WORK if self.with_examples else PRUNABLE_WORK
        connection.execute(files.delete().where(files.c.asset == asset.id, deleted))
        if self.with_report:
            connection.execute(files.delete().where(files.c.asset == asset.id, files.c.part == REPORT))
            _delete_log(connection, asset)
        add_stage(connection, asset.id, WORK_PRUNED, self.at)


class Repaired(Change, frozen=True, kw_only=True, tag="repair"):
    """A damaged blob is replaced by an intact one. Both are named by their keys."""

    damaged: str
    intact: str

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        damaged = files.c.asset == asset.id, files.c.key == self.damaged
        connection.execute(files.update().where(*damaged).values(key=self.intact))


class Revoked(Change, frozen=True, kw_only=True, tag="revoke"):
    reason: str
    time: int  # in whole Unix seconds, as the digest on the ledger covers it

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        revoke_asset(connection, asset.id, self.reason, self.time)


class ErasureBegun(Change, frozen=True, kw_only=True, omit_defaults=True, tag="erase"):
    """The catalogue forgets the asset's metadata. `governance.erasure` then deletes its files."""

    time: float
    with_reports: bool = False  # of the trainings that read the asset
    kept_scores: dict[str, float] = {}

    def apply(self, connection: sa.Connection, asset: Asset) -> None:
        kept = {KEPT_SCORES: self.kept_scores} if self.kept_scores else {}
        erase_asset(connection, asset, lasting_fields(asset) | kept, self.time)
        if self.with_reports:
            extend_erasure(connection, asset.id, self.time)
        _delete_log(connection, asset)
        for table in (grants, evaluation_grants, attestations):
            connection.execute(table.delete().where(table.c.asset == asset.id))
        search.forget(connection, asset.id)
        forget_details(connection, [asset.id])
        add_stage(connection, asset.id, "erased", self.time)


KINDS: tuple[type[Change], ...] = (
    Shared,
    SharedToEvaluate,
    Unshared,
    VisibilitySet,
    ReadersWithheld,
    RowValuesConfirmed,
    AliasMoved,
    MoveRecorded,
    RequirementSet,
    RetrainingChanged,
    Pinned,
    Unpinned,
    Attested,
    DeliveryMade,
    OriginProven,
    JobEnded,
    WorkPruned,
    Repaired,
    Revoked,
    ErasureBegun,
)
_BY_TAG = {kind.tag(): kind for kind in KINDS}


def read_change(document: Mapping[str, Any]) -> Change:
    """The change in a document of the journal. Raises msgspec.ValidationError if it is malformed.

    Raises Conflict for an unknown kind. To skip it could give back something that was withdrawn.
    """
    tag = decoding.convert(document.get("change"), str)
    if tag not in _BY_TAG:
        raise Conflict(
            f"the journal has the change {tag[:100]!r}, which this release doesn't know:"
            " install the newer release that last ran it"
        )
    return decoding.convert(completed_change(document), _BY_TAG[tag])


def _delete_grant(connection: sa.Connection, asset: Asset, organisation: str) -> None:
    for table in (grants, evaluation_grants):
        connection.execute(table.delete().where(table.c.asset == asset.id, table.c.organisation == organisation))


def _delete_log(connection: sa.Connection, asset: Asset) -> None:
    connection.execute(jobs.update().where(jobs.c.asset == asset.id).values(log_tail=""))
    logs.delete(connection, asset.id)


def _named(asset: Asset) -> dict[str, str | None]:
    return {"asset": asset.id, "organisation": asset.organisation, "name": asset.name}
