"""Bodies of HTTP requests and answers. Functions, clients and the OpenAPI document use these types.

Digests are `sha256:<hex>`, other byte strings hexadecimal, times Unix seconds, sizes bytes.
"""

from __future__ import annotations

import json
from hashlib import sha256
from typing import Annotated, Any, ClassVar, Literal

import msgspec
from msgspec import UNSET, Meta, Struct, UnsetType

from polyshare.domain import decoding
from polyshare.domain.assets import Visibility
from polyshare.domain.documents import json_problem, utf8
from polyshare.domain.metadata import Field, Metadata, check_fields, verify_field
from polyshare.domain.tables import table
from polyshare.errors import Conflict, Invalid

_END = r"$(?!\n)"  # in Python, $ also matches before a final newline
Hex32 = Annotated[str, Meta(pattern="^[0-9a-f]{64}" + _END)]
Ref = Annotated[
    str, Meta(min_length=1, max_length=200, description="a UUID, org/name, org/name@version or org/name@alias")
]
NAME = "^[a-z0-9]([a-z0-9._-]{0,62}[a-z0-9])?" + _END
CHANNEL = "^[a-z][a-z0-9_-]{0,15}" + _END
# Clients use answers in paths, commands and dates, so they validate them.
Name = Annotated[str, Meta(pattern=NAME)]
Id = Annotated[str, Meta(pattern="^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}" + _END)]
Address = Annotated[str, Meta(pattern="^(0x[0-9a-fA-F]{40})?" + _END, description="empty until the asset has one")]
Time = Annotated[float, Meta(ge=0, le=1e11)]
Version = Annotated[int, Meta(ge=1, le=10**9)]
Size = Annotated[int, Meta(ge=0, le=2**53 - 1)]
# Patterns for OpenAPI only. The operations validate these values, with better messages.
Organisation = Annotated[str, Meta(extra_json_schema={"pattern": NAME})]
Fields = Annotated[
    dict[str, Any],
    Meta(
        extra_json_schema={
            "additionalProperties": {"type": ["string", "number", "boolean", "null"]},
            "propertyNames": {"minLength": 1, "maxLength": 128},
            "maxProperties": 200,
        }
    ),
]
Digest = Annotated[str, Meta(max_length=80, extra_json_schema={"pattern": "^sha256:[0-9a-f]{64}$"})]


class Request(Struct, forbid_unknown_fields=True, kw_only=True):
    """Unknown fields are an error, so that typing mistakes are noticed."""


MAX_INLINE_BYTES, MAX_INLINE_FILES = 64 * 1024, 8  # limits for files sent in the request, as `data`


class File(Request, omit_defaults=True):
    path: Annotated[str, Meta(max_length=1024)]
    size: Annotated[int, Meta(ge=0)]
    digest: Digest
    parts: list[Hex32] = []
    data: bytes | None = None
    """The content of a small file, which then needs no upload (base64 in JSON)."""


class Registration(Request, omit_defaults=True):
    """Fields of all registrations."""

    organisation: Organisation | None = None
    """Required for members of several organisations."""
    name: str | None = None
    metadata: Fields = {}
    visibility: Visibility | None = None
    """By default private if the previous version is private, and otherwise organisation."""


class RegisterDataset(Registration, kw_only=True):
    files: Annotated[list[File], Meta(min_length=1)]


class RegisterImportedModel(Registration, kw_only=True):
    files: Annotated[list[File], Meta(min_length=1)]
    trained_on: Annotated[list[Ref], Meta(max_length=64)] = []
    """Registered datasets, as stated by the registrant."""


