"""Request and response bodies of the function `mlaas`, the original platform's REST API; see docs/mlaas.md."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from msgspec import Meta, Struct, defstruct, structs

from polyshare.core.api import ContractState, Request

Type = Literal["model", "model_unverified", "dataset"]
Organisation = str | int  # the organisation's name; the original platform also used numbers
Developer = Annotated[str, Meta(max_length=255)] | int
_HASH = {"pattern": "^(sha256:)?[0-9a-fA-F]{64}$"}
Hash = Annotated[str, Meta(max_length=80, extra_json_schema=_HASH, description="SHA-256 of the one file")]
Bytes = Annotated[int, Meta(ge=1, le=5 * 1024**4)]


class ReserveDataset(Request):
    organization_id: Organisation
    samples_dimension: Any  # a number, a text, or a list of them
    size_bytes: Bytes | None = None
    hash: Hash | None = None


class DatasetReserved(Struct):
    """The reserved id, and the inbox prefix for its files."""

    dataset_id: str
    inbox: str


class ModelParameters(Request):
    developer_id: Developer
    organization_id: Organisation
    train_image: Annotated[str, Meta(max_length=512)]
    res_hash: Hash | None = None


class DataParameters(Request):
    dataset_id: Annotated[str, Meta(max_length=200)]


class ReserveModel(Request):
    model_params: ModelParameters
    data_params: DataParameters


class ReserveUnverified(Request):
    developer_id: Developer
    organization_id: Organisation
    hash: Hash | None = None


class ModelReserved(Struct):
    """The reserved id. The model is registered when its training starts or its file is uploaded."""

    model_id: str


class ModelAccepted(Struct, omit_defaults=True):
    """A registered model; the address of its contract is final."""

    model_id: str
    state: str
    contract: str
    warnings: list[str] = []
    """Caveats of a training, such as a reserved GPU that it can't use."""


class Registration(Struct, kw_only=True):
    """What the original platform's clients send to register an asset, of every type. Texts are empty where unknown."""

    organization_id: Organisation
    developer_id: Developer
    samples_dimension: Any
    size_bytes: int | None
    hash: str | None
    model_params: ModelParameters
    data_params: DataParameters


class ModelDescription(Registration, kw_only=True):
    """The description of a model."""

    model_id: str
    type: Type
    state: str
    dataset_id: str | None
    train_image: str | None
    params: dict[str, Any]
    contract: str | None
    anchored: bool
    reason: str | None
    revoked: bool
    files: list[dict[str, Any]]
    metadata: dict[str, Any]


class FindContract(Request, omit_defaults=True):
    """The asset whose contract is requested: one id, or the body with which the caller registered it."""

    id: str | None = None
    model_id: str | None = None
    dataset_id: str | None = None
    organization_id: Organisation | None = None
    developer_id: Developer | None = None
    samples_dimension: Any = None
    size_bytes: Bytes | None = None
    hash: Hash | None = None
    model_params: ModelParameters | None = None
    data_params: DataParameters | None = None


class ContractFound(Struct):
    """The contract of a registered asset."""

    type: Type
    id: str
    contract_address: str
    address: str
    """The same as contract_address."""
    anchored: bool


# A struct can't have two bases with fields.
_Both: Any = defstruct(
    "_Both", [(f.name, f.type) for f in structs.fields(Registration)], bases=(ContractState,), kw_only=True
)


class ContractDescription(_Both):  # type: ignore[misc]
    """How an asset was registered, and its contract's state on the ledger, which `contract` repeats."""

    contract: ContractState


class Checked(Struct):
    name: str
    outcome: str
    detail: str


class ContractVerified(Struct, kw_only=True):
    """Whether the contract commits to content with this hash, and neither it nor a source is revoked."""

    address: str
    id: str
    type: Type
    res_hash: str
    verified: bool
    revoked: bool
    checks: list[Checked]
