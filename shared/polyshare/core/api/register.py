"""The functions register_dataset and register_model."""

from __future__ import annotations

from typing import Annotated, Any

from msgspec import Meta, Struct

from polyshare.core.api.common import (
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
from polyshare.core.domain.assets import Visibility
from polyshare.core.domain.job_request import Inferred
from polyshare.core.domain.limits import MAX_BYTES, MAX_SECONDS, MIN_BYTES
from polyshare.core.domain.program import DEFAULT_PROGRAM
from polyshare.core.domain.row_values import Reveal

MAX_INLINE_BYTES, MAX_INLINE_FILES = 64 * 1024, 8  # limits for files sent in the request, as `data`
_Word = Annotated[str, Meta(max_length=64)]
TimeLimit = Annotated[int, Meta(ge=1, le=MAX_SECONDS)] | _Word
SizeLimit = Annotated[int, Meta(ge=MIN_BYTES, le=MAX_BYTES)] | _Word
_Cores = Annotated[int, Meta(ge=1, le=4096)]
_Gpus = Annotated[int, Meta(ge=0, le=256)]
_Seed = Annotated[int, Meta(ge=0, le=2**31 - 1)]


class File(Request, omit_defaults=True):
    path: Annotated[str, Meta(max_length=1024)]
    size: Annotated[int, Meta(ge=0)]
    digest: Digest
    parts: list[Hex32] = []
    data: bytes | None = None
    """The content of a small file, which then needs no upload (base64 in JSON)."""


_BasedOn = Annotated[
    Id | None, Meta(description="The version that you edited. A newer usable one with other files is a conflict.")
]
_CopyOf = Annotated[
    list[Id],
    Meta(
        max_length=1000, description="The assets from which you fetched files. By default, a copy has no more readers."
    ),
]


class Registration(Request, omit_defaults=True):
    """Fields of all registrations."""

    organisation: Organisation | None = None
    """The owner. Required for members of several organisations."""
    name: str | None = None
    metadata: Fields = {}
    visibility: Visibility | None = None
    """By default private if the previous version or a model's input is private, and otherwise organisation."""


class RegisterDataset(Registration, kw_only=True):
    files: Annotated[list[File], Meta(min_length=1)]
    based_on: _BasedOn = None
    copy_of: _CopyOf = []
    allow_revoked: bool = False
    """Accept exactly the files of a version that the organisation has revoked."""


class RegisterImportedModel(Registration, kw_only=True):
    files: Annotated[list[File], Meta(min_length=1)]
    based_on: _BasedOn = None
    copy_of: _CopyOf = []
    trained_on: Annotated[list[Ref], Meta(max_length=64)] = []
    """Registered datasets, as stated by the registrant."""
    visibility_like: Ref | None = None
    """A model whose privacy is kept, or its chosen visibility if that holds for these datasets."""
    allow_revoked: bool = False
    """Accept revoked datasets in `trained_on`, and the files of a recalled model."""


ModelFile = Annotated[str, Meta(min_length=1, max_length=1024, pattern=r"^[^\x00]*$")]


def _about(description: str, metavar: str | None = None) -> Meta:
    return Meta(description=description, extra={"metavar": metavar})


class TrainingOptions(Registration, kw_only=True):
    """Each field is also a keyword of `Client.add_model` and `Client.trial`, with the same description.

    A field of a plain type becomes an option of `polyshare model add` too.
    """

    dataset: Annotated[Ref | None, _about("A registered dataset, for the channels `train` and `test`.", "REF")] = None
    inputs: Annotated[
        dict[Annotated[str, Meta(pattern=CHANNEL)], Ref],
        Meta(max_length=16),
        _about('Datasets, and models to start from, by channel, such as `{"base": "acme/reader@2"}`.'),
    ] = {}
    image: Annotated[
        str,
        Meta(max_length=512),
        _about("The environment: `uv:NAME` (see `polyshare env list`) or `oci:IMAGE`. It can end with `@sha256:…`."),
    ] = ""
    like: Annotated[
        Ref | None,
        _about(
            "A model whose name, inputs, image, code, packages, parameters and chosen limits are the defaults.", "REF"
        ),
    ] = None
    resume: Annotated[
        Ref | None,
        _about("A model whose working folder and checkpoints are restored. It is the default of `like`.", "REF"),
    ] = None
    program: Annotated[str, _about("The file of the source to run. Default: `train.py`.")] = ""
    parameters: Annotated[dict[str, Any], _about("Hyperparameters. A list becomes JSON text.")] = {}
    arguments: Annotated[
        list[str] | None, _about("Literal arguments of the program or the image. They replace the argument `train`.")
    ] = None
    seconds: Annotated[TimeLimit | None, _about("The time limit, in seconds or such as `30min`.")] = None
    memory: Annotated[SizeLimit | None, _about("The memory limit, in bytes or such as `2G`.")] = None
    disk: Annotated[SizeLimit | None, _about("The limit of the training's files, in bytes or such as `2G`.")] = None
    cpus: Annotated[_Cores | None, _about("The number of cores. It can change the model's bytes.")] = None
    gpus: Annotated[_Gpus | None, _about("The number of whole GPUs.")] = None
    gpu_type: Annotated[_Word | None, _about("One of the registry's types of GPU. Default: the first.", "NAME")] = None
    allow_revoked: Annotated[bool, _about("Accept inputs that are revoked, or made from a revoked asset.")] = False
    translate: Annotated[
        bool | None, _about("Translate the trained model to ONNX. Default: yes, or as in a resumed training.")
    ] = None
    file: Annotated[ModelFile | None, _about("The file to translate, if the program saves several.", "PATH")] = None
    signature: Annotated[dict[str, Any] | None, _about("The model's description, as for `translate`.")] = None
    own_outputs: Annotated[
        bool | None, _about("Translate the model without any step that the program's answers may need after it.")
    ] = None
    observe: Annotated[
        bool | None,
        _about("Observe the program, to describe its model for the translation. Default: yes, or as in `like`."),
    ] = None
    seed: Annotated[
        _Seed | None, _about("The seed of the program's random generators. Default: random, or as in `like`.")
    ] = None
    reveal: Annotated[
        list[Reveal], _about("The kinds of row values that the model may reveal to readers who can't read its data.")
    ] = []

    def choices(self) -> dict[str, Any]:
        """The fields for `domain.like`, which has None for those that an earlier training can supply."""
        chosen = {name: getattr(self, name) for name in TrainingOptions.__struct_fields__}
        return chosen | {"image": self.image or None, "program": self.program or None, "like": None}


class RegisterModel(TrainingOptions, kw_only=True):
    """A training. If it has an `image`, only `like` supplies defaults.

    An input `test` replaces that folder of the dataset. The channel python-packages is for wheels (docs/http.md).
    """

    source: list[File] = []
    """The training code, if the environment accepts it."""
    visibility_like: Ref | None = None
    """A model whose privacy is kept, or its chosen visibility if that holds for the new inputs. Default: `like`."""
    inferred: Annotated[list[Inferred], Meta(max_length=2)] = []
    """The `parameters` that an earlier training inferred, and that nobody stated. With `like`, the registry sets it."""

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
