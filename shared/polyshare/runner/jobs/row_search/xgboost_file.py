"""The categories in a model of XGBoost. A runner has no parser for its UBJSON, so this module searches their arrays."""

from __future__ import annotations

import json
import re
import struct
from collections.abc import Iterator, Sequence
from itertools import pairwise

_START = b"\x04cats{"
_END = b"feature_segments"
_ARRAY = re.compile(rb"(offsets|values)\[\$([iUIlL])#L(.{8})", re.DOTALL)  # a key, its items' type, and their number
_STRUCT_CODES = {b"i": "b", b"U": "B", b"I": "h", b"l": "i", b"L": "q"}


def categories_in(saved: bytes) -> Iterator[str | int]:
    """`saved` is JSON or UBJSON. The texts of a column are stored as their joined bytes, with offsets."""
    columns = _columns_in_ubjson(saved) if _START in saved else _columns_in_json(saved)
    for offsets, values in columns:
        if not offsets:
            yield from values
            continue
        joined = bytes(value % 256 for value in values)
        yield from (joined[start:end].decode(errors="replace") for start, end in pairwise(offsets))


def _columns_in_json(saved: bytes) -> Iterator[tuple[Sequence[int], Sequence[int]]]:
    if b'"cats"' in saved:
        booster = json.loads(saved)["learner"]["gradient_booster"]
        for column in booster.get("gbtree", booster)["model"]["cats"]["enc"]:
            yield column.get("offsets", ()), column["values"]


def _columns_in_ubjson(saved: bytes) -> Iterator[tuple[Sequence[int], Sequence[int]]]:
    start = saved.index(_START)
    offsets: Sequence[int] = ()
    for found in _ARRAY.finditer(saved, start, saved.index(_END, start)):
        key, kind, count = found.groups()
        items = struct.unpack_from(f">{int.from_bytes(count)}{_STRUCT_CODES[kind]}", saved, found.end())
        if key == b"values":
            yield offsets, items
        offsets = items if key == b"offsets" else ()
