"""The certificate of agreement: a canonical JSON document with a published schema (certificate.schema.json)."""

from __future__ import annotations

from typing import Annotated, Any, Literal

import msgspec
import rfc8785
from msgspec import UNSET, UnsetType

from polyshare.core.domain import decoding
from polyshare.core.domain.notebook_tables import table
from polyshare.core.domain.sizes import show_bytes
from polyshare.core.earlier.warnings import missing_step
from polyshare.runner.translation.agreement import Answered, Bound, ComparedBoxes, Loss, Output, Tolerance, Verdict
from polyshare.toolkit.rules import ImagePlan, Rules, takes_images

# The limits that every certificate states. docs/agreement.md explains them.
LIMITS = (
    "Tests on finitely many inputs do not prove that the two models are equal on all inputs.",
    "The native model is code that reports its own answers: evidence about honest models, not against forged ones.",
    "The figures hold for ONNX Runtime on the CPU of the stated architecture; other providers need their own run.",
    "Rows of origin 'infinity', 'extreme' and 'empty' are reported and not judged.",
    "The certificate says nothing about the quality of the model or its data.",
)
RUNTIME_ONLY = "An operator belongs to ONNX Runtime, not to the ONNX standard: other runtimes may lack it."
NAN_OPEN = "Rows with NaN are not judged for outputs behind operators whose answer to NaN is undefined:"
GENERATED_ONLY = "No registered data could be used, only generated inputs:"
UNTESTED = "Some comparisons in the graph had the same outcome on all inputs, so their other branch is not tested:"
SHARED_SCALE = "The loss is measured one row at a time. Rows of a batch share their scales, which changes the answers."
WIDENED = "The model uses {}. It was widened, so both models computed in float32."
BATCHWISE = "The model's answer to a row depends on the rest of its batch; so does the translation's."

Schema = Literal["polyshare/agreement/3", "polyshare/agreement/4", "polyshare/agreement/5"]


class File(msgspec.Struct, frozen=True):
    path: str
    size: int
    digest: str  # sha256:<hex>


class Native(msgspec.Struct, frozen=True):
    """The model as it was trained."""

    files: list[File]
    file: str  # the loaded one
    kind: str  # such as the class of the model
    framework: str
    framework_version: str
    loaded_by: str
    untrusted_types: list[str]  # types outside the framework whose code ran on loading, in the sandbox
    left_out: list[str] | UnsetType = UNSET  # the places of other models and items in the loaded files


class Onnx(msgspec.Struct, frozen=True):
    """The translation, in canonical form."""

    size: int
    digest: str
    ir: int
    opset: dict[str, int]
    operators: dict[str, int]
    parameters: int
    data: File | None = None  # its external data, above 2 GiB


class Converter(msgspec.Struct, frozen=True):
    translator: str
    name: str
    version: str
    dtype: str  # of the floating-point inputs
    dtype_reason: str


class Environments(msgspec.Struct, frozen=True):
    """The pinned environments of both models, and the parts of the machine that the figures depend on."""

    native: str
    gate: str
    architecture: str
    onnx: str
    runtime: str
    provider: Literal["CPUExecutionProvider"] = "CPUExecutionProvider"


_TimeUnit = Literal["s", "ms", "us", "ns"]
_Years = Annotated[list[int], msgspec.Meta(min_length=2, max_length=2)]
_Pair = Annotated[list[float], msgspec.Meta(min_length=2, max_length=2)]


class Input(msgspec.Struct, frozen=True):
    name: str
    dtype: str
    shape: list[int | str | None]  # null: the batch, or free; a name: free, and equal for equal names
    hints: dict[str, Any] = {}  # what the translator knew about its values, used to generate inputs


