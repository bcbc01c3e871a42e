"""The description of a model, as in signature.json. This is its only parser; signature.schema.json is its schema."""

from __future__ import annotations

import difflib
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Annotated, Any, Literal, get_args, get_type_hints

import msgspec

from polyshare.core.domain import decoding
from polyshare.runner.translation.certificate import (
    Alarm,
    Boxes,
    Feature,
    ImageStep,
    Mask,
    Reading,
    Series,
    Sound,
    Window,
)

OF_TABLES = ("key", "columns", "steps", "sparse", "labels")  # the fields that the translators of tables rely on
# Only some translators read these, so older descriptions can have them in any form.
_OPTIONAL = (
    *OF_TABLES, "classes", "outputs", "source", "class", "arguments", "function", "parameters", "config", "skeleton",
    "framework_version", "network", "rounds", "missing", "threshold", "alarm", "sound", "boxes", "mask",
)  # fmt: skip

# These lead from a model's outputs to the answers.
AFTER_THE_MODEL = ("labels", "classes", "answer_scale", "threshold", "alarm", "boxes", "mask")
# A translator gets these fields only if they are valid.
_ONLY_VALID = ("rounds", "missing", "threshold", "alarm", "boxes", "mask")
_EXAMPLES = {"sound": '{"rate": 16000, "pad": true}', "boxes": '{"layout": "yolov8"}', "mask": '{"rule": "argmax"}'}
ALARM = '{"error": "mse", "threshold": 0.25}'  # for messages
_ERRORS = get_args(get_type_hints(Alarm)["error"])
_MISSPELT = 0.8  # the least similarity of an unknown field to a known one

_Size = Annotated[int, msgspec.Meta(ge=1)]
_Name = Annotated[str, msgspec.Meta(min_length=1)]
_Label = str | int | float | bool


class StatedInput(msgspec.Struct, frozen=True):
    """An input of the model. The fields after `shape` guide the values with which it is tested."""

    name: str = ""
    dtype: str = ""
    shape: list[int | str | None] | None = None  # null: any size; equal names: equal sizes
    range: Any = None
    between: Any = None
    categories: Any = None
    columns: Any = None
    text: Any = None
    order: Literal["bgr"] | None = None  # of the channels of an image
    sizes: Any = None
    value: Any = None


