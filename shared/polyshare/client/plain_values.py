"""Turns the metadata and the parameters of a Python caller into values of JSON, or into texts."""

from __future__ import annotations

import json
import math
import os
from collections.abc import Mapping
from typing import Any

import msgspec

from polyshare.errors import Invalid


def plain_values(fields: Mapping[str, Any]) -> dict[str, Any]:
    """The fields, with Python's numbers and lists for those of numpy or PyTorch. Raises Invalid."""
    return {name: _plain_value(name, value) for name, value in fields.items()}


def parameter_texts(parameters: Mapping[str, object] | None) -> dict[str, str]:
    """The parameters for reading data, as typed on the command line. None means "not set". Raises Invalid."""
    stated = {name: value for name, value in plain_values(parameters or {}).items() if value is not None}
    return {name: value if isinstance(value, str) else json.dumps(value) for name, value in stated.items()}


def _plain_value(name: object, value: object) -> Any:
    if not isinstance(name, str):
        raise Invalid(f"the name {name!r} is no text")
    if isinstance(value, bytes):
        raise Invalid(f"{name!r} has bytes: decode them to text")
    try:
        plain = msgspec.to_builtins(value, enc_hook=_from_path_or_array)
    except TypeError as error:
        raise Invalid(f"{name!r} can't be used: {error}. Pass a number, a text or a boolean") from error
    if isinstance(plain, float) and not math.isfinite(plain):
        return str(plain)  # as on the command line; JSON would make it null
    return plain


def _from_path_or_array(value: Any) -> Any:
    if isinstance(value, os.PathLike):
        return os.fspath(value)
    plain = value.tolist() if hasattr(value, "tolist") else value
    if type(plain) is type(value):  # numpy keeps the numbers that Python lacks, such as longdouble
        raise TypeError(f"it has the type {type(value).__name__}")
    return plain
