"""The request of a job: what is trained, translated or evaluated, in which environment, and from which inputs.

The record on the ledger commits to the hash of a request. So a request stays the JSON object that was stored, and an
absent field differs from a field that is null. Add a field only as `NotRequired`: stored requests lack it.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from hashlib import sha256
from typing import Any, Final, Literal, NotRequired, TypedDict, cast

import rfc8785

from polyshare.core.domain.metadata import Scalar
from polyshare.core.domain.origin import Origin

TRAINING_SCHEMA: Final = "polyshare/training/1"
TRANSLATION_SCHEMA: Final = "polyshare/translation/1"
EVALUATION_SCHEMA: Final = "polyshare/evaluation-request/1"
# The `contract` of new trainings: the revision of the interface between polyshare and training code. Stored requests
# can have these earlier revisions (see runner.jobs.launcher):
# 1: the source was read-only, and the program started in the home folder and got only the argument `train`.
# 2: nothing ran after the program, and most programs got the argument `train`.
# 3: the names of files decided which files became the model.
# 4: a file's name could still drop the file, or publish a report.
# 5: settings, reports and vocabularies joined the model by their names and shapes.
# 6: a stored environment could keep its own observer, see runner.earlier.observers.
#    A folder `validation` could stay in the channel train.
CONTRACT_REVISION: Final = 7
MAX_SEED: Final = 2**31 - 1

TrainedBy = Literal["trainer", "observed program", "program"]
Inferred = Literal["target", "task"]  # the parameters that a built-in trainer infers, and records in its signature


class _Source(TypedDict, total=False):
    """The field `source`, which is added to every request when its upload is complete.

    The groups of fields below inherit this class too: mypy requires that to unpack them into a request.
    """

    source: str | None  # the content root of the training code, if there is any


class _CommonFields(_Source):
    environment: str  # pinned by its digest
    inputs: dict[str, str]  # by role, the commitment of each input asset
    limits: dict[str, float]  # the caller's, the operator's, and always a time limit
    allow_revoked: bool


class TrainingCode(_Source):
    """How the registrant's own code is called."""

    program: str | None  # None if the environment's own trainer runs
    contract: NotRequired[int]  # the revision of the interface of training code; 1 if it is absent
    arguments: NotRequired[list[str]]  # for the program or the image, as the registrant wrote them
    observe: NotRequired[Literal[False]]  # since revision 3, a program is observed if this is absent
    seed: NotRequired[int]  # of a program or an image; a built-in trainer has a parameter instead
    resumes_work: NotRequired[Literal[True]]  # it starts with the working folder of the model that it resumes


class GpuChoice(TypedDict, total=False):
    gpu_type: str


class TranslationChoices(_Source, total=False):
    """The choices that make a translation give the same answers as the training program. Unset choices are absent."""

    file: str
    signature: dict[str, Any]  # the model's description, as in signature.json
    own_outputs: Literal[True]


class TranslationDefaults(TypedDict, total=False):
    translation: TranslationChoices


class Inferences(TypedDict, total=False):
    inferred: list[Inferred]  # the `parameters` that nobody stated: an earlier training inferred them


class TrainingRequest(_CommonFields, TrainingCode, GpuChoice, TranslationDefaults, Inferences):
    schema: Literal["polyshare/training/1"]
    parameters: dict[str, Scalar]
    translate: bool  # whether the trained model is translated to ONNX
    origin: NotRequired[Origin]
    chosen_limits: NotRequired[list[str]]  # the names of the caller's `limits`; see like.py for a request without them


class TranslationOptions(_Source):
    """The caller's choices for a translation. Those that are not set are absent."""

    opset: int
    dtype: NotRequired[str]
    max_loss: NotRequired[float]
    example: NotRequired[Literal[True]]  # the caller chose the input `dataset`
    charset: NotRequired[str]  # of the input `dataset`


