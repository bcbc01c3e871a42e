"""The rules of a model: how data become its inputs, and what its answers stand for.

`Certificate.rules()` returns them as plain JSON values, because jobs can't parse certificates. The structs in
polyshare.runner.translation.certificate explain the fields of the nested rules.
"""

from __future__ import annotations

from typing import Any, Literal, NotRequired, TypedDict

MOST_CATEGORIES = 500  # a shorter list of `categories` or `codes` is complete


class ReadingRules(TypedDict, total=False):
    """How the table that the model was trained on was read."""

    columns: list[str]
    header: bool
    parameters: dict[str, str]
    decimal: str | None
    layout: int
    separator: str
    marks: dict[str, str]
    durations: dict[str, str]
    unix_times: dict[str, str]
    below_header: list[dict[str, str]]
    target_unit: str


class SeriesRules(TypedDict, total=False):
    """The columns that order the rows in time."""

    time: str
    group: str | list[str]
    order: Literal["dmy", "mdy", "ymd"]
    by_file: bool
    day: str
    clock: str


class WindowRules(TypedDict):
    """How consecutive rows become one input."""

    rows: int
    by_column: NotRequired[bool]
    ahead: NotRequired[list[int]]
    interval: NotRequired[float]
    steps: NotRequired[list[float]]
    takes_missing: NotRequired[bool]


class ProcessingRules(TypedDict):
    """How texts, images and sounds become the inputs of a pretrained model."""

    task: str
    takes: list[Literal["text", "image", "sound"]]
    vocabulary: int
    max_length: int
    tested_length: int
    positions: NotRequired[int]
    noise: NotRequired[float]
    files: NotRequired[list[str]]
    pad: NotRequired[int]
    end: NotRequired[int]
    decoder_start: NotRequired[int]
    prefix: NotRequired[str]
    lower: NotRequired[bool]
    timm: NotRequired[dict[str, Any]]


class SoundRules(TypedDict):
    """How a sound file becomes the only input of a network."""

    rate: int
    scale: NotRequired[float]
    pad: NotRequired[bool]
    cut: NotRequired[bool]


class MaskRules(TypedDict):
    """How a segmenter's first output becomes a class for each pixel."""

    rule: Literal["argmax", "above", "values"]
    threshold: float


class ColumnRules(TypedDict, total=False):
    name: str
    bounds: list[float]
    raw: list[float]
    filled: bool


class PreprocessingRules(TypedDict):
    """Whether the model takes raw data."""

    takes: Literal["raw", "prepared", "unknown"]
    reason: str
    columns: NotRequired[list[ColumnRules]]
    apart: NotRequired[bool]
    refuses_images: NotRequired[bool]
    refuses_sounds: NotRequired[bool]
    removed: NotRequired[list[str]]
    tied: NotRequired[dict[str, float | None]]
    ambiguous: NotRequired[bool]
    warnings: NotRequired[list[str]]


class Rules(TypedDict, total=False):
    """A certificate states all fields. A model without a certificate has none."""

    encoding: list[dict[str, Any]]  # the features of polyshare.toolkit.data.encoding
    texts: dict[str, list[dict[str, Any]]]  # by input, a rule of polyshare.toolkit.data.text_inputs for each column
    missing_step: str  # a step of the program that the translation lacks, so that it must not answer
    target: str | int | None  # the column of the labels
    targets: list[str]  # instead of `target`, if there are several
    series: SeriesRules | None
    window: WindowRules | None
    reading: ReadingRules | None
    example: bool  # whether the user chose the translation's data, instead of the model's own dataset
    ranges: dict[str, list[Any] | None]  # by input, the range of its values, or one range for each column
    valid_values: dict[str, list[Any]]  # by input, a value that it takes, or one value for each column
    categories: dict[str, list[list[str]]]  # by input of texts, some categories of each column
    codes: dict[str, list[list[float]]]  # likewise, for the inputs of numbers that stand for categories
    allowed: dict[str, list[list[Any] | None]]  # by input, the only values of each column that takes no others
    needed: list[str]  # the inputs that take no missing value, if others do
    refuses_nan: bool
    classes: list[str | int | float | bool]  # in the order of the model's scores
    has_alarm: bool  # whether it answers with the `error` and the `alarm` of an autoencoder
    boxes: dict[str, Any] | None  # of a detector, whose ONNX file gives `boxes`, `labels` and `scores` for one image
    mask: MaskRules | None
    positive_class: str | None  # the class that the training's scores treat as positive
    processing: ProcessingRules | None
    preprocessing: PreprocessingRules | None
    image: list[dict[str, Any]]  # the steps of polyshare.toolkit.data.image_steps
    channel_order: Literal["bgr"] | None  # that an imported file declares for its images
    sound: SoundRules | None
    framework: str  # of the native model
    reduced: Literal["float16", "int8"] | None
