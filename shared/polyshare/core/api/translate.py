"""The function translate: translations, and statements about them on other hardware."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from msgspec import Meta, Struct

from polyshare.core.api.common import Digest, Id, Name, Organisation, Ref, Request, Text, Time
from polyshare.core.api.register import ModelFile, SizeLimit, TimeLimit


class Translate(Request, omit_defaults=True):
    """`example` is a dataset with rows like those that the model is used on. The default is the model's own dataset.

    `dtype` is the type of floating-point inputs. The default is the type in which the model computes.
    `float16` and `int8` make a network smaller instead, at a loss that is measured on real rows.
    """

    model: Ref
    example: Ref | None = None
    charset: Annotated[str, Meta(min_length=1, max_length=50)] | None = None
    """The character set of the example or the model's own dataset, such as cp1252, unless it is Unicode."""
    opset: Annotated[int, Meta(ge=9, le=26)] | None = None
    dtype: Literal["float32", "float64", "float16", "int8"] | None = None
    allow_revoked: bool = False
    seconds: TimeLimit | None = None
    """Time limit of each run of the translation, in seconds or such as 30min."""
    memory: SizeLimit | None = None
    """Memory limit of each run, in bytes or such as 2G."""
    disk: SizeLimit | None = None
    """Limit of the files of each run, in bytes or such as 2G."""
    file: ModelFile | None = None
    """The model's file or folder, if the asset has several. The default is `onnx/model.onnx`."""
    max_loss: Annotated[float, Meta(ge=0, le=1)] | None = None
    """With `float16` or `int8`: the translation fails if its loss exceeds this share."""
    packages: Ref | None = None
    """A dataset of wheels, which the model is loaded with. The default for scikit-learn and boosted
    trees is that of the model's training."""
    signature: dict[str, Any] | None = None
    """The model's description, as in signature.json; at most 512 KiB. It can name files of the training's source."""
    own_outputs: bool = False
    """Give the model's own outputs, without any step that the program's answers may need after it."""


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
