"""Turns the metadata and the parameters of a Python caller into values of JSON, or into texts."""

from __future__ import annotations

import json
import math
import os
from collections.abc import Mapping
from typing import Any

import msgspec

from polyshare.core.domain.metadata import Scalar
from polyshare.errors import Invalid


def plain_values(fields: Mapping[str, Any]) -> dict[str, Any]:
    """The fields, with numpy's and PyTorch's values converted to Python's numbers and lists. Raises Invalid."""
    return {name: _plain_value(name, value) for name, value in fields.items()}


def parameter_texts(parameters: Mapping[str, object] | None) -> dict[str, str]:
    """The parameters for reading data, as typed on the command line. None means "not set". Raises Invalid."""
    if parameters is None:
        return {}
    return {name: _parameter_text(name, value) for name, value in parameters.items() if value is not None}


def from_path_or_array(value: Any) -> Any:
    """Convert a path or an array to a plain value, as msgspec's `enc_hook`. Raises TypeError for other types."""
    if isinstance(value, os.PathLike):
        return os.fspath(value)
    if str(getattr(value, "dtype", "")).lower() == "float32":
        value = value.__array__().astype(str).astype(float)  # 55.3 would otherwise become 55.29999923706055
    plain = value.tolist() if hasattr(value, "tolist") else value
    if type(plain) is type(value):  # numpy keeps the numbers that Python lacks, such as longdouble
        raise TypeError(f"it has the type {type(value).__name__}")
    return plain


def _parameter_text(name: str, value: Any) -> str:
    plain = _plain_value(name, value)
    if isinstance(plain, str):
        return plain
    items = plain if isinstance(plain, list | tuple) else [plain]
    is_flat = all(isinstance(item, Scalar) for item in items)
    labels = value.keys() if hasattr(value, "keys") else ()  # of a Series
    has_labels = any(isinstance(label, str) for label in labels)
    if has_labels or not is_flat:
        raise Invalid(f"{name!r} must be one value or a flat list of numbers or texts, without labels")
    return json.dumps(plain)


def _plain_value(name: object, value: object) -> Any:
    if not isinstance(name, str):
        raise Invalid(f"the name {name!r} is no text")
    if isinstance(value, bytes):
        raise Invalid(f"{name!r} has bytes: decode them to text")
    if isinstance(value, set | frozenset):
        value = sorted(value, key=str)  # the same order in each process
    try:
        plain = msgspec.to_builtins(value, builtin_types=[bytes], enc_hook=from_path_or_array)
    except TypeError as error:
        raise Invalid(f"{name!r} can't be used: {error}. Pass a number, a text or a boolean") from error
    if isinstance(plain, float) and not math.isfinite(plain):
        return str(plain)  # as on the command line; JSON would make it null
    return plain
