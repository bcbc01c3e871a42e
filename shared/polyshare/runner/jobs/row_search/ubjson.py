"""Decodes Universal Binary JSON (ubjson.org), in which XGBoost saves its models.

The only library for it, py-ubjson, has no wheels and no maintainer.
"""

from __future__ import annotations

import struct
import sys
from array import array
from io import BytesIO
from typing import Any

_CONSTANTS = {b"Z": None, b"T": True, b"F": False}
_NUMBERS = {b"i": "b", b"U": "B", b"I": "h", b"l": "i", b"L": "q", b"d": "f", b"D": "d"}  # with their codes in `array`


def decode(data: bytes) -> Any:
    """The value at the start of `data`. Arrays of one type of number become `array.array`. Raises ValueError."""
    stream = BytesIO(data)
    return _value(stream, _read(stream, 1))


def _value(stream: BytesIO, marker: bytes) -> Any:
    if marker in _CONSTANTS:
        return _CONSTANTS[marker]
    if marker in _NUMBERS:
        return _numbers(stream, marker, 1)[0]
    if marker == b"S":
        return _text(stream, _read(stream, 1))
    if marker == b"[":
        return _array(stream)
    if marker == b"{":
        return _object(stream)
    raise ValueError(f"UBJSON has no type {marker!r}")


def _object(stream: BytesIO) -> dict[str, Any]:
    found = {}
    while (marker := _read(stream, 1)) != b"}":
        key = _text(stream, marker)
        found[key] = _value(stream, _read(stream, 1))
    return found


def _array(stream: BytesIO) -> Any:
    """An array can state the type of its items after `$`, and their number after `#`. Otherwise it ends with `]`."""
    marker = _read(stream, 1)
    if marker == b"$":
        item_type, _, count_type = struct.unpack("ccc", _read(stream, 3))
        return _numbers(stream, item_type, _length(stream, count_type))
    if marker == b"#":
        return [_value(stream, _read(stream, 1)) for _ in range(_length(stream, _read(stream, 1)))]
    items = []
    while marker != b"]":
        items.append(_value(stream, marker))
        marker = _read(stream, 1)
    return items


def _text(stream: BytesIO, length_type: bytes) -> str:
    return _read(stream, _length(stream, length_type)).decode(errors="replace")


def _length(stream: BytesIO, marker: bytes) -> int:
    return int(_numbers(stream, marker, 1)[0])


def _numbers(stream: BytesIO, marker: bytes, count: int) -> array[Any]:
    if marker not in _NUMBERS:
        raise ValueError(f"UBJSON has no number of the type {marker!r}")
    numbers = array(_NUMBERS[marker])
    numbers.frombytes(_read(stream, count * numbers.itemsize))
    if sys.byteorder == "little":
        numbers.byteswap()
    return numbers


def _read(stream: BytesIO, count: int) -> bytes:
    if not 0 <= count < sys.maxsize or len(data := stream.read(count)) < count:
        raise ValueError("the UBJSON is cut short")
    return data
