"""The functions register_dataset and register_model."""

from __future__ import annotations

from typing import Annotated, Any

from msgspec import Meta, Struct

from polyshare.api.common import (
    CHANNEL,
    Address,
    Digest,
    Fields,
    Hex32,
    Id,
    Name,
    Organisation,
    Ref,
    Request,
    Shown,
    SignedUrl,
    Time,
    Version,
)
from polyshare.domain.assets import Visibility
from polyshare.domain.limits import MAX_BYTES, MAX_SECONDS, MIN_BYTES
from polyshare.domain.program import DEFAULT_PROGRAM
from polyshare.domain.row_values import Reveal

MAX_INLINE_BYTES, MAX_INLINE_FILES = 64 * 1024, 8  # limits for files sent in the request, as `data`
_LimitText = Annotated[str, Meta(max_length=64)]
TimeLimit = Annotated[int, Meta(ge=1, le=MAX_SECONDS)] | _LimitText
SizeLimit = Annotated[int, Meta(ge=MIN_BYTES, le=MAX_BYTES)] | _LimitText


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
    """By default private if the previous version or a model's input is private, and otherwise organisation."""


class RegisterDataset(Registration, kw_only=True):
    files: Annotated[list[File], Meta(min_length=1)]


class RegisterImportedModel(Registration, kw_only=True):
    files: Annotated[list[File], Meta(min_length=1)]
    trained_on: Annotated[list[Ref], Meta(max_length=64)] = []
    """Registered datasets, as stated by the registrant."""


class RegisterModel(Registration, kw_only=True):
    dataset: Ref | None = None
    """A dataset whose folders `train` and `test` become the channels of these names. An input `test` replaces the
    folder."""
    inputs: Annotated[dict[Annotated[str, Meta(pattern=CHANNEL)], Ref], Meta(max_length=16)] = {}
    """Datasets, and models to start from, each for a channel of its own. The training finds them in
    /opt/ml/input/data/<channel>. The channel python-packages is for a dataset of wheels (docs/http.md)."""
    resume: Ref | None = None
    """A trained or failed model. The training finds that model's checkpoints in /opt/ml/checkpoints."""
    image: Annotated[str, Meta(max_length=512, description="uv:<name>[@sha256:…] or oci:<image>[:tag|@sha256:…]")] = ""
    """Required without `like` or `resume`."""
    parameters: dict[str, Any] = {}
    """Hyperparameters: plain values, or lists of them, which become JSON text."""
    source: list[File] = []
    """The training code, if the environment accepts it."""
    program: str = ""
    """The file of the source to run. The default is train.py."""
    seconds: TimeLimit | None = None
    """Time limit of the training, in seconds or such as 30min."""
    memory: SizeLimit | None = None
    """Memory limit of the training, in bytes or such as 2G."""
    disk: SizeLimit | None = None
    """Limit of the training's files, including the model, in bytes or such as 2G."""
    cpus: Annotated[int, Meta(ge=1, le=4096)] | None = None
    gpus: Annotated[int, Meta(ge=0, le=256)] | None = None
    gpu_type: Annotated[str, Meta(max_length=64)] | None = None
    """One of the registry's types of GPU."""
    allow_revoked: bool = False
    translate: bool | None = None
    """Whether to translate the trained model to ONNX. The default is true, or the choice of a resumed training."""
    arguments: list[str] | None = None
    """Literal arguments of the program or the image. They replace the argument `train`."""
    observe: bool | None = None
    """Whether to observe the program, to describe its model for the translation. The default is true."""
    seed: Annotated[int, Meta(ge=0, le=2**31 - 1)] | None = None
    """The seed of a program's random generators. By default, the registry draws one."""
    like: Ref | None = None
    """A model whose name, inputs, image, code, packages, parameters and limits are the defaults. Without `image`, the
    default is `resume`."""
    visibility_like: Ref | None = None
    """A model whose privacy is kept, or its chosen visibility if the inputs have the same names. Default: `like`."""
    reveal: list[Reveal] = []
    """The kinds of row values that the model may reveal to readers who can't read its data."""

    def __post_init__(self) -> None:
        if self.image and self.like is None:  # otherwise the earlier training has the default
            self.program = self.program or DEFAULT_PROGRAM


class Environment(Struct):
    """The facts that a client needs to resolve requirements for a `uv:` environment."""

    python: str
    """Such as 3.11.7."""
    platform: str
    """As uv names it, such as x86_64-manylinux_2_36."""
    packages: dict[str, str]
    """Versions by name."""
    omitted: list[str]
    """Requirements of these packages that jobs don't need."""


class Definitions(Struct):
    """The `uv:` environments of a job. Check their digests: see docs/proofs.md."""

    environments: dict[str, dict[str, str]]
    """By pinned name, the texts of the lock and the programs, by path."""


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
    warnings: list[str] = []
    """Caveats of a training, such as a requirements.txt that won't be installed."""
    visibility_note: str | None = None
    """Why a model's default visibility is not organisation, or gives it more readers than its data."""


class Uploading(Struct, kw_only=True):
    """Upload the missing files, then confirm. Request URLs for files that are not in `urls`."""

    id: Id
    missing: list[str]
    """Paths of the files to upload."""
    urls: dict[str, SignedUrl] = {}
    """Signed PUT requests for the first small files, by path."""
    expires: Time


_InPack = Annotated[int, Meta(ge=0, le=16 * 1024 * 1024)]


class PackRange(Request, kw_only=True):
    """`length` bytes at `at` in a new pack, which are at `start` in an earlier asset's pack with this number."""

    at: _InPack
    pack: Annotated[int, Meta(ge=0, le=999_999)]
    start: _InPack
    length: _InPack


class PackPatch(Request, kw_only=True):
    """How the registry can make a pack from those of an asset that the caller can read, in the same organisation."""

    asset: Id
    ranges: Annotated[list[PackRange], Meta(max_length=32_768)]
    data: bytes
    """The pack with zeros in these ranges, compressed with zlib."""


class Part(Request, kw_only=True, omit_defaults=True):
    path: str
    part: Annotated[int, Meta(ge=1, le=10_000)] = 1
    sha256: Hex32
    patch: PackPatch | None = None
    """If it gives a pack with this digest, the pack needs no upload."""


class AskUploadUrls(Request):
    parts: Annotated[list[Part], Meta(min_length=1, max_length=500)]


class UploadUrls(Struct):
    """In the order of the request; null for parts that are already uploaded."""

    urls: list[SignedUrl | None]


class InboxCredentials(Struct):
    """An S3 key that can only read and write below `prefix` in the inbox."""

    endpoint: str
    region: str
    bucket: str
    prefix: str
    access_key: str
    secret_key: str
    session_token: str = ""
    expires: Time | None = None
    """Never, if null."""
    upload_only: bool = False
    """The key can't read, list or delete."""


class AskInboxCredentials(Request):
    organisation: Organisation | None = None


class Subscribed(Struct):
    """The answer to a validation request of Azure Event Grid."""

    validationResponse: str
