"""Python's objects as tables, arrays, texts or files. Every function raises Refused for a value that doesn't fit."""

from __future__ import annotations

import datetime
import decimal
import io
import math
import sys
import uuid
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any

import numpy as np
import pyarrow as pa

from polyshare.data.files import records
from polyshare.data.files.sources import Source, naming
from polyshare.data.report import ReadingReport, Refused, listed
from polyshare.data.table import Table
from polyshare.inference.tensors import Tensor

TABLE = "the table"  # its name in messages
_MAX_DEPTH = 32  # of nested values
_MAX_BITS = 1023  # of a whole number, so that a float can hold it
_SCALARS = (str, bytes, int, float, np.generic, type(None))
_OTHER_CELLS = (int, decimal.Decimal, datetime.date, datetime.time, datetime.timedelta, uuid.UUID)


def is_pandas(data: object, kind: str = "DataFrame") -> bool:
    pandas = sys.modules.get("pandas")
    return pandas is not None and isinstance(data, getattr(pandas, kind))


def is_image(data: object) -> bool:
    pillow = sys.modules.get("PIL.Image")
    return pillow is not None and isinstance(data, pillow.Image)


def is_sequence(data: Any) -> bool:
    """Whether this is a list, a tuple, or an array or series of any library."""
    if isinstance(data, list | tuple):
        return True
    return not isinstance(data, _SCALARS) and hasattr(data, "__array__") and np.ndim(data) > 0


def frame(data: Any, report: ReadingReport) -> Table | None:
    """A frame of pandas or polars, or a table of Arrow; None for other objects."""
    with naming(TABLE):
        if is_pandas(data):
            table = records.of_frame(TABLE, data, report)
            table = replace(table, has_header=list(data.columns) != list(range(data.shape[1])))
        elif hasattr(data, "__arrow_c_stream__") and hasattr(data, "columns"):
            table = records.of_arrow(TABLE, pa.table(data), report)
        else:
            return None
    if not len(table):
        raise Refused(f"{TABLE} has no rows")
    return table


def table(data: Mapping[Any, Any] | Sequence[Any], report: ReadingReport) -> Table:
    """One row, a list of rows or a dict of columns, with the meaning that they have in a JSON file."""
    with naming(TABLE):
        if isinstance(data, Mapping) and _are_typed_columns(data):
            columns = {name: pa.array(cells, from_pandas=True) for name, cells in data.items()}
            return records.of_arrow(TABLE, pa.table(columns), report)
        return records.of_document(TABLE, _plain(data, ()), report)


def headerless(rows: Any, report: ReadingReport) -> Table:
    """Rows that are lists of cells."""
    if isinstance(rows, np.ndarray) and rows.ndim == 2:
        return replace(table({str(at): cells for at, cells in enumerate(rows.T)}, report), has_header=False)
    rows = list(rows)
    for number, row in enumerate(rows, 1):
        if not is_sequence(row) or len(row) != len(rows[0]):
            raise Refused(f"{TABLE}, row {number} doesn't have the same columns as row 1")
    return replace(table([dict(enumerate(_items(row))) for row in rows], report), has_header=False)


def array(values: Any, wanted: Tensor) -> np.ndarray:
    """An array or nested lists for an input. None is a missing value."""
    try:
        if wanted.dtype == "string":
            return _texts(np.array(values, dtype=object), wanted.name)
        found = np.asarray(values)
        return _numbers(np.array(values, dtype=object), wanted) if found.dtype.kind in "OU" else found
    except Refused:
        raise
    except (ValueError, TypeError, OverflowError, RuntimeError) as error:
        raise Refused(f"the values of input {wanted.name!r} are not an array: {str(error)[:200]}") from error


def arrays(data: Any, inputs: Sequence[Tensor], columns: Collection[str]) -> dict[str, np.ndarray] | None:
    """The arrays in a dict, or in rows that are dicts, by input; None if these are the `columns` of a table."""
    first = data if isinstance(data, Mapping) else data[0]
    named = [one for one in inputs if one.name in first and is_sequence(first[one.name])]
    if not named:
        return None
    if not isinstance(data, Mapping):
        return _arrays_of_rows(data, [one for one in inputs if one.name in first])
    are_columns = all(one.name in columns and not _is_nested(data[one.name]) for one in named)
    if are_columns:
        return None
    return {one.name: array(data[one.name], one) for one in inputs if one.name in data}


def _arrays_of_rows(rows: Sequence[Any], inputs: Sequence[Tensor]) -> dict[str, np.ndarray]:
    for number, row in enumerate(rows, 1):
        if lacking := [one.name for one in inputs if not isinstance(row, Mapping) or one.name not in row]:
            raise Refused(f"{TABLE}, row {number} has nothing for input {listed(lacking)}")
    return {one.name: array([row[one.name] for row in rows], one) for one in inputs}