class RegisterModel(Registration, kw_only=True):
    dataset: Ref | None = None
    """A dataset whose folders `train` and `test` become the channels of these names."""
    inputs: Annotated[dict[Annotated[str, Meta(pattern=CHANNEL)], Ref], Meta(max_length=16)] = {}
    """Datasets, and models to start from, each for a channel of its own. The training finds them in
    /opt/ml/input/data/<channel>."""
    image: Annotated[str, Meta(max_length=512, description="uv:<name>[@sha256:…] or oci:<image>[:tag|@sha256:…]")]
    parameters: Fields = {}
    source: list[File] = []
    """The training code, if the environment accepts it."""
    program: str = "train.py"
    """The file of the source to run."""
    seconds: Annotated[int, Meta(ge=1, le=604_800)] | None = None
    """Time limit of the training."""
    memory: Annotated[int, Meta(ge=64 * 1024**2, le=2**50)] | None = None
    """Memory limit of the training, in bytes."""
    disk: Annotated[int, Meta(ge=64 * 1024**2, le=2**50)] | None = None
    """Limit of the training's files, including the model, in bytes."""
    cpus: Annotated[int, Meta(ge=1, le=4096)] | None = None
    gpus: Annotated[int, Meta(ge=0, le=256)] | None = None
    gpu_type: Annotated[str, Meta(max_length=64)] | None = None
    """One of the registry's types of GPU."""
    allow_revoked: bool = False
    translate: bool = True
    """Whether to translate the trained model to ONNX."""


class Translate(Request, omit_defaults=True):
    """`example` is a dataset with rows like those that the model is used on. The default is the model's own dataset.

    `dtype` is the type of floating-point inputs. The default is the type in which the model computes.
    """

    model: Ref
    example: Ref | None = None
    opset: Annotated[int, Meta(ge=9, le=26)] | None = None
    dtype: Literal["float32", "float64"] | None = None
    allow_revoked: bool = False
    seconds: Annotated[int, Meta(ge=1, le=604_800)] | None = None
    """Time limit of each run of the translation."""
    memory: Annotated[int, Meta(ge=64 * 1024**2, le=2**50)] | None = None
    """Memory limit of each run, in bytes."""
    disk: Annotated[int, Meta(ge=64 * 1024**2, le=2**50)] | None = None
    """Limit of the files of each run, in bytes."""


class Shown(Struct):
    """An answer that notebooks show as a table, with the fields that `_shown` names."""

    _shown: ClassVar[str]

    def to_row(self) -> dict[str, Any]:
        return {name: msgspec.to_builtins(getattr(self, name)) for name in self._shown.split()}

    def _repr_html_(self) -> str:
        return table(self.to_row())


class Registered(Shown, kw_only=True):
    """The asset is registered durably. Its contract address is final, even before it is on the ledger."""

    _shown = "kind organisation name version id address"

    id: Id
    kind: str
    address: Address
    anchored: bool
    organisation: Name
    name: Name | None
    version: Version | None


class Uploading(Struct, kw_only=True):
    """Upload the missing files, then confirm. Request URLs for files that are not in `urls`."""

    id: Id
    missing: list[str]
    """Paths of the files to upload."""
    urls: dict[str, SignedUrl] = {}
    """Signed PUT requests for the first small files, by path."""
    expires: Time


class Part(Request, kw_only=True):
    path: str
    part: Annotated[int, Meta(ge=1, le=10_000)] = 1
    sha256: Hex32


class AskUploadUrls(Request):
    parts: Annotated[list[Part], Meta(min_length=1, max_length=500)]


class SignedUrl(Struct):
    """A signed URL. The request must have exactly these headers."""

    url: str
    headers: dict[str, str] = {}


class UploadUrls(Struct):
    """In the order of the request; null for parts that are already uploaded."""

    urls: list[SignedUrl | None]


class AskDownloadUrls(Request):
    paths: Annotated[list[str], Meta(min_length=1, max_length=500)]
    part: str = "main"
    """main, source or report."""


class DownloadUrl(Struct):
    url: str
    headers: dict[str, str] = {}
    parts: list[str] = []
    """Part digests, if the file has more than one part."""
    offset: Size = 0
    """Where the file's bytes begin in the object."""


class DownloadUrls(Struct):
    urls: list[DownloadUrl]


class InboxCredentials(Struct):
    """An S3 key that can only read and write the organisation's folder of the inbox."""

    endpoint: str
    region: str
    bucket: str
    prefix: str
    access_key: str
    secret_key: str
    session_token: str = ""
    expires: Time | None = None
    """Never, if null."""


class AskInboxCredentials(Request):
    organisation: Organisation | None = None


class Subscribed(Struct):
    """The answer to a validation request of Azure Event Grid."""

    validationResponse: str


