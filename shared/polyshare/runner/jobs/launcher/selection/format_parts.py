"""Finds the files that a model's format needs, or that the program's own description names."""

from __future__ import annotations

import json
import re
from collections.abc import Collection
from pathlib import Path, PurePath
from typing import Any

from polyshare.toolkit.model_files import content
from polyshare.toolkit.model_files.formats import PRETRAINED_PROCESSOR, PRETRAINED_WEIGHTS, Format, format_of
from polyshare.toolkit.model_files.onnx_operators import external_files

DESCRIPTION = "signature.json"
_MAX_JSON = 16 * 1024**2  # bytes, as in translation.stated_description
_PRETRAINED = (
    rf"{PRETRAINED_WEIGHTS.pattern}|{PRETRAINED_PROCESSOR.pattern}"
    r"|(adapter_|sentence_bert_)?config(_sentence_transformers)?\.json"
)
_MODEL_FOLDERS = {  # a file that marks a folder as a model, and the paths of that model's parts
    "saved_model.pb": r"(saved_model|fingerprint|keras_metadata)\.pb|(variables|assets)/.*",
    "MLmodel": r"MLmodel|(conda|python_env)\.yaml|requirements\.txt|(python_)?model\.\w+|(data|code|artifacts)/.*",
    "modules.json": rf"modules\.json|(\d+_\w+/)?({_PRETRAINED})",
    "_CHECKPOINT_METADATA": r".*",
}
_TENSORFLOW_CHECKPOINT = b"_CHECKPOINTABLE_OBJECT_GRAPH"
_OF_TRANSFORMERS = {"transformers_version", "peft_type", "tokenizer_class", "pretrained_cfg"}  # keys of a configuration


def is_in_model_folder(root: Path, path: PurePath, written: Collection[PurePath]) -> bool:
    for folder in path.parents:
        for mark, parts in _MODEL_FOLDERS.items():
            if folder / mark in written and re.fullmatch(parts, path.relative_to(folder).as_posix()):
                return True
    is_checkpoint = re.fullmatch(r"\.index|\.data-\d+-of-\d+", path.suffix)
    return bool(is_checkpoint) and _TENSORFLOW_CHECKPOINT in content.head(root / path.with_suffix(".index"))


def is_of_transformers(file: Path) -> bool:
    """Whether a file is a part of a folder that transformers has saved."""
    configurations = map(_json_object, file.parent.glob("*config.json"))
    if file.suffix == ".py":
        return any(file.stem in _own_modules(configuration) for configuration in configurations)
    if file.name == "config.json":  # a program can write its own settings beside a tokenizer
        return not _OF_TRANSFORMERS.isdisjoint(_json_object(file))
    if re.fullmatch(_PRETRAINED, file.name):
        return any(_OF_TRANSFORMERS.intersection(configuration) for configuration in configurations)
    return False


def described_by(root: Path, path: PurePath) -> set[PurePath]:
    """The files that a description names. Empty if it can't be read: the translation then says why."""
    description = _json_object(root / path)
    names = [description.get(field) for field in ("model", "source", "parameters")]
    try:
        names += [step.get("file") for step in description.get("steps") or ()]
    except (AttributeError, TypeError):
        return set()
    return {path.parent / name for name in names if isinstance(name, str)}


def external_data(root: Path, path: PurePath) -> set[PurePath]:
    """The files in which an ONNX model keeps its tensors."""
    if format_of(root / path) is not Format.ONNX:
        return set()
    return {path.parent / name for name in external_files(root / path)}


def _own_modules(configuration: dict[str, Any]) -> set[str]:
    """Returns the modules that a configuration's `auto_map` names.

    It names classes as MODULE.CLASS. A tokenizer has a list of two, for its slow and its fast class.
    """
    auto_map = configuration.get("auto_map")
    entries = auto_map.values() if isinstance(auto_map, dict) else [auto_map]
    classes = [name for entry in entries for name in (entry if isinstance(entry, list) else [entry])]
    return {name.partition(".")[0] for name in classes if isinstance(name, str)}


def _json_object(file: Path) -> dict[str, Any]:
    """Returns the JSON object in a file, or an empty one if the file has anything else."""
    try:
        found = json.loads(content.head(file, _MAX_JSON))
    except (OSError, ValueError, RecursionError):
        return {}
    return found if isinstance(found, dict) else {}
