"""Makes a table of the rows below a header: without comments, blank lines, repeated headers, totals and footnotes.

A row whose cells are all empty is left out too, unless a model must answer every row.
"""

from __future__ import annotations

import itertools
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from polyshare.toolkit.data.files import annotated, footer, titles
from polyshare.toolkit.data.files.header import Top, has_other_separator, is_comment, kind_of
from polyshare.toolkit.data.files.left_out import LeftOut
from polyshare.toolkit.data.names import is_placeholder
from polyshare.toolkit.data.report import ReadingReport, Unreadable, counted, listed
from polyshare.toolkit.data.table import Cells, Piece, Row, Table, check_size, flags, texts

_FIRST_CELLS = 10  # of a column; they show that most columns are not empty


def whole_rows(file: str, rows: Iterable[Row], top: Top, left_out: LeftOut) -> Iterator[Row]:
    """The rows without blank lines, comments and footnotes. Raises Unreadable at a row of another width."""
    width = top.width
    notes: list[Row] = []  # allowed only at the end
    blank: list[int] = []  # the lines since the last row
    for line, cells in rows:
        is_whole = len(cells) == width or _has_empty_margin(cells, width)
        if _is_blank(cells, width):
            blank.append(line)
        elif is_whole and notes and [cell.strip() for cell in cells[:width]] == top.names:
            left_out.add("title", [number for number, _ in notes])
            left_out.add("repeated header", [line])
            notes.clear()
        elif is_whole and notes:
            if any(map(str.strip, cells)):
                raise _ragged(file, notes[0], width)
            blank.append(line)
        elif is_whole:
            if top.has_blank_rows:
                yield from ((number, [""]) for number in blank)
                blank.clear()
            yield line, cells[:width]
        elif is_comment(cells) or (cells[0].lstrip().startswith("#") and len(cells) <= width / 2):
            left_out.add("comment", [line])
        elif _extends_footnotes(notes, cells, width):
            notes.append((line, cells))
        elif notes:
            raise _ragged(file, notes[0], width)
        else:
            raise _ragged(file, (line, cells), width)
    left_out.empty += blank
    left_out.add("footnote", [line for line, _ in notes])


def table(file: str, top: Top, piece: Piece, left_out: LeftOut, separator: str, report: ReadingReport) -> Table:
    """The rows of data among these cells. `left_out` has the lines that the parser has skipped."""
    return next(tables(file, top, lambda _: [piece], left_out, separator, report))


def tables(
    file: str,
    top: Top,
    pieces: Callable[[LeftOut], Iterable[Piece]],
    left_out: LeftOut,
    separator: str,
    report: ReadingReport,
) -> Iterator[Table]:
    """Like `table`, for a file in pieces. Each call of `pieces` reads the file from its start."""
    reader = _PartReader(file, top, pieces, separator, report)
    held: list[_Part] = []
    head: Table | None = None
    above = 0  # the filled rows before the held ones
    empty_rows: list[int] = []
    for part in reader.parts(left_out):
        held.append(part)
        if head is None and part.is_filled.any():
            head = part.table.without(np.flatnonzero(~part.is_filled))
        while sum(later.is_filled.sum() for later in held[1:]) > footer.MAX_ROWS:  # the last part has the footer
            earliest = held.pop(0)
            above += int(earliest.is_filled.sum())
            empty_rows += earliest.table.lines[~earliest.is_filled].tolist()
            yield earliest.table
    if not held:
        raise Unreadable(f"{file} has a header and no rows")
    last = _joined(held)
    everything = (part.table for part in reader.parts(LeftOut())) if above else [last.table]
    found = footer.find(last.table, np.flatnonzero(last.is_filled), above, head or last.table, everything, top)
    last = _without_footer(last, found, left_out)
    if top.needs_values:
        last = _without_empty_end(last, left_out)
    left_out.tell(file, int(last.table.lines[-1]), report, every_row=top.every_row)
    if empty_rows := empty_rows + last.table.lines[~last.is_filled].tolist():
        report.notice(f"{counted(len(empty_rows), 'row')} of only missing values in {file}, line {listed(empty_rows)}")
    yield last.table


