"""The operators that a translation may have, and a check of an ONNX file that needs only the standard library.

Translation jobs apply these rules to each conversion. A registry that imports a model has no ONNX library, and applies
them with `check_translation`, which reads protobuf's wire format and skips the weights.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

_DATA = "model.onnx.data"  # the only file that a translation's tensors can refer to
MAX_MESSAGES = 2_000_000
MAX_DEPTH = 8  # of nested subgraphs or types
_DOMAINS = "", "ai.onnx", "ai.onnx.ml"
# Not standard, but in every build of ONNX Runtime: standard ONNX can't split text by a regular expression.
RUNTIME_ONLY = {("com.microsoft", "Tokenizer")}
RANDOM = {"RandomNormal", "RandomNormalLike", "RandomUniform", "RandomUniformLike", "Multinomial", "Bernoulli"}

# The wire types of protobuf.
_VARINT, _LENGTH_DELIMITED = 0, 2
_FIXED_BYTES = {1: 8, 5: 4}
_LONGEST_HEAD = 20  # bytes of a field's tag and length
_WINDOW = 256 * 1024  # bytes that are read at once
_LONGEST_TEXT = 4096  # bytes; no operator and no path is as long
_PROTOBUF_DEPTH = 100  # no parser of protobuf reads deeper messages
# The fields of each message that hold nested messages (onnx.proto); other fields are skipped.
_NESTING: Mapping[str, Mapping[int, str]] = {
    "model": {7: "graph", 20: "training", 25: "function"},
    "function": {7: "node"},
    "graph": {1: "node", 5: "tensor", 11: "value", 12: "value", 13: "value", 15: "sparse"},
    "node": {5: "attribute"},
    "attribute": {
        5: "tensor",
        6: "graph",
        10: "tensor",
        11: "graph",
        14: "type",
        15: "type",
        22: "sparse",
        23: "sparse",
    },
    "sparse": {1: "tensor", 2: "tensor"},
    "tensor": {13: "external"},
    "value": {2: "type"},
    "type": {4: "element", 5: "map", 9: "element"},
    "element": {1: "type"},
    "map": {2: "type"},
}
_TEXTS: Mapping[str, Mapping[int, str]] = {"node": {4: "op_type", 7: "domain"}, "external": {1: "key", 2: "value"}}

Read = Callable[[int, int], bytes]  # takes a position and a length


class OperatorRefused(Exception):
    """The file is not accepted; the message says why and what to do."""


class Message(NamedTuple):
    """A message of the protobuf. If it repeats a text field, the last one counts, as in every parser."""

    kind: str
    texts: Mapping[str, str]


def check_translation(read: Read, size: int) -> None:
    """Raises OperatorRefused if an ONNX file has an operator or an external file that no translation may have."""
    has_graph = False
    for kind, texts in messages(read, size):
        has_graph |= kind == "graph"
        if kind in ("function", "training"):
            raise OperatorRefused("the ONNX file has local functions or training information, which no translation has")
        if kind == "node":
            check_operator(texts.get("domain", ""), texts.get("op_type", ""))
        if texts.get("key") == "location" and texts.get("value") != _DATA:
            raise OperatorRefused(f"a tensor keeps its data in another file than {_DATA}")
    if not has_graph:
        raise OperatorRefused("the file is not ONNX: it has no graph")


def check_operator(domain: str, operator: str) -> None:
    """Raises OperatorRefused for a custom operator, or for one that draws random numbers."""
    if domain not in _DOMAINS and (domain, operator) not in RUNTIME_ONLY:
        raise OperatorRefused(
            f"operator {operator[:100]!r} is of the domain {domain[:100]!r}: only ai.onnx and ai.onnx.ml run "
            "everywhere; convert without custom operators"
        )
    if operator in RANDOM:
        raise OperatorRefused(f"operator {operator!r} draws random numbers: its outputs can't be compared")


def external_files(model: Path) -> set[str]:
    """The paths of the files in which an ONNX model keeps its tensors. The search ends at a damaged part."""
    found = set()
    with model.open("rb") as file, suppress(OperatorRefused):

        def read(position: int, length: int) -> bytes:
            file.seek(position)
            return file.read(length)

        for _, texts in _walk(_Wire(read), 0, model.stat().st_size, "model", _PROTOBUF_DEPTH):
            if texts.get("key") == "location":
                found.add(texts.get("value", ""))
    return found


def messages(read: Read, size: int) -> Iterator[Message]:
    """The nested messages of a model, each after those inside it. Raises OperatorRefused for too many or too deep."""
    for count, message in enumerate(_walk(_Wire(read), 0, size, "model", MAX_DEPTH), 1):
        if count > MAX_MESSAGES:
            raise OperatorRefused(f"the ONNX file has more than {MAX_MESSAGES} nodes, attributes and types")
        yield message


def _walk(wire: _Wire, start: int, end: int, kind: str, levels_left: int) -> Iterator[Message]:
    if levels_left < 0:
        raise OperatorRefused(f"the ONNX file nests graphs or types more than {MAX_DEPTH} deep")
    nesting, text_fields = _NESTING.get(kind, {}), _TEXTS.get(kind, {})
    texts = {}
    for field, at, length in wire.delimited_fields(start, end):
        if inner := nesting.get(field):
            is_deeper = (kind == "attribute" and inner == "graph") or kind in ("element", "map")
            yield from _walk(wire, at, at + length, inner, levels_left - is_deeper)
        elif field in text_fields:
            texts[text_fields[field]] = wire.text(at, length)
    yield Message(kind, texts)


class _Wire:
    """Reads protobuf's wire format from front to back, through a window."""

    def __init__(self, read: Read) -> None:
        self._read = read
        self._start = 0
        self._window = b""

    def delimited_fields(self, at: int, end: int) -> Iterator[tuple[int, int, int]]:
        """The number, the position and the length of each field of a message that has a length."""
        while at < end:
            self._show(at, min(_LONGEST_HEAD, end - at))
            tag, at = self._varint(at)
            wire_type = tag & 7
            if wire_type == _LENGTH_DELIMITED:
                length, at = self._varint(at)
                if length > end - at:
                    raise OperatorRefused("the file is not ONNX, or is cut short")
                yield (tag & 0xFFFF_FFFF) >> 3, at, length  # some parsers keep only 32 bits of a tag
                at += length
            elif wire_type == _VARINT:
                _, at = self._varint(at)
            elif wire_type in _FIXED_BYTES:
                at += _FIXED_BYTES[wire_type]
            else:
                raise OperatorRefused("the file is not ONNX: it is not a protobuf")
        if at != end:
            raise OperatorRefused("the file is not ONNX, or is cut short")

    def text(self, at: int, length: int) -> str:
        length = min(length, _LONGEST_TEXT)
        self._show(at, length)
        offset = at - self._start
        return self._window[offset : offset + length].decode(errors="replace")

    def _show(self, at: int, length: int) -> None:
        """Make sure that the window contains `length` bytes from position `at` on."""
        if at + length > self._start + len(self._window):
            self._start = at
            self._window = self._read(at, _WINDOW)

    def _varint(self, at: int) -> tuple[int, int]:
        offset = at - self._start
        value = 0
        for count, byte in enumerate(self._window[offset : offset + 10]):
            value |= (byte & 127) << 7 * count
            if byte < 128:
                return value, at + count + 1
        raise OperatorRefused("the file is not ONNX: it is not a protobuf")