class Feature(msgspec.Struct, frozen=True, omit_defaults=True):
    """A number in the model's input, made from a cell of a table (polyshare.toolkit.data.encoding)."""

    column: str
    missing: float | None = None  # for an empty cell
    imputed: bool = False  # the model itself fills an empty cell
    equals: str | None = None  # 1 if the cell has this text, else 0
    part: Literal["days", "month", "weekday"] | None = None  # of a date; new trainings write `time` instead
    order: Literal["dmy", "mdy", "ymd"] | None = None  # of the dates in the training data
    unit: str | None = None  # beside the numbers in the training data
    currency: str | None = None  # likewise
    exact_unit: bool = False  # `unit` has its letter case; otherwise it was stored in lower case
    time: Literal["days", "hour", "weekday", "month"] | None = None
    wave: Literal["sin", "cos"] | None = None  # of the time
    cycles: int | None = None  # of the wave in a day, week or year
    word: str | None = None  # its TF-IDF weight in the cell's text
    idf: float | None = None
    bounds: _Pair | None = None  # of the training's numbers: rounded, and without the extremes
    clock: _Pair | None = None  # like `bounds`, of numbers that keep growing, such as Unix times
    years: _Years | None = None  # the first and the last of the training's dates, without the extremes
    zone: str | None = None  # of the training's times, such as Europe/Vienna
    offsets: list[str] | None = None  # of the training's times, such as +01:00, if they had no named zone


class TextRule(msgspec.Struct, frozen=True, omit_defaults=True):
    """How a column of a table becomes texts of the model's input (polyshare.toolkit.data.text_inputs)."""

    column: str = ""  # its name, if that is not the input's
    spellings: dict[str, str] = {}  # the text for some cells of files without types; "" is a missing value
    empty: str = ""  # the text for an empty text of a file with types
    dates: bool = False
    zone: str = ""  # of the dates that the model knows, such as Europe/Vienna or +0100
    categories: list[str] = []  # all of them, if they are too many for the input's hints


class Reading(msgspec.Struct, frozen=True):
    """How the table that a model was trained on was read."""

    columns: list[str] = []  # all of them, in order
    header: bool = True  # else they are numbered
    parameters: dict[str, str] = {}  # of the reader, as the user stated them
    decimal: Literal[".", ","] | None = None
    layout: int = 1  # the revision of the rules that chose the training's files (polyshare.toolkit.data.layout)
    # If the following fields are stated, the training's decisions are binding (polyshare.toolkit.data.decisions).
    separator: str | UnsetType = UNSET  # empty if the format has types
    marks: dict[str, Literal[".", ","]] | UnsetType = UNSET  # the decimal mark of each column with cells such as 1,234
    durations: dict[str, _TimeUnit] | UnsetType = UNSET  # by column
    unix_times: dict[str, _TimeUnit] | UnsetType = UNSET  # by column
    below_header: list[dict[str, str]] | UnsetType = UNSET  # the rows of units and the like, by column
    target_unit: str | UnsetType = UNSET  # of the answers, if the target's cells had one


class Series(msgspec.Struct, frozen=True, omit_defaults=True):
    """The columns that order the rows in time. An evaluation compares the model with the previous value."""

    time: str = ""  # only a model of windows can do without it
    group: str | list[str] | None = None  # each value, or each combination of values, has a series of its own
    order: Literal["dmy", "mdy", "ymd"] | None = None  # of the dates in the training data
    by_file: bool = False  # each file has a series of its own
    day: str = ""  # with `clock`, instead of `time`: the date and the time of day, for a model of windows
    clock: str = ""  # beside `time`, it orders the rows of one time


_Distance = Annotated[int, msgspec.Meta(ge=0, le=100_000)]  # in rows