def named(
    file: str,
    names: Sequence[str] | None,
    columns: list[Cells],
    lines: np.ndarray,
    separator: str,
    report: ReadingReport,
    unused: Collection[int] | None = None,
) -> Table:
    """A table in which each column has a name of its own. Columns with neither name nor values are left out.

    `unused` has the positions of these columns, if they are known.
    """
    check_size(file, len(lines), len(columns))
    if unused is None:
        unused = _unused_columns(names, columns)
    kept: dict[str, Cells] = {}
    copies: Counter[str] = Counter()
    for at, cells in enumerate(columns):
        if at in unused:
            continue
        name = own = (names[at].strip() or f"Unnamed: {at}") if names else str(at)
        while own in kept:
            copies[name] += 1
            own = f"{name}.{copies[name]}"
        if own != name:
            report.warn(f"{file} has several columns {name[:80]!r}: column {at + 1} is named {own[:80]!r}")
        kept[own] = cells
    if not kept:
        raise Unreadable(f"{file} has no column of numbers, dates or texts")
    unnamed = frozenset(filter(is_placeholder, kept))
    return Table(file, kept, lines, separator, names is not None, unnamed, margin=0 if names else len(unused))


@dataclass(frozen=True)
class _Part:
    table: Table
    is_filled: np.ndarray  # for each row, whether it has a value


@dataclass
class _PartReader:
    """Gives all pieces of a file the same columns, and removes the rows that are not data."""

    file: str
    top: Top
    pieces: Callable[[LeftOut], Iterable[Piece]]
    separator: str
    report: ReadingReport
    _unused: set[int] | None = None

    def parts(self, left_out: LeftOut) -> Iterator[_Part]:
        for columns, lines in titles.undivided(self._pieces(left_out)):
            if not len(lines):
                continue
            if self._unused is None:
                self._unused = self._unused_in_file(columns)
            part = self._data_rows(columns, lines, left_out)
            if len(part.table):
                yield part

    def _pieces(self, left_out: LeftOut) -> Iterator[Piece]:
        return annotated.without_annotations(self.pieces(left_out), self.top.names, left_out)

    def _unused_in_file(self, first: list[Cells]) -> set[int]:
        """A column without a name that is empty in the `first` piece can have values further down."""
        unused = _unused_columns(self.top.names, first)
        if unused:
            for columns, _ in itertools.islice(self._pieces(LeftOut()), 1, None):
                unused &= _unused_columns(self.top.names, columns)
        return unused

    def _data_rows(self, columns: list[Cells], lines: np.ndarray, left_out: LeftOut) -> _Part:
        names = self.top.names
        found = named(self.file, names, columns, lines, self.separator, self.report, self._unused)
        first = pc.utf8_trim_whitespace(columns[0])
        empty = _rows_like(columns, first, [""] * len(columns))
        headers = empty[:0]
        if names and len(columns) > 1 and not all(name.isdecimal() for name in names):
            headers = _rows_like(columns, first, names)
        comments = _comments(first, columns)
        headings = titles.find(first, _lone_rows(columns), empty, headers, self.top)
        for kind, rows in ("repeated header", headers), ("comment", comments), ("title", headings):
            left_out.add(kind, lines[rows].tolist())
        spacers = np.intersect1d(empty, [headings - 1, headings + 1]) if self.top.every_row else empty
        left_out.empty += lines[spacers].tolist()
        is_filled = np.ones(len(lines), bool)
        is_filled[empty] = False
        rows = np.concatenate([spacers, headers, comments, headings])
        kept = replace(found.without(rows), below_header=self.top.below_header)
        return _Part(replace(kept, doubtful_header=self.top.doubtful_header), np.delete(is_filled, rows))


def _joined(parts: Sequence[_Part]) -> _Part:
    if len(parts) == 1:
        return parts[0]
    first = parts[0].table
    chunks = {name: [chunk for part in parts for chunk in part.table.columns[name].chunks] for name in first.columns}
    columns = {name: pa.chunked_array(found) for name, found in chunks.items()}
    lines = np.concatenate([part.table.lines for part in parts])
    return _Part(replace(first, columns=columns, lines=lines), np.concatenate([part.is_filled for part in parts]))


def _without_empty_end(part: _Part, left_out: LeftOut) -> _Part:
    """The part without the empty rows below its last filled row. Removing them doesn't shift any row's answer."""
    if not part.is_filled.any():
        return part
    end = int(np.flatnonzero(part.is_filled)[-1]) + 1
    left_out.add("empty row", part.table.lines[end:].tolist())
    return _Part(part.table.head(end), part.is_filled[:end])


