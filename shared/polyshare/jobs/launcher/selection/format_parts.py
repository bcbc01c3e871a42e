"""Finds the files that a model's format needs, or that the program's own description names."""

from __future__ import annotations

import re
from collections.abc import Collection
from pathlib import Path, PurePath

from polyshare.toolkit.model_files import content
from polyshare.toolkit.model_files.formats import PRETRAINED_PROCESSOR, PRETRAINED_WEIGHTS, Format, format_of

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
_OF_TRANSFORMERS = re.compile(rb'"(transformers_version|peft_type|tokenizer_class|pretrained_cfg)"')
_TRAINER_FILES = ("trainer_state.json", "training_args.bin")


def is_in_model_folder(root: Path, path: PurePath, written: Collection[PurePath]) -> bool:
    for folder in path.parents:
        for mark, parts in _MODEL_FOLDERS.items():
            if folder / mark in written and re.fullmatch(parts, path.relative_to(folder).as_posix()):
                return True
    is_checkpoint = re.fullmatch(r"\.index|\.data-\d+-of-\d+", path.suffix)
    return bool(is_checkpoint) and _TENSORFLOW_CHECKPOINT in content.head(root / path.with_suffix(".index"))


def is_of_transformers(file: Path) -> bool:
    """Whether a file is a part of a folder that transformers has saved."""
    if file.suffix == ".py":
        sign = re.compile(rb'"auto_map".*"%b\.' % re.escape(file.stem.encode(errors="replace")), re.DOTALL)
    elif re.fullmatch(_PRETRAINED, file.name) or file.name in _TRAINER_FILES:
        sign = _OF_TRANSFORMERS
    else:
        return False
    return any(sign.search(content.head(configuration)) for configuration in file.parent.glob("*config.json"))


def named_by(root: Path, path: PurePath) -> set[PurePath]:
    """The files that a signature.json describes, or in which an ONNX model keeps its tensors."""
    names: list[str] = []
    if path.name == "signature.json":
        text = content.head(root / path).decode(errors="replace")
        names = re.findall(r'"(?:model|source|parameters|file)"\s*:\s*"([^"]+)"', text)
    elif format_of(root / path) is Format.ONNX:
        graph = (root / path).read_bytes()
        for field in re.finditer(rb"\x08location\x12(.)", graph, re.DOTALL):
            names.append(graph[field.end() : field.end() + ord(field[1])].decode(errors="replace"))
    return {path.parent / name for name in names}
