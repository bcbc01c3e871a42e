"""Counts the things in a saved file: models, tables, vectors, lists of words and single values. Use a sandbox."""

from __future__ import annotations

import re
from collections.abc import Collection
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from polyshare.toolkit.model_files import content
from polyshare.toolkit.model_files.formats import BOOSTERS, Format, format_of
from polyshare.toolkit.model_files.outline import Array, Instance, Unread, outline, unwrapped

_ONLY_FOR_MODELS = (
    *BOOSTERS, Format.KERAS, Format.TFLITE, Format.ONNX, Format.GGUF, Format.TORCH_SCRIPT, Format.TORCH_EXPORT,
)  # fmt: skip
_KERAS_HDF5 = re.compile(rb"keras_version|layer_names|layers\0.*vars\0|vars\0.*layers\0", re.DOTALL)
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
_DECIMAL = re.compile(r"(?<![\w.])\d+\.\d+(?![.\d])")
_NUMBERS = re.compile(r"([-+\d.eE,;\s\[\]]|nan)+")
_ROW = re.compile(r"[,;\t|].*[,;\t|]|[,;\t ]-?\d+\.\d|(\s\S+){8}")  # or a sentence; neither is a word

_FEW = 16  # integers or texts in a list of settings
_FEW_RECORDS = 8
_FEW_DECIMALS = 32  # in a text, or among the values of a mapping
_VALUE_LENGTH = 40  # characters; a longer text counts as several values


@dataclass
class Inventory:
    models: int = 0
    transformers: int = 0  # fitted steps of preprocessing, and tokenizers
    tables: int = 0  # frames, datasets and lists of records
    matrices: int = 0  # arrays with several axes, which can be weights or rows
    row_widths: set[int] = field(default_factory=set)  # of the matrices that have more rows than columns
    vectors: list[tuple[str, int]] = field(default_factory=list)  # their keys and their lengths
    word_lists: list[tuple[str, int]] = field(default_factory=list)  # likewise
    values: int = 0
    is_complete: bool = True  # False if a part of the file could not be read


def inventory(path: Path) -> Inventory:
    saved_as = format_of(path)
    head = content.head(path)
    if saved_as in _ONLY_FOR_MODELS or (saved_as is Format.HDF5 and _KERAS_HDF5.search(head)):
        return Inventory(models=1)
    if saved_as is None and _SENTENCEPIECE in head[:100]:
        return Inventory(transformers=1)
    counter = _Counter()
    found = _of_skops(path) if saved_as is Format.SKOPS else outline(path)
    try:
        if isinstance(found, str):
            counter.add_text(found, is_prose=path.suffix in (".py", ".md", ".jinja"))
        else:
            counter.add(found, "")
    except Exception:  # a pickle can have any structure, even a circular one
        counter.found.is_complete = False
    return counter.found


def _of_skops(path: Path) -> Unread:
    schema = (content.member(path, "schema.json", content.HEAD) or b"").decode(errors="replace")
    classes = re.findall(r'"__class__": "(\w+)",\s*"__module__": "([\w.]+)"', schema)
    return Unread(tuple(f"{module}.{name}" for name, module in classes))


