"""Parses delimited text, such as CSV. Arrow parses the regular blocks, and Python's csv module the others.

Arrow's parser alone can only skip or refuse a row of another width, and doesn't tell the line of each row.
"""

from __future__ import annotations

import csv
import itertools
import re
from collections import Counter, deque
from collections.abc import Callable, Generator, Iterable, Iterator
from dataclasses import dataclass
from typing import Any, TypeVar

import numpy as np
import pyarrow as pa

from polyshare.toolkit.data.ahead import map_ahead
from polyshare.toolkit.data.cells import numbers
from polyshare.toolkit.data.files import annotated, blocks, grid, header, regular
from polyshare.toolkit.data.files.blocks import MAX_LINE, lines
from polyshare.toolkit.data.files.charsets import Text
from polyshare.toolkit.data.files.left_out import LeftOut
from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable
from polyshare.toolkit.data.table import MAX_COLUMNS, Piece, Row, Table, check_size, columns_of

_NONE = "\x1f"  # the separator of a single column
_HEAD_SIZE = 256 * 1024  # the characters that are examined for the separator
_MIN_HEAD_LINES = 4  # are examined even if they are longer
_MAX_HEAD_LINES = 5000  # with empty lines and comments
_NAME_LINES = 20  # the lines in which an expected name is searched
_SCORED_ROWS, _SCORED_COLUMNS = 20, 50  # the cells that are examined for other separators
_OTHER_SEPARATOR = re.compile(r"[\t;|,]|\d +-?\d+\.")  # or a space between numbers
_QUOTED_NAMES = re.compile(r'"[^"]*"( "[^"]*")+\s*')  # the header of R's write.table
# Spaces also separate the words of a text, so they need more evidence than other separators.
_SPACE_MIN_NUMBERS = 0.25  # share of the cells
_SPACE_MIN_REGULAR = 0.8  # share of the rows
_SPACE_WEIGHT = 0.95
# The lines of a real quoted text can each have a few separators by chance.
_CHANCE_CELLS, _CHANCE_CELLS_WITH_TABS = 3, 1
_T = TypeVar("_T")


def read(
    file: str, text: Any, options: Options, report: ReadingReport, expected: header.Expected, most: int | None
) -> Table:
    """The table in an Arrow buffer of UTF-8; see `formats.read`."""
    top, rows, separator, is_spaced = _start(file, text, options, report, expected)
    left_out = LeftOut()
    if is_spaced or most is not None or len(text) < regular.MIN_BYTES_PER_COLUMN * top.width:
        piece = columns_of(grid.whole_rows(file, itertools.islice(rows, most), top, left_out), top.width)
    else:
        body = _Body(file, text, top, separator, is_spaced, report, blocks.SIZE, threads=pa.cpu_count())
        piece = _joined([columns_of([], top.width), *body.pieces(left_out)])
    return grid.table(file, top, piece, left_out, separator, report)


def parts(
    file: str, text: Text, options: Options, report: ReadingReport, expected: header.Expected, size: int
) -> Iterator[Table]:
    """Like `read`, in parts of about `size` bytes."""
    top, _, separator, is_spaced = _start(file, text, options, report, expected)
    body = _Body(file, text, top, separator, is_spaced, report, size)
    return grid.tables(file, top, body.pieces, LeftOut(), separator, report)


@dataclass(frozen=True)
class _Body:
    """The lines from a table's first row on."""

    file: str
    text: Any
    top: header.Top
    separator: str
    is_spaced: bool
    report: ReadingReport
    size: int  # of a block, in bytes
    threads: int = 1  # the number of threads that parse the next blocks

    def pieces(self, left_out: LeftOut) -> Iterator[Piece]:
        line = self.top.line
        size = blocks.widened(self.size, self.top.width)
        parsed = map_ahead(self._parse, blocks.blocks(self.file, self.text, line, size), self.threads)
        for block, found in parsed:
            if found is None:
                later = (block for block, _ in parsed)
                line = yield from self._irregular(itertools.chain([block], later), line, left_out)
                continue
            left_out.empty += (line + found.blank).tolist()
            yield found.columns, line + found.rows
            line += found.line_count

    def _parse(self, block: bytes) -> tuple[bytes, regular.Parsed | None]:
        return block, None if self.is_spaced else regular.parse(block, self.separator, self.top)

    def _irregular(self, rest: Iterator[bytes], first: int, left_out: LeftOut) -> Generator[Piece, None, int]:
        """Parse blocks with the csv module until a block ends with a whole row. Returns the number of the next line."""
        next_line, last_row = first, 0

        def source() -> Iterator[str]:
            nonlocal next_line
            for block in rest:
                for line in lines(self.file, block, next_line):
                    next_line += 1
                    yield line
                if last_row == next_line - 1:
                    return

        def rows() -> Iterator[Row]:
            nonlocal last_row
            found = records(self.file, source(), self.separator, self.report, first=first, is_spaced=self.is_spaced)
            for row in grid.whole_rows(self.file, found, self.top, left_out):
                last_row = row[0]
                yield row

        waiting = rows()
        while some := take(waiting, self.size, lambda row: sum(map(len, row[1])) + self.top.width):
            yield columns_of(some, self.top.width)
        return next_line


