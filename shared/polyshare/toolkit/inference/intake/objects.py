"""Views the containers of Python and of data libraries as lists, dicts and arrays, without importing the libraries."""

from __future__ import annotations

import dataclasses
import datetime
import enum
import itertools
import math
import sys
import types
from collections.abc import Iterable, Iterator, Mapping, Set
from typing import Any

import numpy as np
import pyarrow as pa

from polyshare.toolkit.data.report import Refused

_PLAIN_CELLS = frozenset((str, float, int, bool, type(None), datetime.date, datetime.datetime))
_SCALARS = (str, bytes, bytearray, int, float, np.generic, type(None))
_MAX_DEPTH = 32  # of nested values


def is_pandas(data: object, kind: str = "DataFrame") -> bool:
    pandas = sys.modules.get("pandas")
    return pandas is not None and isinstance(data, getattr(pandas, kind))


def is_arrow_table(data: object) -> bool:
    """Whether this is a table of Arrow, or a frame of a library that exports one, such as Polars."""
    return hasattr(data, "__arrow_c_stream__") and (hasattr(data, "columns") or hasattr(data, "schema"))


def is_media(data: object) -> bool:
    """Whether this is an image of Pillow, or the bytes of a file. numpy's `bytes_` is a text."""
    pillow = sys.modules.get("PIL.Image")
    return type(data) in (bytes, bytearray) or (pillow is not None and isinstance(data, pillow.Image))


def fields(data: Any) -> Mapping[Any, Any] | None:
    """The values by name, if this is a container with names; else None."""
    if isinstance(data, Mapping):
        return data
    if isinstance(data, np.ndarray | np.void) and data.dtype.names:
        return {name: data[name] for name in data.dtype.names}
    if isinstance(data, (*_SCALARS, type)):
        return None
    if is_pandas(data, "Series"):
        return None if _has_positions(data) else by_name(zip(data.index, data.array, strict=True))
    if dataclasses.is_dataclass(data):
        return {field.name: getattr(data, field.name) for field in dataclasses.fields(data)}
    if isinstance(data, types.SimpleNamespace):
        return vars(data)
    for method in ("asDict", "_asdict", "model_dump"):  # of Spark; of named tuples and SQLAlchemy; of pydantic
        if hasattr(data, method):
            return dict(getattr(data, method)())
    if hasattr(data, "__struct_fields__"):  # of msgspec
        return {name: getattr(data, name) for name in data.__struct_fields__}
    if hasattr(data, "keys") and hasattr(data, "__getitem__"):  # such as a row of sqlite3
        return by_name((name, data[name]) for name in data.keys())  # noqa: SIM118
    return None


def array(data: Any) -> np.ndarray | None:
    """The array of any library as one of numpy, with NaN or None for masked values; None for other objects."""
    if isinstance(data, _SCALARS) or is_media(data):
        return None
    if isinstance(data, pa.Array | pa.ChunkedArray) or hasattr(data, "__arrow_c_stream__"):
        return None  # their conversion to numpy loses the zones of times, and makes floats of integers with gaps
    if isinstance(data, np.ma.MaskedArray):
        if data.dtype.kind in "fiub":
            return np.asarray(np.where(np.ma.getmaskarray(data), np.nan, data.data))
        return np.where(np.ma.getmaskarray(data), np.array(None), data.data.astype(object))
    if hasattr(data, "toarray"):  # of scipy.sparse
        data = data.toarray()
    if hasattr(data, "detach") and hasattr(data, "cpu"):  # of PyTorch
        data = data.detach().cpu()
    return np.asarray(data) if hasattr(data, "__array__") else None


def items(data: Any) -> list[Any] | None:
    """The items of an ordered container; None for other objects, and for an iterator, which this would use up."""
    if type(data) is list:
        return data
    if is_pandas(data, "Series"):
        return list(data.array)
    if isinstance(data, pa.Array | pa.ChunkedArray):
        return list(data.to_pylist())
    if (found := array(data)) is not None:
        if not found.ndim:
            return None
        return list(found.tolist() if found.dtype.kind in "fiubU" else found)  # `tolist` makes numbers of some dates
    has_order = isinstance(data, Iterable) and not isinstance(data, (*_SCALARS, Set, Mapping, Iterator))
    return list(data) if has_order else None


def plain(value: Any, depth: int = 0) -> Any:
    """The value with dicts and lists for its containers, and with None for the missing values of libraries."""
    if type(value) in _PLAIN_CELLS:
        return value
    if depth > _MAX_DEPTH:
        raise Refused(f"the input is nested more than {_MAX_DEPTH} levels deep")
    if type(value) is list and _PLAIN_CELLS.issuperset(map(type, value)):
        return value
    if not is_pandas(value, "Series") and (named := fields(value)) is not None:
        return {name: plain(inner, depth + 1) for name, inner in named.items()}
    if (found := items(value)) is not None:
        return [plain(item, depth + 1) for item in found]
    return _cell(value)


def are_plain_rows(rows: list[Any]) -> bool:
    """Whether these are dicts whose values need no conversion, as most rows from JSON are."""
    if set(map(type, rows)) != {dict}:
        return False
    return _PLAIN_CELLS.issuperset(map(type, itertools.chain.from_iterable(map(dict.values, rows))))


def is_missing(cell: object) -> bool:
    return cell is None or (isinstance(cell, float) and math.isnan(cell))


def named_by_texts(row: Mapping[Any, Any]) -> dict[str, Any]:
    """The row with its keys as strings. Raises Refused if two keys differ only in their type."""
    return by_name((str(name), value) for name, value in row.items())


def _cell(value: Any) -> Any:
    """A library's scalar as a plain Python value. Other objects stay, and are refused only if the model uses them."""
    if type(value).__name__ in ("NAType", "NaTType", "MaskedConstant"):
        return None
    if (single := array(value)) is not None:  # without axes
        value = single[()]
    if isinstance(value, pa.Scalar):
        return value.as_py()
    if isinstance(value, np.datetime64):
        return value.astype("datetime64[us]").item()
    if isinstance(value, np.bytes_):
        return value.decode(errors="surrogateescape")
    if isinstance(value, np.generic):
        return value.item()
    return value.value if isinstance(value, enum.Enum) else value


def _has_positions(series: Any) -> bool:
    """Whether the index of a series only counts its items."""
    return bool(series.index.equals(sys.modules["pandas"].RangeIndex(len(series))))


def by_name(pairs: Iterable[tuple[Any, Any]]) -> dict[Any, Any]:
    """A dict of the pairs. Raises Refused if a name occurs twice."""
    found = {}
    for name, value in pairs:
        if name in found:
            raise Refused(f"the input has two columns {str(name)[:80]!r}")
        found[name] = value
    return found
