"""Typed values from JSON and from database rows, in any thread.

msgspec crashes if a thread uses a type while another one uses it for the first time, so the first use is locked here.
"""

from __future__ import annotations

from threading import Lock
from typing import Any, TypeVar

import msgspec

T = TypeVar("T")
_first = Lock()
_decoders: dict[Any, msgspec.json.Decoder[Any]] = {}


def decoder(kind: Any) -> msgspec.json.Decoder[Any]:
    """The JSON decoder of a type."""
    if kind not in _decoders:
        with _first:
            _decoders[kind] = msgspec.json.Decoder(kind)
    return _decoders[kind]


def decode(data: bytes | str, kind: type[T]) -> T:
    """Decode JSON. Raises msgspec.MsgspecError, UnicodeError or RecursionError."""
    value: T = decoder(kind).decode(data)
    return value


def convert(value: object, kind: type[T], *, from_attributes: bool = False, strict: bool = True) -> T:
    """Convert a value of plain types, or an object with the attributes of `kind`. Raises msgspec.ValidationError."""
    decoder(kind)
    return msgspec.convert(value, kind, from_attributes=from_attributes, strict=strict)