class Stage(Struct):
    stage: str
    at: Time
    detail: str | None = None


class AskSignInCode(Request):
    invitation: bool = False
    """Whether it is for a colleague: such a code is valid for a week."""


class SignInCode(Struct):
    code: str
    """Open the page's /sign-in?code=… with it, or send it to /join, once."""


class Issuer(Struct):
    """Where people sign in (OpenID Connect), and as which client."""

    url: str
    client: str
    scope: str


class Invitation(Struct):
    """What a client of this registry pins: its ledger and, if the registry has its own, its certificate authority."""

    authority: str
    ledger: dict[str, Any]
    issuer: Issuer | None = None

    @property
    def digest(self) -> str:
        return sha256(json.dumps([self.authority, self.ledger], sort_keys=True).encode()).hexdigest()[:32]


class Joined(Struct):
    token: str
    organisation: str | None


class Status(Shown, kw_only=True):
    _shown = "organisation name version kind state reason position revoked stages metrics log_tail translation id"

    id: Id
    kind: str
    organisation: Name
    name: Name | None
    version: Version | None
    state: str
    address: Address | None
    anchored: bool
    result_anchored: bool
    finished: bool
    """Whether the status only changes after another request."""
    reason: str | None
    """Why it failed."""
    report: bool
    """Whether the job has report files: logs, or the certificate of a failed translation."""
    position: Size | None
    """Place in the queue; 1 is next."""
    attempt: int | None
    revoked: bool
    erased: bool
    erasure_complete: bool = False
    """Whether its bytes, and those of its translations, have left the store."""
    sources_revoked: bool = False
    """Whether an asset that it was made from is revoked."""
    visibility: str | None = None
    stages: list[Stage]
    log_tail: str
    metrics: dict[str, float] = {}
    """The newest values that the job printed."""
    non_finite_metrics: dict[str, str] = {}
    """Those of them that are nan, inf or -inf."""
    translation: Id | None
    """The newest translation of a model."""
    cursor: int
    """Pass it as `since` to wait for the next change."""

    def to_row(self) -> dict[str, Any]:
        return super().to_row() | {"log_tail": self.log_tail[-300:], "metrics": self.metrics | self.non_finite_metrics}


class QueuedJob(Struct):
    """A job that waits or runs. Only callers who can read its asset get the asset's id and name."""

    organisation: Name
    action: str
    state: str
    since: Time
    position: Size | None = None
    asset: Id | None = None
    name: str | None = None


class Queue(Struct):
    jobs: list[QueuedJob]


class CreateToken(Request):
    name: Annotated[str, Meta(extra_json_schema={"pattern": NAME})]
    role: Literal["reader", "publisher", "admin"] = "publisher"
    organisation: Organisation | None = None
    seconds: float = 90 * 86_400.0


class MachineToken(Struct):
    organisation: Name
    name: Name
    role: str
    by: str
    at: Time
    expires: Time
    token: str = ""
    """Only in the answer that creates it."""


class MachineTokens(Struct):
    tokens: list[MachineToken]


class Share(Request):
    organisation: Organisation
    expires: Time | None = None
    """Unix seconds; never, if null."""


class Unshare(Request):
    organisation: Organisation


class SetVisibility(Request):
    visibility: Visibility


class SetAlias(Request):
    alias: Annotated[str, Meta(extra_json_schema={"pattern": NAME})]


class AliasMove(Struct, kw_only=True):
    """From this time until its next move, the alias pointed at this version, or was removed."""

    alias: Name
    asset: Id
    version: Version
    removed: bool
    by: str
    at: Time


class Aliases(Struct):
    moves: list[AliasMove]
    """Changes of all aliases of a name, newest first."""


class Revoke(Request, omit_defaults=True):
    reason: Annotated[str, Meta(min_length=1, max_length=1000)]
    descendants: bool = False
    """Also revoke all descendants that the caller can govern."""


class Erase(Request):
    confirm: Annotated[str, Meta(description="repeat the asset's UUID")]