class Column(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A column of the raw table."""

    name: _Name
    dtype: Annotated[str, msgspec.Meta(pattern="^(str|string|object|(float|u?int|bool).*)$")] = "float64"
    categories: list[str] | None = None


class Step(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A transformer in a file, or the numbers of a scaler. Without `columns`, it takes the whole table."""

    file: str = ""
    key: list[str | int] | None = None
    mean: list[float] = []
    std: list[Annotated[float, msgspec.Meta(gt=0)]] = []
    columns: Annotated[list[str], msgspec.Meta(min_length=1)] | None = None
    float32: Literal["StandardScaler", "MinMaxScaler", "MaxAbsScaler", "RobustScaler"] | None = None  # round as it does

    def __post_init__(self) -> None:
        if bool(self.file) == bool(self.mean) or len(self.mean) != len(self.std):
            raise ValueError('a step has either a "file", or a "mean" with a "std" of the same length')
        _check_distinct(self.columns, "columns")


class Scale(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The inverse of a step on a model's targets. The translation answers with function(output × std + mean)."""

    mean: Annotated[list[float], msgspec.Meta(min_length=1)] = msgspec.field(default_factory=lambda: [0.0])
    std: list[Annotated[float, msgspec.Meta(gt=0)]] = msgspec.field(default_factory=lambda: [1.0])
    function: Literal["exp", "expm1"] | None = None

    def __post_init__(self) -> None:
        if len(self.mean) != len(self.std):
            raise ValueError('"mean" and "std" must have the same length')


class Description(msgspec.Struct, frozen=True):
    """How a model is loaded and used. docs/reference/descriptions.md explains the fields."""

    framework: str = ""
    model: str = ""  # file or folder of the model, relative to the folder
    target: str | int | list[str] | None = None  # the column of test data that is not an input, or several
    series: Series | None = None
    positive_class: _Label | None = None  # of two classes, the one that the model is meant to find
    encoding: list[Feature] = []  # of the table that the model was trained on
    reading: Reading | None = None
    inputs: list[StatedInput] = []
    image: list[ImageStep] = []
    image_shape: tuple[_Size, _Size, _Size] | None = None  # of an image that the network takes flattened
    sound: Sound | None = None
    max_length: _Size | None = None  # in tokens, if the training has cut its texts
    key: list[str | int] | None = None
    columns: list[_Name | Column] | None = None
    steps: list[Step] | None = None
    window: Window | None = None
    answer_scale: Scale | None = None
    threshold: Annotated[float, msgspec.Meta(gt=0, lt=1)] | None = None  # the least probability of the second class
    alarm: Alarm | None = None
    boxes: Boxes | None = None
    mask: Mask | None = None
    sparse: bool | None = None
    rounds: _Size | None = None  # with which XGBoost answers
    missing: float | None = None  # the number that XGBoost takes for a missing value
    labels: list[_Label] | None = None
    classes: list[_Label] | None = None
    outputs: list[dict[str, Any]] | None = None
    source: str | None = None
    class_name: str | None = msgspec.field(default=None, name="class")
    arguments: dict[str, Any] | None = None
    function: str | None = None
    parameters: str | None = None
    config: dict[str, Any] | None = None  # of an adapter's base
    skeleton: str | None = None  # the observer's blueprint of a module
    framework_version: str | None = None
    network: dict[str, Any] | None = None  # a built-in trainer's settings, to continue its training

    def __post_init__(self) -> None:
        if isinstance(self.target, list) and len(set(self.target)) < len(self.target):
            raise ValueError("target names a column twice")
        _check_distinct([one if isinstance(one, str) else one.name for one in self.columns or ()], "columns")
        _check_distinct(self.labels, "labels")
        if self.alarm and (self.answer_scale or self.threshold):
            raise ValueError(
                'an "alarm" has its own threshold, and compares the model\'s own outputs with its inputs: remove '
                '"threshold" and "answer_scale"'
            )
        if sum(map(bool, (self.boxes, self.mask, self.threshold, self.alarm))) > 1:
            raise ValueError('a model has only one of "boxes", "mask", "threshold" and "alarm"')
        kinds = set(map(type, self.labels or ()))
        if len(kinds) > 1 and kinds != {int, float}:
            raise ValueError('"labels" must be only texts, only numbers or only booleans')


class ParsedDescription(Description, frozen=True):
    """A description that has been read."""

    stated: dict[str, Any] = {}  # the whole document, for the translator
    origin: str = "signature.json"  # or MLmodel
    problems: dict[str, str] = {}  # by optional field, why it is not among the typed ones

    @property
    def column_names(self) -> list[str]:
        """The names of the stated columns, even if these have unknown fields: a network needs only the names."""
        columns = self.stated.get("columns")
        if not isinstance(columns, list):
            return []
        return [str(one.get("name") if isinstance(one, dict) else one) for one in columns]

    @property
    def only_target(self) -> str | int | None:
        """The target, if there is exactly one."""
        if not isinstance(self.target, list):
            return self.target
        return self.target[0] if len(self.target) == 1 else None

    @property
    def targets(self) -> list[str]:
        """The targets, if there are several."""
        return self.target if isinstance(self.target, list) and len(self.target) > 1 else []

    @property
    def window_rows(self) -> int:
        return self.window.rows if self.window else 1

    def for_translator(self) -> dict[str, Any]:
        """Returns the description as the translator gets it. A window of rows becomes one row of unnamed values."""
        ignored = {"window", *self.problems.keys() & _ONLY_VALID}
        stated = {name: value for name, value in self.stated.items() if name not in ignored}
        if self.boxes:
            stated["boxes"] = msgspec.to_builtins(self.boxes)  # with its layout
        if self.window:
            del stated["columns"]
            stated["window_values"] = self.window.rows * len(self.column_names)
            stated["steps"] = [
                {**step, "mean": self._by_value(step["mean"]), "std": self._by_value(step["std"])}
                for step in stated.get("steps") or ()
            ]
        return stated

    def _by_value(self, numbers: list[float]) -> list[float]:
        """A number for each value of a window, from one for each column."""
        if self.window is None or len(numbers) != len(self.column_names):
            return numbers
        if self.window.by_column:
            return [number for number in numbers for _ in range(self.window.rows)]
        return numbers * self.window.rows

    @property
    def describes_inputs(self) -> bool:
        return bool(self.inputs or self.columns or self.steps or self.image or self.encoding)

    @property
    def warnings(self) -> list[str]:
        """Warnings about unknown or invalid fields.

        They are no errors: stored models with them must still translate.
        """
        found = [*_unknown(self.stated, Description), *_unknown(self.stated.get("series") or {}, Series)]
        for one in self.stated.get("inputs", ()):
            found += _unknown(one, StatedInput)
        found += [f'"{field}" may have no effect: {problem}' for field, problem in self.problems.items()]
        return [f"warning: in the description, {text}" for text in found[:5]]

    @property
    def mistakes(self) -> list[str]:
        """The flaws that probably drop a step from the translation: a misspelt field, or a step that is invalid."""
        known = Description.__struct_encode_fields__
        unknown = self.stated.keys() - {"$schema", *known}
        misspelt = [field for field in unknown if difflib.get_close_matches(field[:50].lower(), known, 1, _MISSPELT)]
        invalid = ['"threshold" must be a probability between 0 and 1'] if "threshold" in self.problems else []
        if "alarm" in self.problems:
            invalid.append(f'"alarm" must be like {ALARM}, with an error among {", ".join(_ERRORS)}')
        for field in sorted(_EXAMPLES.keys() & self.problems.keys()):
            invalid.append(f'"{field}" must be like {_EXAMPLES[field]}: {self.problems[field]}')
        return [*_unknown(misspelt, Description), *invalid]


def parse(stated: Mapping[str, Any], origin: str = "signature.json") -> ParsedDescription:
    """Parse a description. Invalid optional fields are listed in `problems`. Raises ValueError or RecursionError."""
    problems = {}
    for field in _OPTIONAL:
        try:
            decoding.convert({field: stated.get(field)}, Description)
        except ValueError as error:
            problems[field] = str(error)[:300]
    if has_note_on_window(stated):
        problems["window"] = 'write it as {"rows": 24}'
    valid = {field: value for field, value in stated.items() if field not in problems}
    return decoding.convert({**valid, "stated": stated, "origin": origin, "problems": problems}, ParsedDescription)


def has_note_on_window(stated: Mapping[str, Any]) -> bool:
    """Whether "window" is only a note, such as "window": 24. Stored descriptions have these, so it is no error."""
    window = stated.get("window")
    return window is not None and not (isinstance(window, dict) and "rows" in window)


def check_window(signature: ParsedDescription) -> None:
    """Raises ValueError unless the fields of a window fit each other. The observed ones may complete the user's."""
    if signature.window is None:
        if signature.series and not signature.series.time:
            raise ValueError('"series" needs a "time"')
        return
    if not signature.columns or signature.encoding:
        raise ValueError('a "window" needs the names of its "columns", and no "encoding"')
    if "steps" in signature.problems or any(step.file or step.columns for step in signature.steps or ()):
        raise ValueError('with a "window", a step has only a "mean" and a "std", with a number for each column')


def check_for_tables(signature: ParsedDescription) -> None:
    """Raises ValueError unless a translator of tables can follow the description."""
    for field in OF_TABLES:
        if field in signature.problems:
            raise ValueError(signature.problems[field])
    has_names = True
    for number, step in enumerate(signature.steps or (), 1):
        if step.columns and not signature.columns:
            raise ValueError(
                f'step {number} selects columns: list all columns of the table in "columns", beside "steps"'
            )
        if step.columns and not has_names:
            raise ValueError(
                f"step {number} selects columns after a step for the whole table, whose outputs have no names: "
                'add "columns" to the earlier steps'
            )
        has_names = bool(step.columns)


def schema() -> dict[str, Any]:
    return {"$schema": "https://json-schema.org/draft/2020-12/schema", **msgspec.json.schema(Description)}


def _unknown(fields: Collection[str], kind: type[msgspec.Struct]) -> Iterator[str]:
    known = ["$schema", *kind.__struct_encode_fields__]
    for field in sorted(set(fields) - set(known))[:5]:
        similar = difflib.get_close_matches(field[:50].lower(), known, 1)
        advice = f' (did you mean "{similar[0]}"?)' if similar else ""
        yield f'the unknown field "{field[:50]}" is ignored{advice}'


def _check_distinct(names: Sequence[_Label] | None, field: str) -> None:
    for name, count in Counter(names or ()).items():
        if count > 1:
            raise ValueError(f'"{field}" lists {name!r} more than once')