class Window(msgspec.Struct, frozen=True, omit_defaults=True, forbid_unknown_fields=True):
    """The model's only input has consecutive rows of its columns, the oldest first (polyshare.toolkit.data.windows)."""

    rows: Annotated[int, msgspec.Meta(ge=2, le=100_000)]
    by_column: bool = False  # the input has one column after the other, as for PyTorch's Conv1d
    # From the window's last row to each row whose targets the model predicts; without it, that is the last row itself.
    ahead: Annotated[list[_Distance], msgspec.Meta(min_length=1, max_length=1024)] | UnsetType = UNSET
    interval: Annotated[float, msgspec.Meta(gt=0)] | UnsetType = UNSET  # between two rows; in seconds for dates
    # The shortest and the longest time between two rows of a window, if the training had others than the interval.
    steps: tuple[float, float] | UnsetType = UNSET
    takes_missing: bool = False  # else a missing reading is refused


class Processing(msgspec.Struct, frozen=True, omit_defaults=True):
    """How texts, images and sounds become the inputs of a pretrained model, and what its outputs mean."""

    task: str
    takes: list[Literal["text", "image", "sound"]]
    vocabulary: int
    max_length: int  # longer texts are cut to so many tokens
    tested_length: int
    positions: int = 0  # the model's longest sequence of tokens
    noise: float = 0.0  # change of the native answers, relative to their scale, if inputs change in their last bit
    files: list[str] = []  # of the tokenizer or preprocessor: unchanged copies of the model's, beside the ONNX file
    pad: int = 0  # numbers of tokens
    end: int | None = None
    decoder_start: int | None = None
    prefix: str = ""  # of each text
    lower: bool = False
    timm: dict[str, Any] = {}  # its data configuration


_Side = Annotated[int, msgspec.Meta(ge=1, le=8192)]  # pixels
_Length = Annotated[int, msgspec.Meta(ge=1)]
_Border = Annotated[int, msgspec.Meta(ge=0, le=1024)]
_Positive = Annotated[float, msgspec.Meta(gt=0)]
_Sentence = Annotated[str, msgspec.Meta(max_length=1000)]


class ImageStep(msgspec.Struct, frozen=True, omit_defaults=True, forbid_unknown_fields=True):
    """One step from an image's bytes to a network's input (polyshare.toolkit.data.image_steps)."""

    resize: Annotated[list[_Side], msgspec.Meta(max_length=2)] = []  # height and width, or the shorter side
    # Of `resize`: a filter of Pillow, or `linear`, which is bilinear without antialiasing.
    filter: Literal["bilinear", "bicubic", "nearest", "lanczos", "box", "hamming", "linear"] = "bilinear"
    letterbox: tuple[_Side, _Side] | None = None  # the height and width of a grey image, into which it is fitted
    crop: tuple[_Side, _Side] | None = None  # the height and width of the centre
    pad: tuple[_Border, _Border, _Border, _Border] | None = None  # black: left, top, right and bottom
    grey: Literal[1, 3] | None = None  # the number of channels
    order: Literal["bgr"] | None = None  # reverses the channels
    bits: Literal[16] | None = None  # takes only grey images of 16 bits, whose pixels then start from 0 to 65535
    size: tuple[_Length, _Length] | None = None  # refuses an image with another height or width
    proportions: tuple[_Length, _Length] | None = None  # refuses other ones
    divide: _Positive | None = None
    mean: list[float] = []  # for each channel, or one for all
    std: list[_Positive] = []

    def __post_init__(self) -> None:
        kinds = [name for name in self.__struct_fields__ if name not in ("filter", "std")]
        if sum(bool(getattr(self, kind)) for kind in kinds) != 1 or bool(self.mean) != bool(self.std):
            raise ValueError(f"a step has exactly one of {', '.join(kinds[:-1])}, or mean with std")


class Sound(msgspec.Struct, frozen=True, omit_defaults=True, forbid_unknown_fields=True):
    """How a sound file becomes a network's input (polyshare.toolkit.data.sounds). It is mixed to one channel."""

    rate: Annotated[int, msgspec.Meta(ge=1, le=768_000)]  # samples a second
    scale: _Positive = 1.0  # the value of the loudest sample, such as 32768
    pad: bool = False  # silence follows a short sound; else that is refused
    cut: bool = False  # a long sound loses its end; else that is refused