def _without_footer(part: _Part, found: Sequence[footer.FooterRow], left_out: LeftOut) -> _Part:
    """The part without the rows of the footer, and without the empty rows around them."""
    if not found:
        return part
    lines = part.table.lines
    for row in found:
        left_out.add(row.kind, [int(lines[row.position])])
    end = int(np.flatnonzero(part.is_filled[: found[-1].position])[-1]) + 1
    left_out.add("empty row", lines[end:][~part.is_filled[end:]].tolist())
    return _Part(part.table.head(end), part.is_filled[:end])


def _is_blank(cells: list[str], width: int) -> bool:
    """Whether a line has nothing but spaces, or too few cells for an empty row. `""` is a row of one empty cell."""
    if len(cells) > width or (len(cells) == width and (width > 1 or cells == [""])):
        return False
    return not "".join(cells).strip(" \t\0\x1a")


def _has_empty_margin(cells: list[str], width: int) -> bool:
    """Whether a row is wider than the table only by empty cells."""
    return len(cells) > width and not any(map(str.strip, cells[width:]))


def _extends_footnotes(notes: list[Row], cells: list[str], width: int) -> bool:
    """Whether a row is a footnote. The first must look like a note; for further ones it is enough to be short."""
    if len(notes) >= footer.MAX_ROWS or len(cells) > max(1, width / 2) or has_other_separator(cells, width):
        return False
    return bool(notes) or footer.is_note(cells[0])


def _ragged(file: str, row: Row, width: int) -> Unreadable:
    line, cells = row
    problem = (
        f"{file}, line {line} has {counted(len(cells), 'cell')}, but the table has {counted(width, 'column')}: "
        "correct the line, or use --param separator=… or skip=N if the table was not recognised"
    )
    if len(cells) == width + 1:
        problem += ". If all rows start with row names, add a name for them to the header"
    return Unreadable(problem)


def _unused_columns(names: Sequence[str] | None, columns: list[Cells]) -> set[int]:
    """The positions of the empty columns that have no name. Without a header, only those at the end count."""
    if names:
        return {at for at, name in enumerate(names) if not name.strip() and _is_empty(columns[at])}
    return set(itertools.takewhile(lambda at: _is_empty(columns[at]), range(len(columns) - 1, 0, -1)))


def _is_empty(cells: Cells) -> bool:
    cells = texts(cells)
    if any(map(str.strip, cells[:_FIRST_CELLS].to_pylist())):
        return False
    return len(cells) <= _FIRST_CELLS or bool(pc.all(pc.equal(pc.utf8_trim_whitespace(cells), "")).as_py())


def _lone_rows(columns: list[Cells]) -> np.ndarray:
    """The rows that have at most their first cell."""
    if len(columns) == 1:
        return np.zeros(0, int)
    return _rows_like(columns[:0:-1], columns[-1], [""] * (len(columns) - 1))


def _comments(first: Cells, columns: list[Cells]) -> np.ndarray:
    """The rows that start like a comment, end with an empty cell, and have no value. `first` is trimmed."""
    rows = np.flatnonzero(flags(pc.starts_with(first, "# ")))
    rows = rows[flags(pc.equal(pc.utf8_trim_whitespace(columns[-1].take(rows)), ""))] if len(rows) else rows
    return np.array([row for row in rows if all(kind_of(cells[row].as_py()) != "value" for cells in columns)], int)


def _rows_like(columns: list[Cells], first: Cells, wanted: Sequence[str]) -> np.ndarray:
    """The rows that have these cells, in any letter case. `first` is the first column, trimmed."""
    name = wanted[0]
    starts = {mark + text for text in (name, name.lower(), name.upper(), name.title()) for mark in ("", "\ufeff")}
    rows = np.flatnonzero(flags(pc.is_in(first, pa.array([*starts, f'\ufeff"{name}"']))))
    start = 1
    while len(rows) and start < len(columns):  # a few columns rule out most rows, so take twice as many each time
        group = slice(start, 2 * start)
        taken = pa.table(columns[group], names=wanted[group]).take(rows)
        cells = pa.chunked_array([chunk for column in taken.columns for chunk in column.chunks])
        expected = pc.utf8_lower(pa.array(wanted[group])).take(np.arange(taken.num_columns).repeat(len(rows)))
        are_equal = flags(pc.equal(pc.utf8_lower(pc.utf8_trim_whitespace(cells)), expected))
        rows = rows[are_equal.reshape(-1, len(rows)).all(axis=0)]
        start *= 2
    return rows
