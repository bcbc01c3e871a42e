"""Loads the table in an xlsx workbook."""

from __future__ import annotations

import datetime
import io
import itertools
import re
import warnings
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import openpyxl
from openpyxl.utils import range_boundaries

from polyshare.toolkit.data.files import footer, grid, header
from polyshare.toolkit.data.files.left_out import LeftOut
from polyshare.toolkit.data.files.sources import Bytes, check_container
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Topic, Unreadable, listed
from polyshare.toolkit.data.table import Row, Table, as_text, columns_of

_SIZE_RATIO = 5  # a sheet is a note if another has more than this many times its rows
_MAX_EMPTY_CELLS = 1_000_000  # in empty rows, which take memory but no room in the file
# openpyxl reports none of these in its mode for large files. A formula whose value is an empty text has t="str".
_MERGED = re.compile(rb'mergeCell\s+ref="([A-Z]+\d+:[A-Z]+\d+)"')
_UNCOMPUTED = re.compile(rb'<c r="(\w+)"(?: s="\d+")?><f[^<]*(?:</f>)?(?:<v ?/>|<v></v>)?</c>')
_HIDDEN = re.compile(rb'<(?:\w+:)?row(?=[^<>]*\shidden="(?:1|true)")[^<>]*?\sr="(\d+)"')
_CHUNK, _OVERLAP = 2**22, 2**14  # bytes; a formula has at most 8,192 characters


def read(
    file: str, data: Bytes, options: Options, report: ReadingReport, expected: header.Expected, most: int | None
) -> Table:
    """See `formats.read`. Formulas count with the values that were saved with them."""
    packed = io.BytesIO(data)
    check_container(file, packed, len(data))
    with warnings.catch_warnings(action="ignore"):  # about styles and extensions
        book = openpyxl.load_workbook(packed, read_only=True, data_only=True, keep_links=False)
        sheet, width = _choose(file, book.worksheets, options.sheet, report)
        merged, hidden = _merged_and_hidden(file, sheet)
        filled = _with_merged_cells(_rows(sheet), merged)
        padded = ((line, cells + [""] * (width - len(cells))) for line, cells in filled if line > options.skip)
        complete = _with_empty_rows(file, padded, width) if expected.every_row else padded
        top, rows = header.find(file, complete, options, report, expected)
        left_out = LeftOut()
        if options.hidden_rows == "skip":
            rows = _visible(rows, hidden, left_out)
        piece = columns_of(grid.whole_rows(file, itertools.islice(rows, most), top, left_out), top.width)
    table = grid.table(file, top, piece, left_out, "", report)
    return replace(table, hidden_lines=sorted(hidden.intersection(table.lines.tolist())))


def titles(file: str, data: Bytes) -> list[str]:
    """The titles of all sheets that have values, even of hidden ones."""
    packed = io.BytesIO(data)
    check_container(file, packed, len(data))
    with warnings.catch_warnings(action="ignore"):
        book = openpyxl.load_workbook(packed, read_only=True, data_only=True, keep_links=False)
        return [sheet.title for sheet in book.worksheets if next(_rows(sheet), None)]


def _merged_and_hidden(file: str, sheet: Any) -> tuple[list[tuple[int, int, int, int]], set[int]]:
    """The left, top, right and bottom of each merged range, and the numbers of the hidden rows.

    Raises Unreadable for a formula that was saved without a value.
    """
    found: set[bytes] = set()
    hidden: set[int] = set()
    text = b""
    with sheet._get_source() as source:
        while chunk := source.read(_CHUNK):
            text = text[-_OVERLAP:] + chunk
            found.update(_MERGED.findall(text))
            hidden.update(map(int, _HIDDEN.findall(text)))
            if b"<f" in text and (formula := _UNCOMPUTED.search(text)):
                raise Unreadable(
                    f"{file}, cell {formula[1].decode()} has a formula without its value: open the file in a "
                    "spreadsheet program, and save it again"
                )
    return [range_boundaries(reference.decode()) for reference in sorted(found)], hidden


