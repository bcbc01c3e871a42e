"""Converts and inspects the arrays and nested lists that a caller passes directly for a model's input tensors."""

from __future__ import annotations

import itertools
from contextlib import suppress
from typing import Any

import numpy as np

from polyshare.toolkit.data.report import Refused
from polyshare.toolkit.inference.intake import objects
from polyshare.toolkit.inference.tensors import Tensor

_CHANNELS = (1, 3, 4)  # grey, RGB and RGBA
_NUMBERS = frozenset((float, int, bool))


def of(values: Any, wanted: Tensor, file: str) -> np.ndarray:
    """Convert an array or nested lists to an array for the input `wanted`. None is a missing value. Raises Refused."""
    try:
        found = objects.array(values)
        if found is None or found.dtype == object:
            found = _of_lists(values)
        if wanted.dtype == "string":
            return _texts(found.astype(object), wanted, file)
        return _numbers(found.astype(object), wanted, file) if found.dtype.kind in "OU" else found
    except Refused:
        raise
    except (ValueError, TypeError, OverflowError, RuntimeError) as error:
        raise Refused(f"the values of input {wanted.name!r} are not an array: {str(error)[:200]}") from error


def depth(values: Any) -> int:
    """The number of axes, according to the first items. Only 0, 1 and more are told apart."""
    if objects.is_pandas(values, "Series"):
        values = list(values.array[:1])
    if (array := objects.array(values)) is not None and array.dtype != object:
        return array.ndim
    items = None if objects.fields(values) is not None else objects.items(values)
    if items is None:
        return 0
    return 2 if items and objects.fields(items[0]) is None and objects.items(items[0]) is not None else 1


def are_numbers(rows: list[list[Any]]) -> bool:
    """Whether these rows have some numbers, and besides them only missing values."""
    cells = [cell for cell in itertools.chain(*rows) if not objects.is_missing(cell)]
    return bool(cells) and _NUMBERS.issuperset(map(type, cells))


def rows_of(array: np.ndarray, wanted: Tensor) -> int:
    """The number of the model's rows in an array, and at least 1."""
    if wanted.width:
        return max(1, array.size // wanted.width)
    return max(1, len(array)) if array.ndim else 1


def has_form_of(array: np.ndarray, wanted: Tensor) -> bool:
    """Whether an array has the kind of numbers and all axes of an input."""
    has_kind = (array.dtype.kind == "f") == wanted.dtype.startswith("float")
    sizes = zip(array.shape[1:], wanted.shape[1:], strict=False)
    return has_kind and array.ndim == len(wanted.shape) and all(size in (None, own) for own, size in sizes)


def is_picture(array: np.ndarray) -> bool:
    return array.dtype == np.uint8 and array.ndim in (2, 3)


def pictures(array: np.ndarray) -> list[np.ndarray]:
    """The pictures in an array of bytes, which has one picture or a batch."""
    return list(array) if array.ndim == 4 else [array]


def channels_last(pixels: np.ndarray, name: str) -> np.ndarray:
    """A picture as Pillow takes it. Raises Refused unless only one axis can have its channels."""
    if pixels.ndim == 2 and pixels.size:
        return pixels
    are_first, are_last = (pixels.ndim == 3 and pixels.shape[axis] in _CHANNELS for axis in (0, -1))
    if are_first == are_last or not pixels.size:
        raise Refused(
            f"{name} has the shape {list(pixels.shape)}, which doesn't show its channels: pass an image of Pillow"
        )
    found = pixels.transpose(1, 2, 0) if are_first else pixels
    return found[:, :, 0] if found.shape[2] == 1 else found


def _of_lists(values: Any) -> np.ndarray:
    """Convert nested containers to one array. Inner arrays of numbers keep their type, and don't become lists."""
    items = objects.items(values)
    parts = [objects.array(item) for item in items or ()] if items and type(items[0]) is not list else []
    if parts and all(part is not None and part.dtype.kind in "fiub" for part in parts):
        return np.array(parts)
    cells = objects.plain(values)
    with suppress(ValueError):  # rows of different lengths get their message later
        if (found := np.array(cells)).dtype.kind in "fiub":
            return found
    return np.array(cells, object)


def _texts(cells: np.ndarray, wanted: Tensor, file: str) -> np.ndarray:
    for place, cell in np.ndenumerate(cells):
        text = cell.decode() if isinstance(cell, bytes) else cell
        if objects.is_missing(text):
            text = ""  # the models' form of a missing text
        if not isinstance(text, str):
            raise Refused(f"{_where(file, place, wanted)} is not a text, and input {wanted.name!r} takes texts")
        text.encode()  # refuses lone surrogates
        cells[place] = text
    return cells


def _numbers(cells: np.ndarray, wanted: Tensor, file: str) -> np.ndarray:
    for place, cell in np.ndenumerate(cells):
        if isinstance(cell, list):
            raise ValueError("their rows have different lengths")
        if not isinstance(cell, int | float | None):
            raise Refused(f"{_where(file, place, wanted)} is not a number, and the input takes {wanted.dtype}")
    return cells.astype(np.float64)


def _where(file: str, place: tuple[int, ...], wanted: Tensor) -> str:
    return f"{file}, row {place[0] + 1 if place else 1}, column {wanted.name!r}"