def media(samples: Collection[object], suffix: str) -> list[Source]:
    """Images of Pillow and the bytes of files, as files with this suffix. Their readers detect the true format."""
    found = []
    for number, sample in enumerate(samples, 1):
        if is_image(sample):
            sample = _png(sample, number)
        if not isinstance(sample, bytes | bytearray):
            raise Refused(f"sample {number} is a {type(sample).__name__}, not an image or the bytes of a file")
        found.append(Source.in_memory(f"sample {number}", bytes(sample), suffix))
    return found


def _png(image: Any, number: int) -> bytes:
    from PIL import ImageOps

    file = io.BytesIO()
    with naming(f"sample {number}"):
        upright = ImageOps.exif_transpose(image)
        if upright.mode not in ("1", "L", "LA", "P", "RGB", "RGBA", "I;16"):
            upright = upright.convert("RGB")
        upright.save(file, "PNG", compress_level=0)
    return file.getvalue()


def _are_typed_columns(fields: Mapping[Any, Any]) -> bool:
    """Whether Arrow can take the columns as they are, which is far faster than cell by cell."""
    are_typed = (isinstance(one, np.ndarray) and one.ndim == 1 and one.dtype.kind in "fiuU" for one in fields.values())
    return all(are_typed) and all(isinstance(name, str) for name in fields) and any(map(len, fields.values()))


def _is_nested(values: Any) -> bool:
    return len(values) > 0 and is_sequence(next(iter(values)))


def _items(values: Any) -> Sequence[Any]:
    """The items of a sequence. numpy's own `tolist` turns some dates into numbers."""
    if isinstance(values, pa.Array | pa.ChunkedArray):
        return list(values.to_pylist())
    return list(values)


def _plain(value: Any, path: tuple[Any, ...]) -> Any:
    """The value in Python's own types, with None for each kind of missing value. `path` leads to it."""
    if len(path) > _MAX_DEPTH:
        raise Refused(f"{_place(path)} is nested more than {_MAX_DEPTH} levels deep")
    if isinstance(value, np.datetime64):
        value = value.astype("datetime64[us]")
    if isinstance(value, np.generic):
        value = value.item()
    if isinstance(value, str):
        return _text(value, path)
    if isinstance(value, float):
        return None if math.isnan(value) else value
    if isinstance(value, int) and value.bit_length() > _MAX_BITS:
        raise Refused(f"{_place(path)} is too large a number")
    if isinstance(value, bytes | bytearray):
        return [value]  # the reader leaves out columns with lists or bytes
    if isinstance(value, Mapping):
        return _fields(value, path)
    if is_sequence(value):
        return [_plain(item, (*path, at)) for at, item in enumerate(_items(value))]
    if value is None or type(value).__name__ in ("NAType", "NaTType"):
        return None
    if not isinstance(value, _OTHER_CELLS):
        raise Refused(f"{_place(path)} is a {type(value).__name__}, not a number, a text or a date")
    return value


def _fields(fields: Mapping[Any, Any], path: tuple[Any, ...]) -> dict[str, Any]:
    found = {}
    for key, value in fields.items():
        name = str(key)
        if _text(name, (*path, name)) in found:
            raise Refused(f"{_place((*path, name))} is given twice")
        found[name] = _plain(value, (*path, name))
    return found


def _text(text: str, path: tuple[Any, ...]) -> str:
    try:
        text.encode()
    except UnicodeEncodeError as error:
        raise Refused(f"{_place(path)} is not valid Unicode: it has a lone surrogate") from error
    return text


def _place(path: tuple[Any, ...]) -> str:
    """`the table, row 3, column 'town'`, from the positions and keys that lead to a value."""
    row = next((step for step in path if isinstance(step, int)), 0)
    column = [f"column {step[:80]!r}" for step in path if isinstance(step, str)][:1]
    return ", ".join([TABLE, f"row {row + 1}", *column])


def _texts(cells: np.ndarray, name: str) -> np.ndarray:
    for place, cell in np.ndenumerate(cells):
        text = _plain(cell.decode() if isinstance(cell, bytes) else cell, (*place[:1], name))
        if not isinstance(text, str | None):
            raise Refused(f"{_place((*place[:1], name))} is not a text, and input {name!r} takes texts")
        cells[place] = text or ""  # the models' form of a missing text
    return cells


def _numbers(cells: np.ndarray, wanted: Tensor) -> np.ndarray:
    numbers = np.empty(cells.shape)
    for place, cell in np.ndenumerate(cells):
        number = _plain(cell, (*place[:1], wanted.name))
        if not isinstance(number, int | float | None):
            raise Refused(f"{_place((*place[:1], wanted.name))} is not a number, and the input takes {wanted.dtype}")
        numbers[place] = math.nan if number is None else number
    return numbers
