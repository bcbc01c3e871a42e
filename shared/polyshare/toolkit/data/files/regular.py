"""Parses a block of delimited text with Arrow, if Python's csv module would find the same rows and cells."""

from __future__ import annotations

import codecs
import csv
from dataclasses import dataclass

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.csv

from polyshare.toolkit.data.files.blocks import CR, LF, MAX_LINE
from polyshare.toolkit.data.files.header import Top
from polyshare.toolkit.data.table import Cells

MIN_BYTES_PER_COLUMN = 256  # Arrow needs about 9 KiB for each column, however short it is
_SCANNED = 256 * 1024  # bytes that are searched at once; they fit in the processor's cache
_QUOTE = ord('"')


@dataclass(frozen=True)
class Parsed:
    """The cells of a block. Lines are counted from the block's first line, which is 0."""

    columns: list[Cells]
    rows: np.ndarray  # the line in which each row starts
    blank: np.ndarray  # the blank lines between rows
    line_count: int


def parse(block: bytes, separator: str, top: Top) -> Parsed | None:
    """Parse a block with Arrow. Returns None if the block needs the csv module."""
    if len(block) < MIN_BYTES_PER_COLUMN * top.width or block.startswith(codecs.BOM_UTF8):
        return None
    columns = _columns(block, separator, top.width)
    if columns is None or not len(columns[0]) or _needs_csv_module(block, columns):
        return None
    starts, ends = _lines(block)
    is_filled = starts < ends
    last = np.flatnonzero(is_filled)[-1]
    is_outside = np.ones(len(starts), bool)  # of quotation marks
    if len(columns[0]) != np.count_nonzero(is_filled) or not _is_closed(block[starts[last] : ends[last]], separator):
        is_outside = ~_continued_lines(block, starts, separator, top.width)
        if is_outside.all():
            return None
    rows, blank = np.flatnonzero(is_outside & is_filled), np.flatnonzero(is_outside & ~is_filled)
    is_too_long = np.diff(starts[rows], append=len(block)).max() > MAX_LINE
    if len(rows) != len(columns[0]) or is_too_long or (top.has_blank_rows and len(blank)):
        return None
    return Parsed(columns, rows, blank, len(starts))


def _lines(block: bytes) -> tuple[np.ndarray, np.ndarray]:
    """Where each line starts, and where its text ends."""
    data = np.frombuffer(block, np.uint8)
    breaks = _positions(data, LF)
    if CR in block:
        breaks = np.sort(np.append(breaks, _positions(data, CR)), kind="stable")
    is_pair = (np.diff(breaks) == 1) & (data[breaks[:-1]] == CR) & (data[breaks[1:]] == LF)
    halves = np.flatnonzero(is_pair)
    starts = np.append(0, np.delete(breaks, halves) + 1)
    ends = np.append(np.delete(breaks, halves + 1), len(data))
    return (starts[:-1], ends[:-1]) if starts[-1] == len(data) else (starts, ends)


def _continued_lines(block: bytes, starts: np.ndarray, separator: str, width: int) -> np.ndarray:
    """For each line, whether it continues a quoted cell. All are false if the quotation marks leave any doubt."""
    data = np.frombuffer(b"\n" + block + b"\n", np.uint8)
    quotes = _positions(data, _QUOTE)
    neighbours = np.append(data[quotes[::2] - 1], data[quotes[1::2] + 1])  # before opening marks, after closing ones
    are_regular = len(quotes) % 2 == 0 and np.isin(neighbours, [ord(separator), _QUOTE, LF, CR]).all()
    is_continued = np.searchsorted(quotes, starts + 1) % 2 == 1
    separators = np.diff(np.searchsorted(_positions(data, ord(separator)), np.append(starts + 1, len(data))))
    is_like_row = separators == width - 1
    may_be_rows = np.any(is_continued[1:] & is_like_row[1:] & is_like_row[:-1])
    return is_continued if are_regular and not may_be_rows else np.zeros(len(starts), bool)


def _positions(data: np.ndarray, byte: int) -> np.ndarray:
    slices = range(0, len(data), _SCANNED)
    return np.concatenate([start + np.flatnonzero(data[start : start + _SCANNED] == byte) for start in slices])


def _is_closed(line: bytes, separator: str) -> bool:
    """Whether a line ends outside quotation marks. Arrow doesn't check that at the end of a text."""
    try:
        next(csv.reader([line.decode()], delimiter=separator, strict=True))
    except (csv.Error, UnicodeDecodeError):  # a line that is too long can be cut inside a character
        return False
    return True


def _columns(block: bytes, separator: str, width: int) -> list[Cells] | None:
    """The block's columns as texts; None if Arrow can't parse it.

    The cells stay texts, so that all rules about numbers are in one place. Arrow's own types would save only 5%.
    """
    names = [str(at) for at in range(width)]
    try:
        found = pyarrow.csv.read_csv(
            pa.BufferReader(block),
            pyarrow.csv.ReadOptions(column_names=names, block_size=len(block) + 1, use_threads=False),
            pyarrow.csv.ParseOptions(delimiter=separator, newlines_in_values=_QUOTE in block),
            pyarrow.csv.ConvertOptions(column_types=dict.fromkeys(names, pa.string()), check_utf8=False),
        )
    except pa.ArrowInvalid:
        return None
    return list(found.columns)


def _needs_csv_module(block: bytes, columns: list[Cells]) -> bool:
    """Whether the block has something for which `delimited.records` or `grid.whole_rows` have rules of their own."""
    if len(columns) == 1 and pc.any(pc.match_substring_regex(columns[0], r"^[ \t\x00\x1a]+$")).as_py():
        return True
    if _QUOTE not in block:
        return False
    if b"\\" in block and b'\\"' in block:  # the first search is far faster
        return True
    return any(pc.any(pc.starts_with(cells, " ")).as_py() for cells in columns) and b' "' in block
