"""Recognises models and fitted transformers by their formats. A pickle can take much memory, so use a sandbox."""

from __future__ import annotations

import enum
import json
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

from polyshare.toolkit.model_files import content
from polyshare.toolkit.model_files.formats import BOOSTERS, Format, format_of
from polyshare.toolkit.model_files.outline import Array, Instance, Unread, outline, unwrapped

_ONLY_FOR_MODELS = (
    *BOOSTERS, Format.KERAS, Format.TFLITE, Format.ONNX, Format.GGUF, Format.TORCH_SCRIPT, Format.TORCH_EXPORT,
)  # fmt: skip
_WITH_OBJECTS = (Format.PICKLE, Format.TORCH_SAVE, Format.NPY, Format.NPZ)
_KERAS_HDF5 = re.compile(rb"keras_version|layer_names|layers\0.*vars\0|vars\0.*layers\0", re.DOTALL)
_SENTENCEPIECE = b"\n\x05<unk>\x15"
_SENTENCEPIECE_BYTES = 100  # its first piece is among these
_JSON_FORMATS = (  # the required fields and the optional ones, of an object of Keras and of the package tokenizers
    (
        {"class_name", "config"},
        {"module", "registered_name", "build_config", "compile_config", "keras_version", "backend"},
    ),
    (
        {"added_tokens", "pre_tokenizer", "model"},
        {"version", "truncation", "padding", "normalizer", "post_processor", "decoder"},
    ),
)
_JSON_START = re.compile(rb'\s*\{.*"(class_name|added_tokens)"', re.DOTALL)  # saves parsing large files of data
_MAX_SCHEMA = 64 * 1024**2  # bytes, in a file of skops


class Holds(enum.Enum):
    """A thing in a saved file."""

    MODEL = enum.auto()
    TRANSFORMER = enum.auto()  # a fitted step of preprocessing, a tokenizer, or the layout of a network
    DATA = enum.auto()  # a frame, a dataset or a matrix, outside of any model and transformer


_CLASSES = {  # the first pattern that matches decides
    Holds.DATA: r".*\.\w*(DataFrame|Dataset|DataLoader|Subset|Bunch|KDTree|BallTree|Pool)$|scipy\.sparse\.",
    Holds.TRANSFORMER: (
        r"sklearn\.(preprocessing|impute|decomposition|feature_\w+|compose\._col)|category_encoders\."
        r"|.*keras.*\.Tokenizer$"
    ),
    Holds.MODEL: (
        r"(sklearn(?!\.(utils|metrics|model_selection\._split))|xgboost|lightgbm|catboost|statsmodels"
        r"|imblearn\.(pipe|ens)\w+|keras(?!.*History)|torch\.nn\.modules)\."
    ),
}


def recognise(file: Path) -> set[Holds]:
    """The things that a file evidently contains. Its name plays no part."""
    saved_as = format_of(file)
    if saved_as in _ONLY_FOR_MODELS:
        return {Holds.MODEL}
    if saved_as is Format.HDF5 and _KERAS_HDF5.search(content.head(file)):
        return {Holds.MODEL}
    if saved_as is Format.SKOPS:
        return set(_in_outline(_classes_of_skops(file)))
    if saved_as in _WITH_OBJECTS:
        with suppress(TypeError, ValueError, LookupError, AttributeError):  # a pickle can imitate an array badly
            return set(_in_outline(outline(file)))
    if saved_as is None and _is_tokenizer_or_keras(file):
        return {Holds.TRANSFORMER}
    return set()


def _in_outline(outlined: Any) -> Iterator[Holds]:
    waiting = [outlined]
    seen: dict[int, Any] = {}  # a pickle can be circular; a value that stays alive keeps its id
    while waiting:
        value = waiting.pop()
        if isinstance(value, str | int | float) or id(value) in seen:
            continue
        seen[id(value)] = value
        match unwrapped(value) if isinstance(value, Instance) else value:
            case Unread(names):
                yield from filter(None, map(_of_class, names))
            case Array(shape) if sum(size > 1 for size in shape) > 1:
                yield Holds.DATA
            case Instance() as instance if held := _of_instance(instance):
                yield held
            case Instance() as instance:
                waiting += [instance.items, instance.arguments, instance.state]
            case dict() as mapping:
                waiting += mapping.values()
            case list() | tuple() | set() | frozenset() as items:
                waiting += items


def _of_instance(instance: Instance) -> Holds | None:
    """Classifies a pickled object, or returns None if its kind is unknown.

    PyTorch marks its state dicts, and the modules of any class, with attributes of its own.
    """
    attributes = instance.state if isinstance(instance.state, dict) else {}
    is_state_dict = instance.name == "collections.OrderedDict" and "_metadata" in attributes
    is_module = "_parameters" in attributes and "_modules" in attributes
    return Holds.MODEL if is_state_dict or is_module else _of_class(instance.name)


def _of_class(name: str) -> Holds | None:
    return next((held for held, pattern in _CLASSES.items() if re.match(pattern, name)), None)


def _classes_of_skops(file: Path) -> Unread:
    names: list[str] = []

    def note(node: dict[str, Any]) -> None:
        names.append(f"{node.get('__module__')}.{node.get('__class__')}")

    with suppress(ValueError, RecursionError):
        json.loads(content.member(file, "schema.json", _MAX_SCHEMA) or b"", object_hook=note)
    return Unread(tuple(names))


def _is_tokenizer_or_keras(file: Path) -> bool:
    head = content.head(file)
    if _SENTENCEPIECE in head[:_SENTENCEPIECE_BYTES]:
        return True
    document = outline(file) if _JSON_START.match(head) else None
    if not isinstance(document, dict):
        return False
    return any(required <= document.keys() <= required | optional for required, optional in _JSON_FORMATS)