class Descendant(Struct, kw_only=True):
    """An asset that was made from another, in any number of steps."""

    id: Id
    kind: str
    organisation: Name
    name: Name | None
    version: Version | None
    revoked: bool
    erased: bool
    governable: bool
    """Whether the caller can revoke it."""


class Governed(Struct):
    """An asset, and what its revocation or erasure affects."""

    id: Id
    descendants: list[Descendant] = []
    """The first 1,000 that the caller can read or govern."""
    unlisted: Size = 0
    """The number of other descendants."""
    aliases: list[str] = []
    """Those that point to the asset or a descendant, as org/name@alias."""
    fetched_by: list[Name] = []
    """Organisations that read the asset, or a descendant that the caller can govern, while it was not public."""
    fetched_by_users: list[str] = []
    """Readers whose organisation is not in the audit log."""


class Grant(Struct):
    organisation: Name
    by: str
    at: Time
    expires: Time | None


class Grants(Struct):
    visibility: str
    grants: list[Grant]
    follows: Id | None = None
    """The model whose readers can read this translation."""
    wider_translations: dict[Id, str] = {}
    """Translations that were shared or published on their own, with the readers that this model lacks."""


class Audited(Struct):
    at: Time
    organisation: str
    subject: str
    action: str
    asset: Id | None
    detail: dict[str, Any] | None


class AuditLog(Struct):
    entries: list[Audited]
    cursor: str | None


class Listed(Shown, kw_only=True):
    _shown = "organisation name version kind state revoked visibility created translation_of id"

    id: Id
    kind: str
    organisation: Name
    name: Name | None
    version: Version | None
    state: str
    visibility: str
    created: Time
    address: Address | None
    revoked: bool
    erased: bool
    translation_of: str | None = None
    """org/name@version of a translation's model, if the caller can read it."""
    fields: dict[str, Any] = {}
    """The metadata fields, metrics and parameters that the request names."""
    validation_scores: list[str] = []
    """The names in `fields` that have the value of the metric validation_NAME, because there is no test score."""

    def labelled_fields(self) -> dict[str, Any]:
        """`fields` for display, with a label on each validation score."""
        return self.fields | {name: f"{self.fields.get(name)} (validation)" for name in self.validation_scores}


class Listing(Struct):
    assets: list[Listed]
    cursor: str | None

    def _repr_html_(self) -> str:
        return table([asset.to_row() | asset.labelled_fields() for asset in self.assets])


class DisclosedField(Struct):
    """A metadata field with its salt, and the hashes that lead from it to the record's metadata root."""

    name: str
    value: str | int | float | bool | None
    salt: Hex32
    proof: Annotated[list[Hex32], Meta(max_length=8)]

    @classmethod
    def of(cls, sealed: Metadata, name: str) -> DisclosedField:
        """Raises Invalid if there is no such field."""
        field, path = sealed.prove(name)
        return cls(field.name, field.value, field.salt.hex(), [one.hex() for one in path])

    def is_proven(self, root: bytes) -> bool:
        """Whether the metadata with this root has the field."""
        try:
            check_fields({self.name: self.value})
            field = Field(self.name, self.value, bytes.fromhex(self.salt))
            return verify_field(field, [bytes.fromhex(one) for one in self.proof], root)
        except (Invalid, ValueError):
            return False


class RelativeResult(Struct):
    """The values whose digest is in the result slot of an ancestor's contract."""

    outcome: int
    commitment: str
    metadata_root: str
    provenance: str


class Relative(Struct, kw_only=True):
    """An asset in a lineage. If the caller may not read it, it has only an address and a kind."""

    address: Address
    kind: str
    withheld: bool = False
    id: Id | None = None
    organisation: Name | None = None
    name: Name | None = None
    version: Version | None = None
    named: Annotated[list[DisclosedField], Meta(max_length=3)] = []
    """The organisation, name and version, with their proofs."""
    state: str | None = None
    revoked: bool = False
    record: str | None = None
    """The record in hexadecimal. Its links are the addresses of the parents."""
    result: RelativeResult | None = None
    """Only of trained models."""
    parents: list[Address] = []
    """Addresses of the parents' contracts."""
    roles: list[str] = []
    """Of each parent: the channel of an input, or its kind."""

    def __post_init__(self) -> None:
        if len(self.roles) != len(self.parents):
            raise ValueError("each parent has one role")


