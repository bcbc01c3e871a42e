"""Parses delimited text with Arrow, if each line is one whole row and Python's csv module would find the same cells."""

from __future__ import annotations

import codecs
import csv
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.csv

from polyshare.data.files.grid import Piece
from polyshare.data.files.header import Top
from polyshare.data.files.left_out import LeftOut
from polyshare.data.table import Cells

_MIN_BYTES_PER_COLUMN = 256  # Arrow needs about 9 KiB for each column, however short it is
_MIN_BLOCK, _BLOCK_PER_COLUMN, _MAX_BLOCK = 1024**2, 16 * 1024, 8 * 1024**2  # bytes that Arrow parses at once
_SCANNED = 256 * 1024  # bytes that are searched at once; they fit in the processor's cache
_LF, _CR, _QUOTE, _SPACE, _BACKSLASH = b'\n\r" \\'


def parse(text: Any, separator: str, top: Top, first: int, left_out: LeftOut, skip: int = 0) -> Piece | None:
    """The rows of a text in UTF-8 after `skip` lines, from line `first` on; None if they need the csv module."""
    if len(text) < _MIN_BYTES_PER_COLUMN * top.width:
        return None
    data = np.frombuffer(text, np.uint8)
    starts, ends = (positions[skip:] for positions in _lines(data))
    is_blank = starts == ends
    if is_blank.all() or (top.has_blank_rows and is_blank.any()):
        return None
    body = data[starts[0] :]
    last = np.flatnonzero(~is_blank)[-1]
    if bytes(body[:3]) == codecs.BOM_UTF8 or not _is_closed(bytes(data[starts[last] : ends[last]]), separator):
        return None
    columns = _columns(body, separator, top.width)
    if columns is None or len(columns[0]) != np.count_nonzero(~is_blank) or _needs_csv_module(body, columns):
        return None
    left_out.empty += (first + np.flatnonzero(is_blank)).tolist()
    return columns, first + np.flatnonzero(~is_blank)


def _lines(data: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Where each line starts, and where its text ends."""
    breaks = _line_breaks(data)
    is_pair = (np.diff(breaks) == 1) & (data[breaks[:-1]] == _CR) & (data[breaks[1:]] == _LF)
    halves = np.flatnonzero(is_pair)
    starts = np.append(0, np.delete(breaks, halves) + 1)
    ends = np.append(np.delete(breaks, halves + 1), len(data))
    return (starts[:-1], ends[:-1]) if starts[-1] == len(data) else (starts, ends)


def _line_breaks(data: np.ndarray) -> np.ndarray:
    found = []
    for start in range(0, len(data), _SCANNED):
        some = data[start : start + _SCANNED]
        found.append(start + np.flatnonzero((some == _LF) | (some == _CR)))
    return np.concatenate(found)


def _is_closed(line: bytes, separator: str) -> bool:
    """Whether a line ends outside quotation marks. Arrow doesn't check that at the end of a text."""
    try:
        next(csv.reader([line.decode()], delimiter=separator, strict=True))
    except csv.Error:
        return False
    return True


def _columns(body: np.ndarray, separator: str, width: int) -> list[Cells] | None:
    names = [str(at) for at in range(width)]
    block = min(max(_MIN_BLOCK, width * _BLOCK_PER_COLUMN), _MAX_BLOCK)
    try:
        found = pyarrow.csv.read_csv(
            pa.BufferReader(pa.py_buffer(body)),
            pyarrow.csv.ReadOptions(column_names=names, block_size=block),
            pyarrow.csv.ParseOptions(delimiter=separator),
            pyarrow.csv.ConvertOptions(column_types=dict.fromkeys(names, pa.string()), check_utf8=False),
        )
    except pa.ArrowInvalid:
        return None
    return list(found.columns)


def _needs_csv_module(body: np.ndarray, columns: list[Cells]) -> bool:
    """Whether the text has something for which `delimited.records` or `grid.whole_rows` have rules of their own."""
    buffers = (chunk.buffers()[2] for column in columns for chunk in column.chunks)
    if any(b"\n" in cells or b"\r" in cells for cells in map(bytes, buffers)):
        return True
    if len(columns) == 1 and _any_cell(columns, r"^[ \t\x00\x1a]+$"):
        return True
    before_quotes = _before_quotes(body)
    return _BACKSLASH in before_quotes or (_SPACE in before_quotes and _any_cell(columns, "^ "))


def _before_quotes(data: np.ndarray) -> set[int]:
    """The bytes that occur directly before a quotation mark."""
    found: set[int] = set()
    for start in range(0, len(data), _SCANNED):
        some = data[start : start + _SCANNED + 1]
        before = some[np.flatnonzero(some[1:] == _QUOTE)]
        found.update(np.flatnonzero(np.bincount(before)).tolist())
    return found


def _any_cell(columns: list[Cells], pattern: str) -> bool:
    return any(pc.any(pc.match_substring_regex(cells, pattern)).as_py() for cells in columns)
