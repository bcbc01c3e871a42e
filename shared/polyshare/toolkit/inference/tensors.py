"""A model's inputs and outputs, and arrays in their types and shapes."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

import numpy as np

from polyshare.toolkit.data.report import Refused

_NUMPY_NAMES = {"float": "float32", "double": "float64"}  # numpy and ONNX have the same names for the other types
_WHOLE_NUMBERS = frozenset(("bool", *(f"{sign}int{bits}" for sign in ("", "u") for bits in (8, 16, 32, 64))))
_NUMBERS = _WHOLE_NUMBERS | {"float16", "float32", "float64"}


class Tensor(NamedTuple):
    """An input or output. `dtype` is numpy's name or "string", and None in `shape` is a free size."""

    name: str
    dtype: str
    shape: tuple[int | None, ...]

    @classmethod
    def of(cls, argument: Any) -> Tensor:
        """From ONNX Runtime's description. Sequences, maps and types that numpy lacks keep their name in ONNX."""
        element = argument.type.removeprefix("tensor(").removesuffix(")")
        dtype = _NUMPY_NAMES.get(element, element)
        shape = tuple(size if isinstance(size, int) else None for size in argument.shape or ())
        return cls(argument.name, dtype if dtype in (*_NUMBERS, "string") else argument.type, shape)

    @property
    def is_array(self) -> bool:
        return self.dtype == "string" or self.dtype in _NUMBERS

    @property
    def width(self) -> int | None:
        """The number of values in a row; None if it is free."""
        inner = self.shape[1:]
        return None if None in inner else math.prod(size or 0 for size in inner)


def describe(inputs: Iterable[Tensor]) -> str:
    """Describe the inputs for an error message, as in `it takes X float32[?, 8]`."""
    shown = (f"{one.name} {one.dtype}[{', '.join(str(size or '?') for size in one.shape)}]" for one in inputs)
    return f"it takes {'; '.join(shown)}"


def fitted(array: np.ndarray, wanted: Tensor) -> np.ndarray:
    """Convert an array to an input's type and rank, without mixing its axes. Raises Refused."""
    if not wanted.is_array:
        raise Refused(f"input {wanted.name!r} is a {wanted.dtype}: only tensors are supported")
    array = _cast(array, wanted)
    if array.ndim == len(wanted.shape) or wanted.width is None:
        return array
    inner = [size or 0 for size in wanted.shape[1:]]
    if _is_row(array.shape, inner) or (array.ndim and _is_row(array.shape[1:], inner)):
        return array.reshape(-1, *inner)
    raise Refused(f"input {wanted.name!r} takes rows of {inner}; an array of {list(array.shape)} was given")


def _is_row(shape: Sequence[int], wanted: Sequence[int]) -> bool:
    """Whether two shapes differ only in axes of size one, or one of them is the flat form of the other."""
    axes, wanted_axes = ([size for size in sizes if size != 1] for sizes in (shape, wanted))
    is_flat = len(axes) < 2 or len(wanted_axes) < 2
    return math.prod(axes) == math.prod(wanted_axes) > 0 and (is_flat or axes == wanted_axes)


def first_misfit(array: np.ndarray, dtype: str) -> int | None:
    """The flat position of the first number that a type of whole numbers can't hold."""
    if dtype not in _WHOLE_NUMBERS or array.dtype.kind not in "fiu" or array.dtype == dtype:
        return None
    with np.errstate(all="ignore"):
        differs = array.astype(dtype) != array
    return int(differs.argmax()) if differs.any() else None


def _cast(array: np.ndarray, wanted: Tensor) -> np.ndarray:
    if array.dtype.kind == "f" and wanted.dtype == "float64":  # nothing can be lost
        return np.asarray(array, np.float64, order="C")
    if array.dtype.kind not in ("OUS" if wanted.dtype == "string" else "fiub"):
        raise Refused(f"input {wanted.name!r} takes {wanted.dtype}, not {array.dtype}")
    if wanted.dtype == "string":
        return array.astype(object, copy=False)
    if first_misfit(array, wanted.dtype) is not None:
        raise Refused(f"input {wanted.name!r} takes {wanted.dtype}, but some of its numbers are not")
    with np.errstate(all="ignore"):
        return array.astype(wanted.dtype, order="C", copy=False)