class ObservedColumn(msgspec.Struct, frozen=True, omit_defaults=True):
    """A value of the model's inputs in its training. Bounds are rounded, and without the extremes."""

    name: str = ""
    bounds: _Pair | None = None
    raw: _Pair | None = None  # the bounds of the registered values, if the model received other ones
    filled: bool = False  # the registered column has missing values, but the model received none


class Preprocessing(msgspec.Struct, frozen=True, omit_defaults=True):
    """Whether the translation takes raw data, or values that the training program had prepared."""

    takes: Literal["raw", "prepared", "unknown"]
    reason: _Sentence
    columns: list[ObservedColumn] = []  # one for each value of a row, or one for all values of the first input
    apart: bool = False  # the model's rows hardly ever lay within the raw bounds
    refuses_images: bool = False  # image files would not become the pixels that the model received
    refuses_sounds: bool = False  # likewise
    removed: list[
        Literal["capitals", "digits", "punctuation"]
    ] = []  # common in the registered texts, and never received
    # Inputs that the training can't tell apart, each with the value for which that doesn't matter, if there is one.
    tied: dict[str, float | None] = {}
    ambiguous: bool = False  # the training's inputs fit several readings of the data, so a caller must declare them
    warnings: list[_Sentence] = []  # only in stored certificates, see core.earlier.warnings