class FromTraining(_Source, total=False):
    """The parts of a training that its model's translation gets."""

    trained_by: TrainedBy
    code: str  # the content root of the training's source, which the job gets in the channel CODE
    examples: Literal[True]  # the job gets the examples among the model's work files, in the channel EXAMPLES
    checkpoint: dict[str, str]  # by path, the digests of a spare checkpoint that the job gets beside the model
    packages_last: Literal[True]  # the packages only fill in those that the translator lacks
    bases: dict[str, str]  # for each role of an input that may be an adapter's base, its channel in the training


class TranslationRequest(_CommonFields, TranslationOptions, TranslationChoices, FromTraining):
    schema: Literal["polyshare/translation/1"]
    gate: str  # the pinned environment of the gate, which compares the ONNX file with the original model


class ScorerRequest(TypedDict):
    """A user's scoring program, as in api.Scorer. Its source and its packages are inputs of the evaluation."""

    hash: str
    program: str
    image: str  # without a digest
    parameters: dict[str, Scalar]
    model_inputs: str
    higher_is_better: list[str]
    lower_is_better: list[str]


class EvaluationRequest(_CommonFields):
    schema: Literal["polyshare/evaluation-request/1"]
    parameters: dict[str, str]  # how the dataset is read
    by: str | None  # the column whose groups are scored too
    least_rows: int  # the fewest rows on which a score may be computed
    blind: bool  # whether the evaluation is for a partner who can't read the dataset
    scorer: NotRequired[ScorerRequest]
    scorer_environment: NotRequired[str]  # pinned by its digest


JobRequest = TrainingRequest | TranslationRequest | EvaluationRequest


def read_request(stored: Mapping[str, object] | None) -> JobRequest | None:
    """The stored JSON itself if it is the request of a job, and otherwise None. Its `schema` tells the kinds apart."""
    if stored is None or stored.get("schema") not in (TRAINING_SCHEMA, TRANSLATION_SCHEMA, EVALUATION_SCHEMA):
        return None
    return cast(JobRequest, stored)


def training_code(
    image: str, program: str | None, arguments: Sequence[str], seed: int, *, observe: bool
) -> TrainingCode:
    """The fields of a new training or trial. `program` is None without a source."""
    code: TrainingCode = {"program": program}
    if program is not None:
        code["contract"] = CONTRACT_REVISION
    if program is not None or image.startswith("oci:"):
        code["seed"] = seed
    if arguments:
        code["arguments"] = list(arguments)
    if not observe:
        code["observe"] = False
    return code


def translation_choices(
    file: str | None, signature: dict[str, Any] | None, *, own_outputs: bool | None
) -> TranslationChoices:
    choices: TranslationChoices = {}
    if file:
        choices["file"] = file
    if signature is not None:
        choices["signature"] = signature
    if own_outputs:
        choices["own_outputs"] = True
    return choices


def seed_or_random(chosen: int | None, random_bytes: Callable[[int], bytes]) -> int:
    if chosen is not None:
        return chosen
    return int.from_bytes(random_bytes(4)) % (MAX_SEED + 1)


def trained_by(training: Mapping[str, Any]) -> TrainedBy:
    """The kind of code that a training's request runs."""
    if training["environment"].startswith("oci:"):
        return "program"
    if training.get("program") is None:
        return "trainer"
    is_observed = training.get("contract", 1) >= 3 and training.get("observe", True)
    return "observed program" if is_observed else "program"


def request_root(request: Mapping[str, Any]) -> bytes:
    """The hash of a request, which is the content root of its asset."""
    return sha256(rfc8785.dumps(request)).digest()


def inputs_of(request: JobRequest | None) -> dict[str, str]:
    """A job's inputs for its run record: commitments on the ledger, and the content root of its source.

    These values reveal nothing about an asset to callers without read access.
    """
    if request is None:
        return {}
    inputs = dict(request["inputs"])
    if source := request.get("source"):
        inputs["source"] = source
    return inputs