class Lineage(Struct):
    address: Address
    assets: list[Relative]
    """The asset first, then its ancestors, nearest first."""
    children: list[Relative] = []


class Chain(Struct):
    chain_id: int
    registry: Address
    definitions: dict[str, Address]
    """Addresses of the contract definitions, by kind."""
    rpc: str | None = None
    """The node's URL for clients."""


class ValidatorsDocument(Struct):
    """The accounts that sealed the blocks of a QBFT network at this height."""

    block: Size
    addresses: Annotated[list[Address], Meta(min_length=1, max_length=100)]


class LogDocument(Struct):
    """The log that vouches for a chain without seals. Keys are verifier keys (https://c2sp.org/signed-note)."""

    key: str
    witnesses: Annotated[list[str], Meta(max_length=20)] = []
    quorum: Annotated[int, Meta(ge=0, le=20)] = 0
    """The number of witnesses that must have signed."""


class TrustRootDocument(Chain, omit_defaults=True):
    """What a verifier pins: the ledger, and who vouches for its blocks."""

    validators: ValidatorsDocument | None = None
    log: LogDocument | None = None


Encoded = Annotated[bytes, Meta(max_length=16_384)]


class SealedHeader(Struct):
    """A block header in RLP, with the public keys of its validators' seals, in their order."""

    header: Encoded
    keys: Annotated[list[bytes], Meta(max_length=100)] = []


class LogProof(Struct):
    """Shows that a header is a leaf of the log that a checkpoint signs."""

    checkpoint: Annotated[str, Meta(max_length=16_384)]
    index: Size
    hashes: Annotated[list[bytes], Meta(max_length=64)]
    growth: Annotated[list[bytes], Meta(max_length=64)] = []
    """Shows that the log extends the one that the request named by its size."""


class LedgerProof(Struct, kw_only=True):
    """The state of an asset's contract, and of those of all its ancestors, under one block header."""

    block: SealedHeader
    changes: Annotated[
        list[Annotated[list[SealedHeader], Meta(min_length=1, max_length=100)]], Meta(max_length=100)
    ] = []
    """For each change of the validators since the verifier pinned them, consecutive headers that show it."""
    log: LogProof | None = None
    """Only of chains without seals."""
    nodes: Annotated[list[Encoded], Meta(max_length=100_000)]
    """Nodes of the state's tries, and code of contracts, each once. They are found by their hash."""


class FileDocument(Struct):
    path: str
    size: Size
    digest: str
    parts_root: str = ""
    """The Merkle root over the digests of the file's parts of 16 MiB, if it has several."""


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
    lineage: list[Relative]
    revoked: RevokedDocument | None
    erased: bool
    reason: str | None = None
    attestations: list[Attestation] = []
    proof: LedgerProof | None = None
    """Proves the record, the result and the lineage without a node of the ledger."""

    def refuse_revoked(self, reference: str, advice: str = "use another version") -> None:
        """Raises errors.Conflict if the asset is revoked."""
        if self.revoked is not None:
            raise Conflict(f"{reference} was revoked: {self.revoked.reason}; {advice}")

    def to_row(self) -> dict[str, Any]:
        from polyshare.domain.metadata import Metadata

        row = super().to_row()
        for sealed in filter(None, (self.metadata, self.result and self.result.metadata)):
            values = Metadata.from_json(sealed).values()
            row |= {name: values[name] for name in sorted(values) if name not in row}
        return row


class Disclosure(Struct, kw_only=True):
    """Some metadata of an asset, with their proof and nothing else. `polyshare disclose` writes it."""

    schema: Literal["polyshare/disclosure/1"]
    address: Address
    fields: Annotated[list[DisclosedField], Meta(min_length=1, max_length=256)]
    proof: LedgerProof


class Recorded(Struct):
    """The contract of an asset, and its number in the ledger's order of registrations."""

    number: Annotated[int, Meta(ge=1)]
    address: Address


class Records(Struct):
    """A page of the ledger's records, in any order."""

    records: list[Recorded]
    cursor: Id | None


