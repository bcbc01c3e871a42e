"""Lists the things in a saved file: models, tables, groups of texts or numbers, and single values. Use a sandbox."""

from __future__ import annotations

import enum
import re
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from polyshare.toolkit.model_files import content
from polyshare.toolkit.model_files.formats import BOOSTERS, Format, format_of
from polyshare.toolkit.model_files.outline import Array, Instance, Unread, outline, unwrapped

from .plain_text import structure_of

_ONLY_FOR_MODELS = (
    *BOOSTERS, Format.KERAS, Format.TFLITE, Format.ONNX, Format.GGUF, Format.TORCH_SCRIPT, Format.TORCH_EXPORT,
)  # fmt: skip
_KERAS_HDF5 = re.compile(rb"keras_version|layer_names|layers\0.*vars\0|vars\0.*layers\0", re.DOTALL)
_KERAS_JSON = {
    "class_name", "config", "module", "registered_name", "build_config", "compile_config", "keras_version", "backend",
}  # fmt: skip
_SENTENCEPIECE = b"\n\x05<unk>\x15"

# The names of classes. The first pattern that matches decides.
_TABLE = re.compile(r".*\.\w*(DataFrame|Dataset|DataLoader|Subset|Bunch|KDTree|BallTree|Pool)$|scipy\.sparse\.")
_TRANSFORMER = re.compile(
    r"sklearn\.(preprocessing|impute|decomposition|feature_\w+|compose\._col)|category_encoders\.|.*keras.*\.Tokenizer$"
)
_MODEL = re.compile(
    r"(sklearn(?!\.(utils|metrics|model_selection\._split))|xgboost|lightgbm|catboost|statsmodels|imblearn\.(pipe|ens)\w+"
    r"|keras(?!.*History)|torch\.nn\.modules)\."
)
_WEIGHT = re.compile(r"[./](weight|bias|kernel)(_\w+)?$")
_ROW = re.compile(r"[,;\t|].*[,;\t|]|[,;\t ]-?\d+\.\d|(\s\S+){8}")  # or a sentence; neither is a word
_PROGRESS = ("epoch", "global_step", "step", "iter", "iteration")

_FEW_RECORDS = 8
_FEW_NUMBERS = 32  # among the values of a mapping
_VALUE_LENGTH = 40  # characters; a longer text counts as several values


class Form(enum.Enum):
    NUMBERS = enum.auto()  # a list or a vector
    TEXTS = enum.auto()  # likewise
    KEYS = enum.auto()  # of one mapping, whose values have one type
    INDEX = enum.auto()  # likewise, if that type is int
    AMOUNTS = enum.auto()  # likewise, if it is float
    WORDS = enum.auto()  # of all single texts of a file


@dataclass(frozen=True)
class Group:
    """Similar things, which may each come from a row. `items` is empty for an array, whose values are not read."""

    keys: tuple[str, ...]  # those that lead to the group
    form: Form
    length: int
    items: tuple[Any, ...] = ()

    @property
    def name(self) -> str:
        return self.keys[-1] if self.keys else ""


@dataclass
class Contents:
    models: int = 0
    transformers: int = 0  # fitted steps of preprocessing, and tokenizers
    tables: int = 0  # frames, datasets, lists of records, and sentences
    matrices: int = 0  # arrays with several axes, which can be weights or rows
    row_widths: set[int] = field(default_factory=set)  # of the matrices that have more rows than columns
    groups: list[Group] = field(default_factory=list)
    values: int = 0
    sizes: set[int] = field(default_factory=set)  # of its models' axes
    parameters: set[str] = field(default_factory=set)  # the names and the texts of its estimators' settings
    progress: set[int] = field(default_factory=set)  # the epochs or steps that a checkpoint has recorded
    is_complete: bool = True  # False if a part of the file could not be read


def contents_of(path: Path) -> Contents:
    saved_as = format_of(path)
    head = content.head(path)
    if saved_as in _ONLY_FOR_MODELS or (saved_as is Format.HDF5 and _KERAS_HDF5.search(head)):
        return Contents(models=1)
    if saved_as is None and _SENTENCEPIECE in head[:100]:
        return Contents(transformers=1)
    outlined = _of_skops(path) if saved_as is Format.SKOPS else outline(path)
    return contents_in(structure_of(outlined) if isinstance(outlined, str) else outlined, path.stem)