class Alarm(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """An autoencoder's answers are its `error`, and an `alarm` that is 1 if the error is above the threshold."""

    error: Literal["mse", "rmse", "sse", "norm", "mae", "sae", "max"]  # see polyshare.toolkit.programs.reconstruction
    threshold: _Positive


class Boxes(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """How a detector's outputs become boxes (polyshare.toolkit.programs.translators.networks.box_steps)."""

    layout: Literal["torchvision", "yolov5", "yolov8", "yolov10"] = "torchvision"
    min_score: Annotated[float, msgspec.Meta(ge=0, lt=1)] | None = None  # null: the layout's usual one
    max_overlap: Annotated[float, msgspec.Meta(gt=0, le=1)] | None = None  # likewise; intersection over union

    def __post_init__(self) -> None:
        if self.max_overlap and self.layout not in ("yolov5", "yolov8"):
            raise ValueError(f'a model with the layout {self.layout} suppresses overlaps itself: remove "max_overlap"')


class Mask(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """How a segmenter's first output, which covers its whole input, becomes a class for each pixel of a frame."""

    rule: Literal["argmax", "above", "values"]  # the highest score, 1 above the threshold, or the output's own numbers
    threshold: float | None = None  # in the units of the output: 0 for logits is the same as 0.5 for probabilities

    def __post_init__(self) -> None:
        if (self.rule == "above") != (self.threshold is not None):
            raise ValueError('the rule "above", and only that, needs a "threshold"')


class Rounding(msgspec.Struct, frozen=True):
    """How far a live model's answers in its half type are from those of the same weights in float32."""

    dtype: Literal["bfloat16", "float16"]
    most: Annotated[float, msgspec.Meta(ge=0)]  # in the units of the answers


class Answers(msgspec.Struct, frozen=True):
    """Whether the predictor gives the final answers: `checked` on examples, in the units of the training's `target`, or
    only the model's `own` outputs."""

    basis: Literal["checked", "target", "own"]
    reason: _Sentence
    examples: int = 0  # that got their expected answers
    live: int | UnsetType = UNSET  # rows for which it gave the answers of the training program's live model
    live_failed: bool | UnsetType = UNSET  # that comparison was tried, and gave no result
    requested: bool | UnsetType = UNSET  # a user asked for the model's own outputs
    rounding: Rounding | UnsetType = UNSET  # that the comparison with the live model has allowed for


class Standalone(msgspec.Struct, frozen=True, omit_defaults=True):
    """The file for raw columns or frames. It gave the predictor's answers to the counted rows, which it didn't flag."""

    file: File | None = None
    reason: _Sentence = ""  # why there is no file
    real_rows: int = 0
    flagged_real_rows: int = 0
    made_up_rows: int = 0  # ordinary ones, and such with an unusual cell
    other_labels: int = 0  # of frames at a near tie, because its resizing can differ from Pillow's by one level

    def __str__(self) -> str:
        if self.file is None:
            return f"none, because {self.reason}"
        ties = f", apart from {self.other_labels:,} labels at near ties" if self.other_labels else ""
        return f"agrees with the predictor on {self.real_rows:,} real and {self.made_up_rows:,} made-up rows{ties}"


class Reduction(msgspec.Struct, frozen=True):
    """What a model in float16 or int8 gains and loses. Times are for one row on one thread of the gate's CPU."""

    dtype: Literal["float16", "int8"]
    method: str
    calibrated: bool  # on registered rows that the loss is not measured on
    size: int
    float32_size: int
    milliseconds: float
    float32_milliseconds: float
    loss: float = 0.0  # the largest of any output: the share of changed labels, or without labels the relative error
    max_loss: float | None = None
    outputs: list[Loss] = []

    def __str__(self) -> str:
        sizes = f"{show_bytes(self.size)} instead of {show_bytes(self.float32_size)}"
        return f"{self.dtype}: {sizes}; {self.milliseconds:g} ms a row instead of {self.float32_milliseconds:g}"


class Searched(msgspec.Struct, frozen=True):
    """The search for disagreement, round by round."""

    digests: list[str]  # of each round's inputs, which depend on the native answers to earlier rounds
    ratios: list[float]  # largest difference as a multiple of the tolerance: before the search, then per round


class Disagreement(msgspec.Struct, frozen=True):
    """The first disagreement of a translation with its model, on rows outside the tolerance."""

    stage: str  # the native model's first stage whose values the ONNX graph lacks; empty if it has all
    after: str  # the last stage before it whose values the graph has; empty if none
    difference: float | None  # from the stage's values to the closest ones of that size in the graph; null if none
    scale: float | None  # of the stage's values: their root mean square
    node: str  # the first wrong node of the ONNX graph, by its output's name; empty if none
    operator: str


class Inputs(msgspec.Struct, frozen=True):
    """The inputs of both models. The digest covers the file with all batches. The gate can generate it again from the
    ONNX file, the signature and the test data; it is not published, since it contains test rows."""

    signature: list[Input]
    digest: str  # of the first round, before the search
    basis: Literal["data", "description", "none"]  # of generated inputs: registered data, or what the model describes
    test_data: str
    test_rows: int  # registered; at most 2,048 of them are used
    answered: dict[str, Answered]
    native_refusals: list[str]
    onnx_failures: list[str]
    sizes: dict[str, list[int]] = {}  # tried for free dimensions, if the translator chose them
    encoding: list[Feature] = []  # how a table with text, dates or gaps becomes the only input; empty: not needed
    target: str | int | None = None  # the test data's column of labels
    rows: int | None = None  # random rows, if not the gate's default
    searched: Searched | None = None
    reading: Reading | None = None
    example: bool = False  # whether the user chose the registered data, instead of the model's own dataset
    row_size: int = 0  # numbers in a row's inputs and outputs, if they are so many that batches are small
    differing: list[str] = []  # some inputs without agreement, by their place
    texts: dict[str, list[TextRule]] = {}  # for each column of the inputs that take categories as texts
    targets: list[str] = []  # instead of `target`, if there are several: in the order of the model's answers
    series: Series | None = None
    image: list[ImageStep] = []  # how an image file becomes the only input; empty: it is only scaled
    window: Window | UnsetType = UNSET  # the `encoding` is then that of one of its rows
    sound: Sound | UnsetType = UNSET
    # By input, the only values that each of its columns takes, with null for NaN; or null if the column takes any.
    allowed: dict[str, list[list[str | float | None] | None]] | UnsetType = UNSET
    needed: list[str] | UnsetType = UNSET  # of several inputs, those in which the model refuses a missing number
    refuses_nan: bool | UnsetType = UNSET  # of an imported translation: whether the model that it was made from does

    def needs_values(self) -> bool:
        """Whether the model refuses a row with a missing value."""
        nan = self.answered.get("nan")
        is_refused = nan is not None and nan.native_refused == nan.rows and len(self.signature) == 1
        return is_refused or bool(self.refuses_nan)


class Certificate(msgspec.Struct, frozen=True):
    """Measures, method and verdict. The same translation gives the same bytes, except for a reduction's times."""

    model: Native
    onnx: Onnx
    converter: Converter
    environments: Environments
    inputs: Inputs
    tolerances: dict[str, Tolerance]
    most_affected: float
    outputs: list[Output]
    class_agreement: list[Bound]
    verdict: Verdict
    reasons: list[str]
    limits: list[str]
    first_disagreement: Disagreement | None = None  # if it could be located
    # Only a model of windows has schema 4, and one of boxes or a mask 5, so that clients without those steps refuse it.
    schema: Schema = "polyshare/agreement/3"
    classes: list[str | int | float] = []  # in the order of the model's scores
    processing: Processing | None = None
    reduction: Reduction | None = None
    preprocessing: Preprocessing | None = None  # a stored certificate may lack it
    positive_class: str | UnsetType = UNSET  # of two classes, if the model states it
    answers: Answers | UnsetType = UNSET  # a stored certificate may lack it
    standalone: Standalone | UnsetType = UNSET  # likewise
    alarm: Alarm | UnsetType = UNSET
    boxes: Boxes | UnsetType = UNSET
    compared_boxes: dict[str, ComparedBoxes] | UnsetType = UNSET  # by the origin of the images
    mask: Mask | UnsetType = UNSET

    def rules(self) -> Rules:
        """How files become the model's inputs (polyshare.toolkit.data.inputs), and what its scores stand for."""
        return {
            "encoding": msgspec.to_builtins(self.inputs.encoding),
            "texts": msgspec.to_builtins(self.inputs.texts),
            "target": self.inputs.target,
            "targets": list(self.inputs.targets),
            "series": msgspec.to_builtins(self.inputs.series),
            "window": msgspec.to_builtins(self.inputs.window or None),
            "reading": msgspec.to_builtins(self.inputs.reading),
            "example": self.inputs.example,
            "ranges": {tensor.name: tensor.hints.get("range") for tensor in self.inputs.signature},
            "valid_values": {tensor.name: _valid_values(tensor.hints) for tensor in self.inputs.signature},
            "categories": {
                tensor.name: _categories(tensor.hints) for tensor in self.inputs.signature if tensor.dtype == "string"
            },
            "codes": {tensor.name: codes for tensor in self.inputs.signature if (codes := _codes(tensor))},
            "allowed": dict(self.inputs.allowed or {}),
            "needed": list(self.inputs.needed or []),
            "refuses_nan": self.inputs.needs_values(),
            "classes": self._typed_classes(),
            "has_alarm": bool(self.alarm),
            "boxes": msgspec.to_builtins(self.boxes or None),
            "mask": msgspec.to_builtins(self.mask or None),
            "positive_class": self.positive_class or None,
            "processing": msgspec.to_builtins(self.processing),
            "preprocessing": msgspec.to_builtins(self.preprocessing),
            "image": msgspec.to_builtins(self.inputs.image),
            "channel_order": next((one.hints["order"] for one in self.inputs.signature if "order" in one.hints), None),
            "sound": msgspec.to_builtins(self.inputs.sound or None),
            "framework": self._framework(),
            "missing_step": self._missing_step(),
            "reduced": self.reduction.dtype if self.reduction else None,
        }

    def lacks_pixel_range(self) -> bool:
        """Whether the model takes images, but refuses image files, because nothing says how to scale their pixels."""
        inputs = [{**one.hints, "dtype": one.dtype, "shape": one.shape} for one in self.inputs.signature]
        if self.processing is not None or not takes_images(inputs):
            return False
        return ImagePlan.of(inputs[0], msgspec.to_builtins(self.inputs.image)) is None

    def _framework(self) -> str:
        return "keras" if self.model.file.endswith((".keras", ".h5")) else self.model.framework

    def _missing_step(self) -> str:
        if self.preprocessing is None:
            return ""
        is_prepared = self.preprocessing.takes == "prepared"
        return missing_step(self.preprocessing.warnings, self._framework(), takes_prepared=is_prepared)

    def _typed_classes(self) -> list[Any]:
        """The classes in the type of the label. `classes` has integers for booleans and whole floats."""
        if not self.classes:
            return next((one.classes for one in self.outputs if one.classes), [])  # it may have only these
        dtype = next((one.dtype for one in self.outputs if one.role == "label"), "")
        kind = {"bool": bool, "float64": float}.get(dtype)
        return [kind(one) if kind and isinstance(one, int) else one for one in self.classes]

    def _repr_html_(self) -> str:
        measures = [
            {
                "output": output.name,
                "inputs": origin,
                "rows": found.rows,
                "rows outside tolerance": found.rows_outside,
            }
            | {"largest difference": found.max_absolute}
            for output in self.outputs
            for origin, found in output.by_origin.items()
        ]
        return table({"verdict": self.verdict, "reasons": self.reasons, "model": self.model.kind, "outputs": measures})

    def encode(self) -> bytes:
        """Canonical JSON (RFC 8785). Raises ValueError on numbers that it can't carry."""
        return rfc8785.dumps(msgspec.to_builtins(self))


def decode_certificate(data: bytes) -> Certificate:
    """Read a certificate of any schema; raises msgspec.ValidationError or DecodeError on anything else."""
    written = decoding.decode(data, _Versioned).schema
    if written not in ("polyshare/agreement/1", "polyshare/agreement/2"):
        return decoding.decode(data, Certificate)
    document = decoding.decode(data, dict[str, Any])
    del document["schema"]
    if isinstance(inputs := document.get("inputs"), dict):
        inputs["basis"] = "data" if inputs.get("test_rows") else "none"
    return msgspec.structs.replace(decoding.convert(document, Certificate), schema=written)


class _Versioned(msgspec.Struct):
    schema: str = ""


def schema() -> dict[str, Any]:
    """The JSON Schema of certificates; certificate.schema.json has a copy, which a test keeps up to date."""
    return {"$schema": "https://json-schema.org/draft/2020-12/schema", **msgspec.json.schema(Certificate)}


def _valid_values(hints: dict[str, Any]) -> list[Any]:
    """A value that an input takes, or one for each of its columns. It is empty if the hints state none."""
    for name in ("columns", "range"):
        if hints.get(name) and isinstance(hints[name][0], list):
            return [values[0] if values else None for values in hints[name]]
    return next((hints[name][:1] for name in ("categories", "range", "between") if hints.get(name)), [])


def _codes(tensor: Input) -> list[list[float]]:
    """The categories of each column of an input of numbers; empty if it has none."""
    columns = tensor.hints.get("columns") or [tensor.hints.get("categories")]
    are_numbers = all(isinstance(one, list) and one and set(map(type, one)) <= {int, float} for one in columns)
    return columns if are_numbers and tensor.dtype != "string" else []


def _categories(hints: dict[str, Any]) -> list[list[str]]:
    """The categories that the hints state for each column of an input, or for all of its columns."""
    columns = hints.get("columns") or [hints.get("categories")]
    return [[text for text in column or () if isinstance(text, str)] for column in columns]