class _Counter:
    def __init__(self) -> None:
        self.found = Inventory()
        self._seen: set[Instance] = set()

    def add(self, value: Any, key: str) -> None:
        match _plain(value):
            case Unread(names):
                self.found.is_complete = False
                for name in names:
                    if not self.found.models:  # later objects are parts of that model
                        self._add_by_class(name)
            case Instance() as instance:
                self._add_instance(instance, key)
            case Array() as array:
                self._add_array(array, key)
            case dict() as mapping:
                self._add_mapping(mapping, key)
            case list() | tuple() | set() | frozenset() as items:
                self._add_items(list(map(_plain, items)), key)
            case bytes() | bytearray():
                self.found.is_complete = False
            case single:
                self.found.values += _count_values(single)

    def add_text(self, text: str, *, is_prose: bool) -> None:
        lines = [line for line in text.splitlines() if line.strip()]
        if lines and all(map(_NUMBERS.fullmatch, lines)):
            self._add_array(Array((len(lines), len(re.split(r"[,;\s]+", lines[0].strip())))), "")
            return
        if len(_DECIMAL.findall(text)) > max(_FEW_DECIMALS, len(lines) // 10):
            self.found.tables += 1
        elif not is_prose:
            words = [line for line in lines if not re.match(r"[\w\s.\"-]*\w\"? ?(: |:$|=)", line)]
            self.found.values += len(lines) - len(words)
            self._add_items(words, "")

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

    def _add_instance(self, instance: Instance, key: str) -> None:
        if instance in self._seen or self._add_by_class(instance.name):
            return
        self._seen.add(instance)
        attributes = instance.state if isinstance(instance.state, dict) else {}
        is_state_dict = instance.name == "collections.OrderedDict" and "_metadata" in attributes
        if is_state_dict or "_parameters" in attributes:
            self.found.models += 1
            return
        for part in (*instance.arguments, instance.state, instance.items):
            self.add(part, key)

    def _add_array(self, array: Array, key: str) -> None:
        match [size for size in array.shape if size != 1]:
            case []:
                self.found.values += 1
            case [length] if array.has_texts:
                self.found.word_lists.append((key, length))
            case [length]:
                self.found.vectors.append((key, length))
            case [rows, *_, columns]:
                self.found.matrices += 1
                if rows > columns:
                    self.found.row_widths.add(columns)

    def _add_mapping(self, mapping: dict[Any, Any], key: str) -> None:
        names = [str(_plain(name)) for name in mapping]
        values = list(map(_plain, mapping.values()))
        kinds = set(map(type, values))
        if kinds == {Array} and any(map(_WEIGHT.search, names)):
            self.found.models += 1
        elif {"pre_tokenizer", "model"} <= mapping.keys() or {"class_name", "config"} <= mapping.keys():
            self.found.transformers += 1  # as JSON, of tokenizers or Keras
        elif "param_groups" in mapping or (kinds == {list} and _is_history(names)):
            self.found.values += 1
        elif all(map(str.isdigit, names)):
            self._add_items(values, key)
        elif len(values) > _FEW_DECIMALS and len(kinds) == 1:
            self._add_items(names if kinds == {int} else values, key)
        else:
            for name, value in zip(names, values, strict=True):
                self.add(value, f"{key} {name}")

    def _add_items(self, items: list[Any], key: str) -> None:
        kinds = set(map(type, items)) - {type(None)}
        if kinds == {str} and sum(bool(_ROW.search(item or "")) for item in items) > max(1, len(items) / 2):
            self.found.tables += 1
        elif kinds in ({int}, {str}) and len(items) <= _FEW:
            self.found.values += sum(map(_count_values, items))
        elif kinds == {str}:
            self.found.word_lists.append((key, len(items)))
        elif kinds and kinds <= {int, float, bool}:
            self.found.vectors.append((key, len(items)))
        elif len(items) > 1 and kinds <= {dict, list, tuple} and all(map(_is_record, items)):
            self._add_records(items)
        else:
            for item in items:
                self.add(item, key)

    def _add_records(self, records: list[Any]) -> None:
        cells = [cell for record in records for cell in _cells(record)]
        kinds = set(map(type, cells))
        has_names = isinstance(records[0], dict)
        if has_names and _is_history(list(map(str, records[0]))):
            self.found.values += 1
        elif float not in kinds and len(records) <= _FEW_RECORDS:  # such as the sizes of layers
            self.found.values += len(cells)
        elif has_names or str in kinds:
            self.found.tables += 1
        else:
            self.found.matrices += 1


def _plain(value: Any) -> Any:
    return unwrapped(value) if isinstance(value, Instance) else value


def _count_values(single: object) -> int:
    text = str(single)
    return max(len(re.split(r"[\s,;]+", text)), len(text) // _VALUE_LENGTH)


def _cells(record: Any) -> list[Any]:
    return list(map(_plain, record.values() if isinstance(record, dict) else record))


def _is_record(item: Any) -> bool:
    return bool(item) and all(isinstance(cell, str | int | float | None) for cell in _cells(item))


def _is_history(names: Collection[str]) -> bool:
    """Whether these are the names of a training's scores, such as `epoch` and `val_loss`."""
    has_loss = any("loss" in name for name in names)
    return has_loss and any(re.fullmatch(r"epochs?|(train|val|eval)_loss", name) for name in names)