def _joined(pieces: list[Piece]) -> Piece:
    by_column = zip(*(columns for columns, _ in pieces), strict=True)
    chunks = ([chunk for cells in column for chunk in cells.chunks] for column in by_column)
    return [pa.chunked_array(own, pa.string()) for own in chunks], np.concatenate([rows for _, rows in pieces])


def take(rows: Iterator[_T], size: int, length: Callable[[Any], int] = len) -> list[_T]:
    """The next rows, of about `size` characters together, but at least `header.ROWS` if so many remain.

    The minimum gives later steps enough cells to infer the file's conventions, such as its decimal mark.
    """
    found: list[_T] = []
    while size > 0 and (more := list(itertools.islice(rows, header.ROWS))):
        found += more
        size -= sum(map(length, more))
    return found


def records(
    file: str,
    text: Iterable[str],
    separator: str,
    report: ReadingReport,
    skip: int = 0,
    first: int = 1,
    *,
    is_spaced: bool = True,
) -> Iterator[Row]:
    """The rows of a text that starts in line `first`. A quotation mark that is never closed is part of its cell.

    Cells keep the spaces at their start, unless the text `is_spaced` or their row has spaces before a quoted cell.
    """
    rest, again, used = itertools.islice(text, skip, None), deque[str](), list[str]()
    spaced_quote = re.compile(f'(?:^|{re.escape(separator)}) +"')

    def feed() -> str | None:
        line = again.popleft() if again else next(rest, None)
        if line is None:
            return None
        used.append(line)
        if len(line) > MAX_COLUMNS and '"' not in line and separator != " ":
            check_size(file, 1, line.count(separator) + 1)
        return line.replace("\t", " ").strip() + "\n" if separator == " " else line

    def reader(source: Iterable[str], *, skips: bool, **more: Any) -> Iterator[list[str]]:
        return csv.reader(source, delimiter=separator, skipinitialspace=skips, **more)

    def readers() -> dict[bool, Iterator[list[str]]]:
        return {skips: reader(iter(feed, None), skips=skips, strict=True) for skips in (False, True)}

    chance_cells = _CHANCE_CELLS_WITH_TABS if separator == "\t" else _CHANCE_CELLS
    number, skips = first + skip, is_spaced
    while True:
        by_rule = readers()
        try:
            while (line := again.popleft() if again else next(rest, None)) is not None:
                again.appendleft(line)
                skips = is_spaced or (' "' in line and spaced_quote.search(line) is not None)
                cells = next(by_rule[skips])
                has_whole_lines = len(used) > 1 and all(line.count(separator) == len(cells) - 1 for line in used)
                if has_whole_lines and len(cells) > chance_cells:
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
        cells = next(reader([line], skips=skips, escapechar="\\" if '\\"' in line else None))
        if cells[-1].endswith("\n"):
            cells = next(reader([line], skips=skips, quoting=csv.QUOTE_NONE))
            report.warn(f"{file}, line {number}: a quotation mark is not closed, and is read as text")
        again.extendleft(reversed(used[1:]))
        used.clear()
        yield number, cells
        number += 1


