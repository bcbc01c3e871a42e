"""Delimited text. Arrow parses a file that has one row per line; Python's csv module takes the irregular ones."""

from __future__ import annotations

import csv
import io
import itertools
import re
from collections import Counter, deque
from collections.abc import Iterable, Iterator
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.csv

from polyshare.data.cells import numbers
from polyshare.data.files import grid, header
from polyshare.data.options import Options
from polyshare.data.report import Report, Unreadable
from polyshare.data.table import MAX_COLUMNS, Cells, Row, Table, check_size, key

MAX_LINE = 16 * 1024**2  # characters of a line, and of a cell that spans lines
_SEPARATORS = "\t;|,"  # of two that fit equally well, the first is less likely to occur in cells
_NONE = "\x1f"  # the separator of a single column
_HEAD = 256 * 1024  # characters that show the separator


def read(file: str, text: Any, options: Options, report: Report, expected: header.Expected, most: int | None) -> Table:
    """The table in an Arrow buffer of UTF-8; see `formats.read`."""
    csv.field_size_limit(max(MAX_LINE, csv.field_size_limit()))
    head, size = list[str](), 0
    for line in itertools.islice(lines(file, text), options.skip, options.skip + 5000):
        if (size > _HEAD and len(head) > 3) or len(head) >= header.ROWS:
            break
        if line.strip() and not (line.startswith("#") and head and head[-1].startswith("#") and "# " in line[:3]):
            head.append(line)
            size += len(line)
    stated = re.match(r'"?sep=(.)"?\W*$', head[0], re.IGNORECASE) if head else None  # a line for Excel
    separator = options.separator or (stated[1] if stated else _separator(file, head, expected))
    rows = records(file, lines(file, text), separator, report, skip=options.skip + bool(stated))
    top, rows = header.find(file, rows, options, report, expected)
    is_spaced = separator == " " or any(f'{separator} "' in line for line in head)
    body = None if is_spaced or most is not None else _regular(text, separator, top)
    columns, numbered = body or grid.collect(file, itertools.islice(rows, most), top.width, report)
    return grid.table(file, top, columns, numbered, separator, report)


def lines(file: str, text: Any) -> Iterator[str]:
    """The lines of a text with their ends. Raises Unreadable at one that is too long."""
    reader = io.TextIOWrapper(pa.BufferReader(text), "utf-8", newline="")
    for number, line in enumerate(iter(lambda: reader.readline(MAX_LINE + 1), ""), 1):
        if len(line) > MAX_LINE:
            raise Unreadable(f"{file}, line {number} is longer than {MAX_LINE >> 20} MiB, which is the limit")
        yield line


def records(file: str, text: Iterable[str], separator: str, report: Report, skip: int = 0) -> Iterator[Row]:
    """The rows of a text. A quotation mark that is never closed properly is part of its cell."""
    rest, again, used = itertools.islice(text, skip, None), deque[str](), list[str]()

    def feed() -> str | None:
        line = again.popleft() if again else next(rest, None)
        if line is None:
            return None
        used.append(line)
        if len(line) > MAX_COLUMNS and '"' not in line and separator != " ":
            check_size(file, 1, line.count(separator) + 1)
        return line.replace("\t", " ").strip() + "\n" if separator == " " else line

    def reader(source: Iterable[str], **more: Any) -> Iterator[list[str]]:
        return csv.reader(source, delimiter=separator, skipinitialspace=True, **more)

    number = skip + 1
    while True:
        try:
            for cells in reader(iter(feed, None), strict=True):
                has_whole_lines = len(used) > 1 and all(line.count(separator) == len(cells) - 1 for line in used)
                if has_whole_lines and len(cells) > (1 if separator == "\t" else 3):
                    raise csv.Error("the quotation marks are in different rows")
                yield number, cells
                number += len(used)
                used.clear()
            return
        except csv.Error as error:
            if "field limit" in str(error):
                raise Unreadable(
                    f"{file}, line {number}: a quotation mark is not closed within {MAX_LINE >> 20} MiB, the limit of "
                    "a cell"
                ) from error
        line = used[0].rstrip("\r\n") + "\n"
        cells = next(reader([line], escapechar="\\" if '\\"' in line else None))
        if cells[-1].endswith("\n"):
            cells = next(reader([line], quoting=csv.QUOTE_NONE))
            report.warn(f"{file}, line {number}: a quotation mark is not closed, and is read as text")
        again.extendleft(reversed(used[1:]))
        used.clear()
        yield number, cells
        number += 1


def _separator(file: str, head: list[str], expected: header.Expected) -> str:
    """The separator that gives most rows the same width, and leaves the fewest other separators in their cells."""
    if head and len(expected.names) == 1 and key(head[0].strip().strip('"')) in map(key, expected.names):
        return _NONE
    if expected.texts and not any(
        key(name) in map(key, re.split(r'[\t;|,"]', line)) for name in expected.names for line in head[:20]
    ):
        is_list = file.lower().endswith(".txt") and "\t" not in "".join(head[:1])
        if is_list or not set(_SEPARATORS) & set("".join(head[:1])):
            return _NONE
    scores = {}
    for separator in (*_SEPARATORS, " "):
        if not any(separator in line for line in head):
            continue
        rows = [cells for _, cells in records(file, head, separator, Report())]
        widths = [len(cells) for cells in rows]
        width, count = (Counter(one for one in widths if one > 1).most_common(1) or [(0, 0)])[0]
        if not count or (widths[0] < 2 and (count < 2 or count * 2 <= len(widths) - widths.index(width))):
            continue
        cells = [cell.strip() for row in [row for row in rows if len(row) == width][-20:] for cell in row[:50]]
        is_number = [numbers.looks_like(cell) and cell[-1] != "," and " " not in cell for cell in cells]
        if separator == " " and (sum(is_number) * 4 < len(cells) or count < 0.8 * len(rows)):
            continue  # words of a text
        others = re.compile(r"[\t;|,]|\d +-?\d+\.")
        clean = sum(number or not others.search(cell) for cell, number in zip(cells, is_number, strict=True))
        scores[separator] = count / len(rows) * (1 + clean / len(cells)) * (0.95 if separator == " " else 1)
    return max(scores, key=scores.__getitem__, default=",")


def _regular(text: Any, separator: str, top: header.Top) -> tuple[list[Cells], np.ndarray] | None:
    """The columns and line numbers below the header; None unless each line is one whole row."""
    names = [str(at) for at in range(top.width)]
    block = min(max(1024**2, top.width * 16 * 1024), MAX_LINE // 2)
    try:
        found = pyarrow.csv.read_csv(
            pa.BufferReader(text),
            pyarrow.csv.ReadOptions(column_names=names, skip_rows=top.line - 1, block_size=block),
            pyarrow.csv.ParseOptions(delimiter=separator, ignore_empty_lines=False),
            pyarrow.csv.ConvertOptions(column_types=dict.fromkeys(names, pa.string()), check_utf8=False),
        )
    except pa.ArrowInvalid:
        return None
    buffers = (chunk.buffers()[2] for column in found.columns for chunk in column.chunks)
    if any(b"\n" in data or b"\r" in data for data in map(bytes, buffers)):
        return None
    return found.columns, np.arange(top.line, top.line + len(found))