class ContractState(Struct, kw_only=True):
    """The current state of the contract, read from a ledger node."""

    id: Id
    kind: str
    address: Address
    chain: Chain
    anchored: bool
    block: int
    schema: int | None = None
    commitment: str | None = None
    metadata_root: str | None = None
    parents: list[Address] = []
    supersedes: Address | None = None
    environment: str | None = None
    opset: int | None = None
    result: str | None = None
    revocation: str | None = None


# --- attestations -------------------------------------------------------------------------------------------------

# No control characters: one organisation's text is shown on the terminals of others.
Text = Annotated[str, Meta(max_length=1000, pattern=r"^[^\x00-\x1f\x7f-\x9f]*$(?!\n)")]
Repeated = Literal["MATCH", "MISMATCH", "DIFFERENT-ENVIRONMENT"]
Machine = Annotated[dict[Text, Text], Meta(min_length=1, max_length=20)]


class Attest(Request, kw_only=True):
    """State the outcome of a repeated training, or of a translation's test on some hardware."""

    outcome: Repeated
    """MISMATCH if files or answers differ from the registered ones; DIFFERENT-ENVIRONMENT if the machines differ too,
    so that this proves nothing."""
    machine: Machine
    """The class of the machine, by property."""
    detail: Text = ""
    organisation: Organisation | None = None
    """Required for members of several organisations."""
    signature: Annotated[str, Meta(max_length=1000)] = ""
    """SSH signature of the statement, see polyshare.verify.attestations."""


class Attestation(Struct, kw_only=True):
    """A statement of an organisation. The ledger has its SHA-256, in the form of RFC 8785."""

    organisation: Name
    outcome: Repeated
    machine: Machine
    detail: Text
    signature: str
    at: Annotated[int, Meta(ge=0, le=10**11)]
    salt: Hex32


# --- conformance --------------------------------------------------------------------------------------------------

Count = Annotated[int, Meta(ge=0, le=2**53 - 1)]
Difference = Annotated[float, Meta(ge=0)]


class Hardware(Request, kw_only=True):
    """The class of the machine that a translation ran on."""

    provider: Text
    """ONNX Runtime's name of the execution provider."""
    options: Annotated[dict[Text, Text], Meta(max_length=50)] = {}
    runtime: Text
    environment: Text
    device: Text
    driver: Text
    architecture: Text
    cpu: Text


class ConformedInputs(Request, kw_only=True):
    digest: Digest
    as_certified: bool
    """Whether they equal the certificate's inputs."""
    rows: Annotated[dict[Text, Count], Meta(max_length=20)]
    """By origin."""


class ConformedOutput(Request, kw_only=True):
    """The differences between an output and the same output on the CPU."""

    name: Text
    rows: Count
    rows_outside: Count
    labels_differ: Count
    max_absolute: Difference
    max_relative: Difference
    max_ulp: Count


class Statement(Request, kw_only=True):
    """Whether a translation has the same outputs on some hardware as on the CPU."""

    result: Literal["MATCH", "MISMATCH"]
    reasons: Annotated[list[Text], Meta(max_length=50)]
    hardware: Hardware
    onnx: Digest
    certificate: Digest
    inputs: ConformedInputs
    outputs: Annotated[list[ConformedOutput], Meta(min_length=1, max_length=256)]
    nodes_elsewhere: Annotated[list[Text], Meta(max_length=1000)]


class Conform(Statement, kw_only=True):
    """Record a statement. It becomes an attestation."""

    organisation: Organisation | None = None
    """Required for members of several organisations."""


class Conformance(Struct, kw_only=True):
    """A recorded statement. Its id is the digest of translation, organisation and statement."""

    id: str
    translation: Id
    organisation: Name
    subject: str
    at: Time
    statement: Statement


class Conformances(Struct):
    conformances: list[Conformance]
    cursor: str | None


# --- jobs ---------------------------------------------------------------------------------------------------------


class StartJob(Request):
    attempt: int


class AskInputUrls(Request):
    files: Annotated[list[InputFile], Meta(min_length=1, max_length=500)]


class InputFile(Request):
    channel: str
    path: str
    etag: str = ""
    """Only of files in the inbox: the version that was listed."""