def contents_in(outlined: Any, name: str) -> Contents:
    """From the result of `outline`. The file's `name` is the first key of each group."""
    counter = _Counter()
    try:
        counter.add(outlined, (name,))
    except Exception:  # a pickle can have any structure, even a circular one
        counter.found.is_complete = False
    counter.add_group((), Form.WORDS, dict.fromkeys(counter.words))
    return counter.found


def _of_skops(path: Path) -> Unread:
    schema = (content.member(path, "schema.json", content.HEAD) or b"").decode(errors="replace")
    classes = re.findall(r'"__class__": "(\w+)",\s*"__module__": "([\w.]+)"', schema)
    return Unread(tuple(f"{module}.{name}" for name, module in classes))


class _Counter:
    def __init__(self) -> None:
        self.found = Contents()
        self.words: list[str] = []
        self._seen: set[Instance] = set()

    def add(self, value: Any, keys: tuple[str, ...]) -> None:
        match _plain(value):
            case Unread(names):
                self.found.is_complete = False
                for name in names:
                    if not self.found.models:  # later objects are parts of that model
                        self._add_by_class(name)
            case Instance() as instance:
                self._add_instance(instance, keys)
            case Array() as array:
                self._add_array(array, keys)
            case dict() as mapping:
                self._add_mapping({str(_plain(name)): _plain(item) for name, item in mapping.items()}, keys)
            case list() | tuple() | set() | frozenset() as items:
                self._add_items(list(map(_plain, items)), keys)
            case bytes() | bytearray():
                self.found.is_complete = False
            case str(text):
                words = re.split(r"[\s,;|]+", text)
                self.words += words
                self.found.values += max(len(words), len(text) // _VALUE_LENGTH)
            case _:
                self.found.values += 1

    def add_group(self, keys: tuple[str, ...], form: Form, items: Iterable[Any]) -> None:
        if present := tuple(item for item in items if item is not None):
            self.found.groups.append(Group(keys, form, len(present), present))

    def _add_by_class(self, name: str) -> bool:
        """Returns whether the class is known."""
        if _TABLE.match(name):
            self.found.tables += 1
        elif _TRANSFORMER.match(name):
            self.found.transformers += 1
        elif _MODEL.match(name):
            self.found.models += 1
        else:
            return False
        return True

    def _add_instance(self, instance: Instance, keys: tuple[str, ...]) -> None:
        if instance in self._seen:
            return
        self._seen.add(instance)
        attributes = instance.state if isinstance(instance.state, dict) else {}
        is_state_dict = instance.name == "collections.OrderedDict" and "_metadata" in attributes
        if is_state_dict or "_parameters" in attributes:
            self.found.models += 1
            self._add_sizes(instance)
        elif self._add_by_class(instance.name):
            self._add_sizes(attributes.get("classes_"))
            self.found.parameters.update(text for pair in attributes.items() for text in pair if isinstance(text, str))
        else:
            self.add(instance.items, keys)
            for part in (*instance.arguments, None if attributes else instance.state):
                self.add(part, keys)
            for name, attribute in attributes.items():  # these names come from code, not from data
                self.add(attribute, (*keys, str(name)))

    def _add_sizes(self, weights: Any) -> None:
        match _plain(weights):
            case Array(shape):
                self.found.sizes.update(shape)
            case list(classes):
                self.found.sizes.add(len(classes))
            case Instance(state={"_parameters": parameters, "_modules": modules}):
                self._add_sizes(parameters)
                self._add_sizes(modules)
            case Instance(items=mapping) | (dict() as mapping):
                for part in mapping.values():
                    self._add_sizes(part)

    def _add_array(self, array: Array, keys: tuple[str, ...]) -> None:
        match [size for size in array.shape if size != 1]:
            case []:
                self.found.values += 1
            case [length]:
                self.found.groups.append(Group(keys, Form.TEXTS if array.has_texts else Form.NUMBERS, length))
            case [rows, *_, columns]:
                self.found.matrices += 1
                if rows > columns:
                    self.found.row_widths.add(columns)

    def _add_mapping(self, mapping: dict[str, Any], keys: tuple[str, ...]) -> None:
        kinds = set(map(type, mapping.values()))
        if kinds == {Array} and any(map(_WEIGHT.search, mapping)):
            self.found.models += 1
            self._add_sizes(mapping)
        elif _is_tokenizer_or_keras(mapping):
            self.found.transformers += 1
        elif "param_groups" in mapping:  # the state of an optimiser
            self.found.values += 1
        elif list(mapping) == [str(position) for position in range(len(mapping))]:
            self._add_items(list(mapping.values()), keys)
        else:
            self._add_keys(mapping, keys)
            self._add_values(mapping, keys)

    def _add_keys(self, mapping: dict[str, Any], keys: tuple[str, ...]) -> None:
        by_kind: dict[type, list[str]] = defaultdict(list)
        for name, value in mapping.items():
            by_kind[type(value)].append(name)
        for kind, names in by_kind.items():
            self.add_group(keys, {int: Form.INDEX, float: Form.AMOUNTS}.get(kind, Form.KEYS), names)
        self.found.progress.update(mapping[name] for name in by_kind[int] if name in _PROGRESS)

    def _add_values(self, mapping: dict[str, Any], keys: tuple[str, ...]) -> None:
        kinds = set(map(type, mapping.values()))
        is_long = len(mapping) > _FEW_NUMBERS and len(kinds) == 1
        if all(map(str.isdigit, mapping)) or (is_long and kinds != {int}):
            self._add_items(list(mapping.values()), keys)
        elif not is_long:
            for name, value in mapping.items():
                self.add(value, (*keys, name))

    def _add_items(self, items: list[Any], keys: tuple[str, ...]) -> None:
        kinds = set(map(type, items)) - {type(None)}
        if kinds == {str} and sum(bool(_ROW.search(item or "")) for item in items) * 2 > len(items):
            self.found.tables += 1
        elif kinds == {str}:
            self.add_group(keys, Form.TEXTS, items)
        elif kinds <= {int, float, bool}:
            self.add_group(keys, Form.NUMBERS, items)
        elif kinds <= {dict, list, tuple} and all(map(_is_record, items)):
            self._add_records(items, keys)
        else:
            for item in items:
                self.add(item, keys)

    def _add_records(self, records: list[Any], keys: tuple[str, ...]) -> None:
        rows = list(map(_cells, records))
        kinds = {type(cell) for row in rows for cell in row}
        has_names = isinstance(records[0], dict)
        is_square = not has_names and all(len(row) == len(rows) for row in rows)
        if has_names and _is_history(records[0]):
            self.words += [cell for row in rows for cell in row if isinstance(cell, str)]
        elif is_square and kinds == {int} and len(rows) <= _FEW_RECORDS:  # a confusion matrix
            self.found.values += len(rows) ** 2
        elif len(rows) == 1:
            self.add(records[0], keys)
        elif float not in kinds and len(rows) <= _FEW_RECORDS:  # such as the sizes of layers
            self.add_group(keys, Form.TEXTS, (cell for row in rows for cell in row if isinstance(cell, str)))
            self.add_group(keys, Form.NUMBERS, (cell for row in rows for cell in row if isinstance(cell, int)))
        elif has_names or str in kinds:
            self.found.tables += 1
        else:
            self._add_array(Array((len(rows), len(rows[0]))), keys)


def _plain(value: Any) -> Any:
    return unwrapped(value) if isinstance(value, Instance) else value


def _cells(record: Any) -> list[Any]:
    return list(map(_plain, record.values() if isinstance(record, dict) else record))


def _is_record(item: Any) -> bool:
    return bool(item) and all(isinstance(cell, str | int | float | None) for cell in _cells(item))


def _is_history(record: dict[Any, Any]) -> bool:
    """Whether a record has the scores of an epoch, such as `epoch` and `val_loss`."""
    names = list(map(str, record))
    has_loss = any("loss" in name for name in names)
    return has_loss and any(re.fullmatch(r"epochs?|(train|val|eval)_loss", name) for name in names)


def _is_tokenizer_or_keras(mapping: dict[str, Any]) -> bool:
    """Whether this is the JSON of the package tokenizers, or of an object of Keras."""
    names = mapping.keys()
    is_of_keras = {"class_name", "config"} <= names <= _KERAS_JSON
    return is_of_keras or {"pre_tokenizer", "model"} <= names
