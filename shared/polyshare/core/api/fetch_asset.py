"""The function fetch_asset: an asset's document and the URLs of its files."""

from __future__ import annotations

from typing import Annotated, Any

from msgspec import UNSET, Meta, Struct, UnsetType
from msgspec.structs import replace

from polyshare.core.api.catalogue import DisclosedField, Relative, RelativeResult
from polyshare.core.api.common import Address, Hex32, Id, Name, Request, Shown, Size, Skipped, Time, Version
from polyshare.core.api.govern import Attestation, SealedMove
from polyshare.core.api.prove import Chain, LedgerProof
from polyshare.core.domain.metadata import Metadata
from polyshare.core.domain.origin import Origin
from polyshare.core.domain.recall import FETCH_ANYWAY, why_unusable
from polyshare.errors import Conflict


class AskDownloadUrls(Request):
    paths: Annotated[list[str], Meta(min_length=1, max_length=500)]
    part: str = "main"
    """main, source, report or work."""
    allow_revoked: bool = False
    """Accept an asset that is revoked, or made from a revoked asset."""


class DownloadUrl(Struct):
    url: str
    headers: dict[str, str] = {}
    parts: list[str] = []
    """Part digests, if the file has more than one part."""
    offset: Size = 0
    """Where the file's bytes begin in the object."""


class DownloadUrls(Struct):
    urls: list[DownloadUrl]


class FileDocument(Struct):
    path: str
    size: Size
    digest: str
    parts_root: str = ""
    """The Merkle root over the digests of the file's parts of 16 MiB, if it has several."""


class WorkFiles(Struct):
    """The files that a training left in its working folder, besides the model. The ledger doesn't cover them."""

    files: list[FileDocument]


class LogPiece(Struct):
    """A part of a training's log, with the output of all its attempts."""

    data: bytes
    """At most 2 MiB, from the requested position."""
    size: Size
    """The bytes that the log has now."""
    resumed: Id | None = None
    """The model whose training this one continues, if you can read it."""


class FileProof(Struct):
    """Shows that a file is at this position of the content tree: the hashes beside its path, from the bottom up."""

    index: Size
    hashes: list[Hex32]


class ContentDocument(Struct, kw_only=True):
    """Files and their commitment on the ledger: sha256("polyshare/content/1" ‖ salt ‖ root)."""

    salt: str
    root: str
    files: list[FileDocument]
    total: Size | None = None
    """The number of all files, if only some are listed."""
    proofs: list[FileProof] = []
    """One for each listed file, if only some are."""


class RequestDocument(Struct, kw_only=True):
    """A job's request. `root` is the sha256 of its RFC 8785 form; the commitment is computed as for content."""

    salt: str
    root: str
    request: dict[str, Any]


class ResultDocument(Struct, kw_only=True):
    outcome: int
    anchored: bool
    content: ContentDocument
    metadata: dict[str, Any]
    """The document that the record commits to."""
    provenance: str
    run: dict[str, Any]


class RevokedDocument(Struct):
    reason: str
    at: Annotated[int, Meta(ge=0, le=10**11)]
    anchored: bool


class AliasDocument(Struct, kw_only=True):
    """The newest move of the alias by which an asset was requested."""

    move: SealedMove
    anchored: bool


class SkippedVersion(Struct):
    """A later version that the plain name skips. The ledger doesn't prove that."""

    version: Version
    address: Address
    cause: Skipped


class ProvenMove(Struct, kw_only=True):
    """The move of an alias to a delivered model."""

    move: SealedMove
    proof: LedgerProof


class DeliveredScores(Struct, kw_only=True):
    """The overall scores of an evaluation, without its other fields and its files."""

    address: Address
    fields: Annotated[list[DisclosedField], Meta(max_length=256)]
    """Of the evaluation's record."""
    result: RelativeResult
    measured: Annotated[list[DisclosedField], Meta(max_length=256)]
    """Of its result."""
    proof: LedgerProof


class DeliveredLicence(Struct, kw_only=True):
    """The licence in the record of a source."""

    address: Address
    field: DisclosedField


class Delivered(Struct, kw_only=True):
    """A model and its translation as their origin proves them, with the evidence that approved them there."""

    model: AssetDocument
    translation: AssetDocument
    move: ProvenMove | None = None
    scores: Annotated[list[DeliveredScores], Meta(max_length=100)] = []
    licences: Annotated[list[DeliveredLicence], Meta(max_length=1000)] = []
    row_values: Annotated[str, Meta(max_length=8000)] = ""
    """The values of its data's rows that the model is known to contain, one finding on each line."""


class AssetDocument(Shown, kw_only=True):
    """Everything needed to check an asset against the ledger. `polyshare fetch` saves it as polyshare.json."""

    _shown = "organisation name version kind state reason revoked created registrant id address"

    schema: str
    id: Id
    kind: str
    organisation: Name
    name: Name | None
    version: Version | None
    state: str
    created: Time
    registrant: str
    address: Address
    anchored: bool
    chain: Chain
    record: str
    metadata: dict[str, Any]
    """The document that the record commits to."""
    content: ContentDocument | None
    """Only of datasets and imported models."""
    request: RequestDocument | None
    """Only of trained models and translations."""
    result: ResultDocument | None
    source: list[FileDocument]
    report: list[FileDocument]
    """That of a training is empty unless the caller can read all its inputs, and in a saved document."""
    lineage: list[Relative]
    revoked: RevokedDocument | None
    erased: bool
    reason: str | None = None
    cancelled: bool | UnsetType = UNSET
    """Only of an asset that has failed because somebody cancelled it."""
    attestations: list[Attestation] = []
    proof: LedgerProof | None = None
    """Proves the record, the result and the lineage without a node of the ledger."""
    alias: AliasDocument | None = None
    """Only of an asset that was requested as org/name@alias."""
    origin: Origin | UnsetType = UNSET
    """Whose code a training runs. Only the user of a personal registry gets it, also if the request records none."""
    skipped: list[SkippedVersion] | UnsetType = UNSET
    """The next 100 readable versions that the plain name skips, if there are any."""
    delivered: Delivered | UnsetType = UNSET
    """Only of an asset that was imported from a delivery: the newest proofs of its origin."""

    def to_pass_on(self) -> AssetDocument:
        """The document for a folder or a proof. The names in a training's report can quote its data."""
        return replace(self, report=[]) if self.kind == "model" else self

    def is_recalled(self) -> bool:
        """Whether the asset or a source in its lineage is revoked."""
        return self.revoked is not None or any(relative.revoked for relative in self.lineage)

    def refuse_revoked(self, reference: str, way_out: str = FETCH_ANYWAY) -> None:
        """Raises errors.Conflict if the asset `is_recalled`."""
        if self.is_recalled():
            raise Conflict(why_unusable(reference, self.revoked.reason if self.revoked else None, way_out))

    def to_row(self) -> dict[str, Any]:
        row = super().to_row()
        for sealed in filter(None, (self.metadata, self.result and self.result.metadata)):
            values = Metadata.from_json(sealed).values()
            row |= {name: values[name] for name in sorted(values) if name not in row}
        return row
