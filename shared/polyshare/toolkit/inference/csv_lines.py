"""Formats a model's answers as texts, and as lines of CSV. A column is an array of Arrow or of numpy.

Arrow's CSV writer quotes every text, and writes 1.0 as the integer 1. The csv module alone takes six times as long.
"""

from __future__ import annotations

import csv
import io
import json
import re
from collections.abc import Iterable, Mapping
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from polyshare.toolkit.data.table import flags

_CAST_TO_TEXT = pa.types.is_floating, pa.types.is_integer, pa.types.is_string
_FORMULA = re.compile(r"\s*[-+=@]")
_SIGNED_NUMBER = re.compile(r"[-+]([\d.,]*|[\d.]+[eE][-+]?\d+)")
_NEEDS_QUOTES = re.compile('[",\r\n]')
_MIN_ROWS = 1000  # Python writes fewer rows faster than it calls Arrow for each column
# Arrow writes a float as Python does if its magnitude is below _TINY, or between _SMALL and _LARGE.
_TINY, _SMALL, _LARGE = 9e-10, 1.001e-4, 1e6


def header(names: Iterable[str]) -> bytes:
    return _by_csv_module([map(_escaped, names)])


def rows(columns: Mapping[str, Any]) -> Any:
    """A buffer with the lines. Arrow and the csv module write the same bytes."""
    count = len(next(iter(columns.values())))
    if count < _MIN_ROWS:
        return _by_csv_module(zip(*map(_csv_cells, columns.values()), strict=True))
    *first, last = (_written(column).cast(pa.large_string()) for column in columns.values())
    empty, comma, quotes, end = pa.array(["", ",", '""', "\r\n"], pa.large_string())
    if not first:  # a blank line would be no row
        last = pc.if_else(pc.equal(last, empty), quotes, last)
    lines = pc.binary_join_element_wise(*first, pc.binary_join_element_wise(last, end, empty), comma)
    return lines.buffers()[2][: pc.sum(pc.binary_length(lines)).as_py()]


def as_texts(column: Any) -> list[str]:
    """The cells of a column as texts. A missing value is empty."""
    if isinstance(column, np.ndarray) and column.dtype != object:
        return list(map(str, column.tolist() if column.dtype == np.float64 else column))
    if _can_be_cast(column):
        return list(column.cast(pa.string()).fill_null("").to_pylist())  # float32 stays short
    return list(map(as_text, values_of(column)))


def values_of(column: Any) -> list[Any]:
    return list(column.tolist() if isinstance(column, np.ndarray) else column.to_pylist())


def as_text(value: Any) -> str:
    if value is None:
        return ""
    return json.dumps(value, ensure_ascii=False, default=str) if isinstance(value, list | dict) else str(value)


def _csv_cells(column: Any) -> Iterable[str]:
    is_number = isinstance(column, np.ndarray) and column.dtype.kind in "fiub"
    texts = as_texts(column)
    return map(_escaped, texts) if not is_number and any(map(_FORMULA.match, texts)) else texts


def _escaped(text: str) -> str:
    """The text, escaped so that a spreadsheet doesn't take it for a formula."""
    is_formula = _FORMULA.match(text) and not _SIGNED_NUMBER.fullmatch(text)
    return f"'{text}" if is_formula else text


def _by_csv_module(cells: Iterable[Iterable[str]]) -> bytes:
    text = io.StringIO(newline="")
    csv.writer(text).writerows(cells)
    return text.getvalue().encode()


def _written(column: Any) -> Any:
    """The cells of a column as Arrow strings, quoted and escaped for the CSV file."""
    if isinstance(column, np.ndarray) and column.dtype in (np.float32, np.float64):
        return _floats(column)
    if isinstance(column, np.ndarray) and column.dtype.kind == "f":  # -inf is no formula
        return pa.array(as_texts(column), pa.string())
    if isinstance(column, np.ndarray) and column.dtype.kind in "iuU":
        column = pa.array(column.tolist() if column.dtype.kind == "U" else column)
    elif isinstance(column, pa.ChunkedArray):
        column = column.combine_chunks()
    if not _can_be_cast(column):
        column = pa.array(as_texts(column), pa.string())
    texts = column.cast(pa.string()).fill_null("")
    return texts if pa.types.is_integer(column.type) else _quoted(texts)


def _floats(numbers: np.ndarray) -> Any:
    texts, sizes = pa.array(numbers).cast(pa.string()), np.abs(numbers.astype(np.float64))
    if (is_whole := sizes == np.floor(sizes)).any():  # without its point, a float would be read as an integer
        texts = pc.if_else(is_whole, pc.binary_join_element_wise(texts, ".0", ""), texts)
    differs = ~((sizes < _TINY) | ((sizes > _SMALL) & (sizes < _LARGE)))
    return _replaced(texts, differs, as_texts(numbers[differs]))


def _quoted(texts: Any) -> Any:
    """Quote and escape the texts that need it. Texts of only letters and digits never do, so they are skipped."""
    is_unusual = ~flags(pc.utf8_is_alnum(texts))
    if is_unusual.any():
        is_unusual = flags(pc.match_substring_regex(texts, f"^[^0-9A-Za-z]|{_NEEDS_QUOTES.pattern}"))
    escaped = map(_escaped, texts.filter(is_unusual).to_pylist())
    quoted = ['"' + text.replace('"', '""') + '"' if _NEEDS_QUOTES.search(text) else text for text in escaped]
    return _replaced(texts, is_unusual, quoted)


def _replaced(texts: Any, mask: np.ndarray, others: list[str]) -> Any:
    return pc.replace_with_mask(texts, pa.array(mask), pa.array(others, pa.string())) if others else texts


def _can_be_cast(column: Any) -> bool:
    return not isinstance(column, np.ndarray) and any(has_type(column.type) for has_type in _CAST_TO_TEXT)
