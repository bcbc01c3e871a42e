"""Recognises the format in which a model is saved, from the file's content and never from its name."""

from __future__ import annotations

import enum
import re
from pathlib import Path

from polyshare.toolkit.model_files import content


class Format(enum.StrEnum):
    CATBOOST = "catboost"
    LIGHTGBM = "lightgbm"
    XGBOOST = "xgboost"
    KERAS = "keras"
    TFLITE = "tflite"
    ONNX = "onnx"
    GGUF = "gguf"
    TORCH_SCRIPT = "TorchScript"
    TORCH_EXPORT = "torch.export"
    TORCH_SAVE = "torch.save"
    SAFETENSORS = "safetensors"
    PICKLE = "pickle"  # including joblib's files and compressed pickles
    SKOPS = "skops"
    HDF5 = "HDF5"
    NPY = "npy"
    NPZ = "npz"


BOOSTERS = (Format.CATBOOST, Format.LIGHTGBM, Format.XGBOOST)  # the value of each is the name of its package
TORCH_ARCHIVES = (Format.TORCH_SCRIPT, Format.TORCH_EXPORT, Format.TORCH_SAVE)
OF_TORCH = (*TORCH_ARCHIVES, Format.SAFETENSORS)
OF_KERAS = (Format.KERAS, Format.HDF5)

# The names that transformers requires in a model's folder.
PRETRAINED_WEIGHTS = re.compile(r"(pytorch_|adapter_)?model(-\d+-of-\d+)?\.(safetensors|bin)(\.index\.json)?")
PRETRAINED_PROCESSOR = re.compile(  # configurations and vocabularies, but never code or weights
    r"((tokenizer|preprocessor|processor|generation)_)?config\.json|chat_template\.(json|jinja)|(vocab|merges)\.txt"
    r"|(tokenizer|(target_)?vocab|special_tokens_map|added_tokens|normalizer)\.json|bpe\.codes"
    r"|(spiece|spm\w*|tokenizer|sentencepiece[\w.]*)\.model|(source|target)\.spm"
)

_BY_START = {
    rb"CBM1": Format.CATBOOST,
    rb"tree\r?\nversion=": Format.LIGHTGBM,
    rb"binf": Format.XGBOOST,  # before version 3.1
    rb'\s*\{\s*("version"\s*:\s*\[[\d,\s]*\]\s*,\s*)?"learner"\s*:\s*\{': Format.XGBOOST,  # JSON
    rb"\{(.{1,8}\x07version.{1,48})?.{1,8}\x07learner": Format.XGBOOST,  # UBJSON
    rb"....TFL3": Format.TFLITE,
    rb"GGUF": Format.GGUF,
    rb"\x89HDF\r\n\x1a\n": Format.HDF5,
    rb"\x93NUMPY": Format.NPY,
    rb"...[\x00-\x06]\x00{4}\{": Format.SAFETENSORS,  # the length of its header is at most 100 MB
}
_BY_MEMBER = {  # of a zip archive; the first match decides
    "model.weights.h5": Format.KERAS,
    "archive_format": Format.TORCH_EXPORT,
    "serialized_exported_program.json": Format.TORCH_EXPORT,
    "constants.pkl": Format.TORCH_SCRIPT,
    "data.pkl": Format.TORCH_SAVE,
    "schema.json": Format.SKOPS,
}
_PICKLE = re.compile(rb"\x80[\x02-\x05]")  # the opcode PROTO, and its version
_START_BYTES = 1024
_IR_VERSION = b"\x08"  # the tag of the first field of onnx.ModelProto
_GRAPH = 7  # the number of ModelProto's field `graph`
_BEFORE_GRAPH = {2, 3, 4, 6, 8, 14}  # the fields of strings and messages that can come first; field 5 is a number


def format_of(path: Path) -> Format | None:
    """The format of a regular file; None for other formats, and for folders and links."""
    head = content.head(path, _START_BYTES)
    if head.startswith(content.ZIP):
        return _of_archive(content.members(path))
    for start, found in _BY_START.items():
        if re.match(start, head, re.DOTALL):
            return found
    if head.startswith(_IR_VERSION) and _is_onnx(content.head(path)):
        return Format.ONNX
    return Format.PICKLE if _PICKLE.match(content.unpacked_head(path, 2)) else None


def _of_archive(members: frozenset[str]) -> Format | None:
    for member, found in _BY_MEMBER.items():
        if member in members:
            return found
    return Format.NPZ if {Path(member).suffix for member in members} == {".npy"} else None


def _is_onnx(head: bytes) -> bool:
    """Whether a file begins like a ModelProto: the IR version, then other fields, then the graph."""
    if len(head) < 4 or not 1 <= head[1] <= 64:
        return False
    at = 2
    while at < len(head):
        field, wire = head[at] >> 3, head[at] & 7
        length, at = _varint(head, at + 1)
        if field == _GRAPH and wire == 2:
            return True
        if field == 5 and wire == 0:
            continue
        if field not in _BEFORE_GRAPH or wire != 2:
            return False
        at += length
    return False


def _varint(data: bytes, at: int) -> tuple[int, int]:
    value = shift = 0
    while at < len(data) and shift < 64:
        value |= (data[at] & 127) << shift
        at, shift = at + 1, shift + 7
        if data[at - 1] < 128:
            break
    return value, at