def _start(
    file: str, text: Any, options: Options, report: ReadingReport, expected: header.Expected
) -> tuple[header.Top, Iterator[Row], str, bool]:
    """The start of the table, its rows, its separator, and whether spaces follow the separator."""
    csv.field_size_limit(max(MAX_LINE, csv.field_size_limit()))
    head = _head(file, text, options.skip)
    if annotated.is_export(head):  # InfluxDB's CSV can contain several tables, which must have the same columns
        annotated.check_blocks(file, text)
    stated = _excel_separator(head)
    separator = options.separator or stated or _guess_separator(file, head, expected)
    is_spaced = separator == " " or any(f'{separator} "' in line for line in head)
    rows = records(file, lines(file, text), separator, report, skip=options.skip + bool(stated), is_spaced=is_spaced)
    quoted = all(line.startswith(('"', "#")) for line in head)
    top, rows = header.find(file, rows, options, report, expected, quoted=quoted)
    return top, rows, separator, is_spaced


def _head(file: str, text: Any, skip: int) -> list[str]:
    """The first lines that are not empty. Of a block of comments, only the first line is kept."""
    head: list[str] = []
    size = 0
    for line in itertools.islice(lines(file, text), skip, skip + _MAX_HEAD_LINES):
        if len(head) >= header.ROWS or (size > _HEAD_SIZE and len(head) >= _MIN_HEAD_LINES):
            break
        continues_comment = line.startswith(("# ", "## ")) and bool(head) and head[-1].startswith("#")
        if line.strip() and not continues_comment:
            head.append(line)
            size += len(line)
    return head


def _excel_separator(head: list[str]) -> str | None:
    """The separator that a first line such as `sep=;` states for Excel."""
    if head and (stated := re.match(r'"?sep=(.)"?\W*$', head[0], re.IGNORECASE)):
        return stated[1]
    return None


def _guess_separator(file: str, head: list[str], expected: header.Expected) -> str:
    """The separator that gives most rows the same width, and leaves the fewest other separators in their cells."""
    if _is_one_column(file, head, expected):
        return _NONE
    if not head:  # the file can have rows of empty cells between tabs
        return "\t"
    if _QUOTED_NAMES.fullmatch(head[0]):
        return " "
    scores = {separator: _score(file, head, separator) for separator in (*header.SEPARATORS, " ")}
    best = max(scores, key=scores.__getitem__)
    return best if scores[best] else ","


def _is_one_column(file: str, head: list[str], expected: header.Expected) -> bool:
    """Whether each line is one cell, because the model expects one column and the file doesn't contradict it."""
    first = head[0] if head else ""
    if head and len(expected.names) == 1 and key(first.strip().strip('"')) in map(key, expected.names):
        return True
    if not expected.texts:
        return False
    names = set(map(key, expected.names))
    if any(key(cell) in names for line in head[:_NAME_LINES] for cell in re.split(r'[\t;|,"]', line)):
        return False
    if file.lower().endswith(".txt"):  # usually a list of sentences, which can have commas
        return "\t" not in first
    return not any(separator in first for separator in header.SEPARATORS)


def _score(file: str, head: list[str], separator: str) -> float:
    """How well a separator fits the lines; 0 if it makes no table of them."""
    if not any(separator in line for line in head):
        return 0
    rows = [cells for _, cells in records(file, head, separator, ReadingReport())]
    usual = _regular_rows(rows)
    if not usual:
        return 0
    cells = [cell.strip() for row in usual[-_SCORED_ROWS:] for cell in row[:_SCORED_COLUMNS]]
    texts = [cell for cell in cells if not _is_one_number(cell)]
    clean = len(cells) - sum(1 for text in texts if _OTHER_SEPARATOR.search(text))
    score = len(usual) / len(rows) * (1 + clean / len(cells))
    if separator != " ":
        return score
    if len(cells) - len(texts) < _SPACE_MIN_NUMBERS * len(cells) or len(usual) < _SPACE_MIN_REGULAR * len(rows):
        return 0
    return score * _SPACE_WEIGHT


def _regular_rows(rows: list[list[str]]) -> list[list[str]]:
    """The rows of the most frequent width above 1. There are none if only a few lines of a list have the separator."""
    widths = [len(row) for row in rows]
    counts = Counter(width for width in widths if width > 1)
    if not counts:
        return []
    width, count = counts.most_common(1)[0]
    from_table_start = len(widths) - widths.index(width)
    is_majority = count > 1 and count > from_table_start / 2
    if widths[0] <= 1 and not is_majority:
        return []
    return [row for row in rows if len(row) == width]


def _is_one_number(cell: str) -> bool:
    return numbers.looks_like(cell) and not cell.endswith(",") and " " not in cell