def _visible(rows: Iterator[Row], hidden: set[int], left_out: LeftOut) -> Iterator[Row]:
    for line, cells in rows:
        if line in hidden:
            left_out.add("hidden row", [line])
        else:
            yield line, cells


def _with_merged_cells(rows: Iterator[Row], ranges: list[tuple[int, int, int, int]]) -> Iterator[Row]:
    """Repeat the value of a merged range in all its cells. A title or a label that spans columns stays one cell."""
    waiting = sorted(ranges, key=lambda merged: -merged[1])
    repeated: dict[int, tuple[str, int]] = {}  # by position in the row: the value, and its last line
    for line, cells in rows:
        while waiting and waiting[-1][1] <= line:
            left, top, right, bottom = waiting.pop()
            if top == line and left <= len(cells):
                has_values = any(header.kind_of(cell) == "value" for cell in cells)
                end = right if has_values and not any(map(footer.TOTAL.fullmatch, cells[left - 1].split())) else left
                repeated |= dict.fromkeys(range(left - 1, end), (cells[left - 1], bottom))
        repeated = {at: merged for at, merged in repeated.items() if line <= merged[1]}
        for at, (value, _) in repeated.items():
            cells += [""] * (at + 1 - len(cells))
            cells[at] = value
        yield line, cells


def _with_empty_rows(file: str, rows: Iterator[Row], width: int) -> Iterator[Row]:
    """Add the empty rows between the first and the last row. A sheet doesn't store them."""
    previous, count = 0, 0
    for line, cells in rows:
        gap = range(previous + 1, line) if previous else range(0)
        count += len(gap)
        if count * width > _MAX_EMPTY_CELLS:
            raise Unreadable(f"{file} has {count:,} empty rows above row {line}: delete them")
        yield from ((number, [""] * width) for number in gap)
        yield line, cells
        previous = line


def _choose(file: str, sheets: list[Any], stated: str | None, report: ReadingReport) -> tuple[Any, int]:
    """The sheet with the table, and its width. `stated` is the parameter `sheet`."""
    heads = {sheet: head for sheet in sheets if (head := list(itertools.islice(_rows(sheet), header.ROWS)))}
    if not heads:
        raise Unreadable(f"{file} is empty")
    found = [sheet for sheet in heads if stated and sheet.title.strip().casefold() == stated.strip().casefold()]
    if not found and (stated is None or len(heads) == 1):
        found = _with_tables(heads)
    if len(found) != 1:
        titles = listed(repr(sheet.title) for sheet in heads)
        raise Unreadable(f"{file} has the sheets {titles}: choose one with --param sheet=NAME")
    if len(heads) > 1:
        others = listed(repr(sheet.title) for sheet in heads if sheet is not found[0])
        report.add(Topic.UNUSED, f"sheet {others} of {file} (--param sheet=NAME)")
    return found[0], max(len(cells) for _, cells in heads[found[0]])


def _with_tables(heads: dict[Any, list[Row]]) -> list[Any]:
    """The sheets that are neither hidden nor short notes, judged by their first rows."""
    visible = [sheet for sheet in heads if sheet.sheet_state == "visible"] or list(heads)
    sizes = {sheet: sum(sum(map(bool, cells)) > 1 for _, cells in heads[sheet]) for sheet in visible}
    return [sheet for sheet in visible if sizes[sheet] * _SIZE_RATIO >= max(sizes.values())]


def _rows(sheet: Any) -> Iterator[Row]:
    """The rows that have values, each up to its last one."""
    sheet.reset_dimensions()  # some programs state wrong ones
    for line, row in enumerate(sheet.iter_rows(), 1):
        cells = list(map(_text, row))
        while cells and not cells[-1].strip():
            cells.pop()
        if cells:
            yield line, cells


def _text(cell: Any) -> str:
    """A cell as text. A sheet stores a date as its midnight, so only the cell's format shows whether it has a time."""
    is_date = isinstance(cell.value, datetime.datetime) and "h" not in cell.number_format.lower()
    return as_text(cell.value).removesuffix(" 00:00:00") if is_date else as_text(cell.value)
