"""The function complete_job: requests of running jobs."""

from __future__ import annotations

from typing import Annotated, Any

from msgspec import UNSET, Meta, Struct, UnsetType

from polyshare.core.api.common import Hex32, Request, SignedUrl
from polyshare.core.api.register import File
from polyshare.core.domain.training_log import PIECE_BYTES

WORK_UPLOAD_PREFIX = "/working/"  # see `CompleteJob.work`; no path of a manifest starts with a slash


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


class ExchangeLog(Request):
    attempt: int
    start: Annotated[int, Meta(ge=0, le=2**53)]
    """The position of `data` in the training's log."""
    data: Annotated[bytes, Meta(max_length=PIECE_BYTES)] = b""
    mark: Annotated[str, Meta(max_length=200)] = ""
    """The job's own note on how far it has read its program's output."""


class StoredLog(Struct):
    data: bytes
    """The next bytes after those of the request."""
    size: int
    mark: str


class StopJob(Struct):
    """The training was cancelled: end its run, and report what it has saved."""

    stop: bool = True


class KeepCheckpoints(Request, omit_defaults=True):
    attempt: int
    files: list[File]
    """Uploaded files in saved/, such as saved/checkpoints/."""
    work: list[File] = []
    """As in the job's result."""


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
    """trained, translated, evaluated, ingested or failed."""
    reason: Annotated[str, Meta(max_length=4000)] = ""
    files: list[File] = []
    report: list[File] = []
    """Files that are not part of the result: logs, what a training saved, certificate of a failed translation."""
    work: list[File] = []
    """The rest of a training's working folder. Only readers of the model and of all its inputs can read these files.

    List them in the order in which they were written, which a resumed training restores.

    Request their upload URLs with `/working/` before each path. Otherwise, a file of several parts conflicts with
    another output of the same path and size.
    """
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
    contract: int = 1
    """The revision of the interface of training code."""
    arguments: list[str] = []
    observe: bool = True
    seed: int | None = None
    parameters: dict[str, Any] = {}
    limits: dict[str, int | float] = {}
    estimates: dict[str, int] = {}
    """Limits that suit the inputs. The runner fits those that are not in `limits` to its machine, up to `maxima`."""
    maxima: dict[str, int] = {}
    inputs: dict[str, str] = {}
    """Digests of the inputs, by role, for the run record."""
    channels: dict[str, list[dict[str, Any]]] = {}
    shadowed: list[str] = []
    """Files of the dataset that are in no channel, because a file in its folder train has their place."""
    resumed_from: str = ""
    """The origin of the checkpoints in the channel `resumed from`: a model's id, or `a lost attempt`."""
    gate: str | None = None
    """The gate's environment; only of translations."""
    translate: dict[str, Any] | UnsetType = UNSET
    """Options; only of translations."""
    bases: dict[str, str] = {}
    """Of a translation: for each input that may be an adapter's base, its channel in the training."""
    evaluate: dict[str, Any] | UnsetType = UNSET
    """Options; only of evaluations."""
    traceparent: str = ""
    """W3C trace context that connects the steps' requests to the registration."""