class InputUrls(Struct):
    urls: list[SignedUrl]


class JobProgress(Request):
    attempt: int
    stage: str
    log_tail: Annotated[str, Meta(max_length=65_536)] = ""

    def __post_init__(self) -> None:
        self.log_tail = self.log_tail.replace("\0", "\N{REPLACEMENT CHARACTER}")  # logs can contain any character


class OutputPart(Request, kw_only=True):
    path: str
    size: Annotated[int, Meta(ge=0, le=2**53)]
    part: Annotated[int, Meta(ge=1, le=10_000)] = 1
    sha256: Hex32
    files: Hex32 | None = None
    """Only of packs: the digest of the files."""


class AskOutputUrls(Request):
    parts: Annotated[list[OutputPart], Meta(min_length=1, max_length=500)]


class CompleteJob(Request):
    attempt: int
    outcome: str
    """trained, translated, ingested or failed."""
    reason: Annotated[str, Meta(max_length=4000)] = ""
    files: list[File] = []
    report: list[File] = []
    """Files that are not part of the result: logs, certificate of a failed translation."""
    metadata: dict[str, Any] = {}
    run: dict[str, Any] = {}

    def __post_init__(self) -> None:
        self.reason = self.reason.replace("\0", "\N{REPLACEMENT CHARACTER}")


class JobDocument(Struct, kw_only=True):
    """The data for a job's steps. They request URLs directly before use."""

    job: str
    attempt: int
    action: str
    asset: str
    organisation: str
    deadline: float
    environment: str | None = None
    program: str | None = None
    parameters: dict[str, Any] = {}
    limits: dict[str, int] = {}
    estimates: dict[str, int] = {}
    """Limits that suit the inputs. The runner fits those that are not in `limits` to its machine, up to `maxima`."""
    maxima: dict[str, int] = {}
    inputs: dict[str, str] = {}
    """Digests of the inputs, by role, for the run record."""
    channels: dict[str, list[dict[str, Any]]] = {}
    gate: str | None = None
    """The gate's environment; only of translations."""
    verifier: str | None = None
    """The same as gate."""
    translate: dict[str, Any] | UnsetType = UNSET
    """Options; only of translations."""
    traceparent: str = ""
    """W3C trace context that connects the steps' requests to the registration."""


class Problem(Struct, kw_only=True):
    """RFC 9457."""

    type: str
    title: str
    status: int
    detail: str


MOST_VALUES = 1_000_000  # in a body; a manifest of 100,000 files has 500,000


def decode(body: bytes, kind: type[Any]) -> Any:
    """Decode a JSON body as `kind`. Raises errors.Invalid, which names the field, or errors.TooLarge.

    Duplicate fields are an error, because JSON parsers treat them differently. So are NUL characters, which PostgreSQL
    can't store. Empty lists need 30 times their size in memory, so the number of values is limited.
    """
    from polyshare.errors import Invalid, TooLarge

    if sum(map(body.count, (b",", b"[", b"{"))) > MOST_VALUES:
        raise TooLarge(f"the body has more than {MOST_VALUES} values")
    try:
        body = utf8(body)
        value = decoding.decode(body or b"{}", kind)
        json.loads(body or b"{}", object_pairs_hook=_unique, parse_int=len, parse_float=len)
        if b"\\u0000" in body and _has_nul(msgspec.to_builtins(value)):
            raise ValueError("it contains a NUL character (\\u0000)")
    except (msgspec.MsgspecError, ValueError, RecursionError) as error:
        name = getattr(kind, "__name__", "request")
        raise Invalid(f"the body is not a valid {name}: {json_problem(error, body)}") from error
    return value


def _unique(pairs: list[tuple[str, object]]) -> None:
    names = [name for name, _ in pairs]
    if len(set(names)) != len(names):
        twice = next(name for name in names if names.count(name) > 1)
        raise ValueError(f"duplicate field {twice[:100]!r}")


def _has_nul(value: object) -> bool:
    match value:
        case str():
            return "\0" in value
        case dict():
            return any(_has_nul(name) or _has_nul(inner) for name, inner in value.items())
        case list():
            return any(_has_nul(inner) for inner in value)
    return False
