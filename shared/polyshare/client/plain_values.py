"""Turns the metadata and the parameters of a Python caller into values of JSON."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any

import msgspec

from polyshare.errors import Invalid


def plain_values(fields: Mapping[str, Any]) -> dict[str, Any]:
    """The fields, with Python's numbers and lists for those of numpy or PyTorch. Raises Invalid."""
    return {name: _plain_value(name, value) for name, value in fields.items()}


def _plain_value(name: object, value: object) -> Any:
    if not isinstance(name, str):
        raise Invalid(f"the name {name!r} is no text")
    if isinstance(value, bytes):
        raise Invalid(f"{name!r} has bytes: decode them to text")
    try:
        plain = msgspec.to_builtins(value, enc_hook=_from_array)
    except TypeError as error:
        raise Invalid(f"{name!r} can't be stored: {error}. Pass a number, a text or a boolean") from error
    if isinstance(plain, float) and not math.isfinite(plain):
        return str(plain)  # as on the command line; JSON would make it null
    return plain


def _from_array(value: Any) -> Any:
    plain = value.tolist() if hasattr(value, "tolist") else value
    if type(plain) is type(value):  # numpy keeps the numbers that Python lacks, such as longdouble
        raise TypeError(f"it has the type {type(value).__name__}")
    return plain
