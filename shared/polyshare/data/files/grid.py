"""Makes a table of the rows below a header: without comments, empty rows, repeated headers, totals and footnotes."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from polyshare.data.cells import dates, numbers
from polyshare.data.files.header import FEW, Top, is_comment
from polyshare.data.report import ReadingReport, Topic, Unreadable, counted, listed
from polyshare.data.table import Cells, Row, Table, check_size, flags, texts

TOTAL = re.compile(
    r"(?:grand |sub-?)?(?:totals?|totale|totaal|sum|suma|summe|gesamt\w*|insgesamt|итого|合计|合計):?",
    re.I,
)
_MAX_FOOTNOTES = 100  # lines
_FOOTER_CELLS = 50  # the cells of a row that are examined for a total or a footnote
_MIN_ROWS_FOR_MEAN = 2 * FEW  # up to this many rows, "mean" can be the name of an ordinary row
_MIN_SENTENCES = 3  # among its first rows, that make a column one of sentences
_LISTED_LINES = 5


def whole_rows(file: str, rows: Iterable[Row], width: int, report: ReadingReport) -> Iterator[Row]:
    """The rows without comments and footnotes. Raises Unreadable at a row of another width."""
    comments: list[int] = []
    notes: list[Row] = []  # allowed only at the end
    for line, cells in rows:
        if len(cells) != width and not "".join(cells).strip(" \t\0\x1a"):
            yield line, [""] * width
        elif len(cells) == width or _has_empty_margin(cells, width):
            if notes and any(cells):
                raise _ragged(file, notes[0], width)
            yield line, cells[:width]
        elif is_comment(cells) or (cells[0].startswith("#") and len(cells) <= width / 2):
            comments.append(line)
        elif _extends_footnotes(notes, cells, width):
            notes.append((line, cells))
        elif notes:
            raise _ragged(file, notes[0], width)
        else:
            raise _ragged(file, (line, cells), width)
    _left_out(file, comments, "comment", report)
    _left_out(file, [line for line, _ in notes], "footnote", report)


def table(file: str, top: Top, columns: list[Cells], lines: np.ndarray, separator: str, report: ReadingReport) -> Table:
    """The rows of data among these cells."""
    return next(tables(file, top, [(columns, lines)], separator, report))


def tables(
    file: str, top: Top, pieces: Iterable[tuple[list[Cells], np.ndarray]], separator: str, report: ReadingReport
) -> Iterator[Table]:
    """Like `table`, for consecutive pieces of a file. The last two become one part, which shows the footer."""
    held: list[Table] = []
    for columns, lines in pieces:
        if len(part := _data_rows(file, top, columns, lines, separator, report)):
            held.append(_with_columns_of(held[0], part) if held else part)
        if len(held) > 2:
            yield held.pop(0)
    if not held:
        raise Unreadable(f"{file} has a header and no rows")
    chunks = {name: [chunk for part in held for chunk in part.columns[name].chunks] for name in held[0].columns}
    joined = {name: pa.chunked_array(found) for name, found in chunks.items()}
    last = replace(held[0], columns=joined, lines=np.concatenate([part.lines for part in held]))
    yield _without_footer(last, report)


def _with_columns_of(earlier: Table, part: Table) -> Table:
    """A part with the columns of an earlier one. Each lacks the unnamed columns that are empty in its own rows."""
    if not part.has_header and len(part.columns) > len(earlier.columns):
        raise Unreadable(
            f"{part.where(0)}: from here on, more columns have values than above. Add a header to the file"
        )
    empty = pa.chunked_array([pa.repeat("", len(part))])
    return replace(earlier, columns={name: part.columns.get(name, empty) for name in earlier.columns}, lines=part.lines)


def _data_rows(
    file: str, top: Top, columns: list[Cells], lines: np.ndarray, separator: str, report: ReadingReport
) -> Table:
    """The rows without empty ones, repeated headers and comments."""
    found = named(file, top.names, columns, lines, separator, report)
    first = pc.ascii_trim_whitespace(columns[0])
    dropped = {"empty row": _rows_like(columns, first, [""] * len(columns))}
    if top.names and len(columns) > 1 and not all(name.isdecimal() for name in top.names):
        dropped["repeated header"] = _rows_like(columns, first, top.names)
    comments = np.flatnonzero(flags(pc.starts_with(first, "# ")))
    if len(columns) > 1:  # a text in a whole row can start like a comment too
        rest = pc.equal(columns[-1].take(comments), "") if len(comments) else pa.array([], pa.bool_())
        dropped["comment"] = comments[flags(rest)]
    for what, rows in dropped.items():
        is_at_the_end = what == "empty row" and len(rows) and rows[0] == len(lines) - len(rows)
        if not is_at_the_end:
            _left_out(file, lines[rows].tolist(), what, report)
    return found.without(np.concatenate(list(dropped.values())))


def named(
    file: str,
    names: Sequence[str] | None,
    columns: list[Cells],
    lines: np.ndarray,
    separator: str,
    report: ReadingReport,
) -> Table:
    """A table in which each column has a name of its own. Columns with neither name nor values are left out."""
    check_size(file, len(lines), len(columns))
    kept: dict[str, Cells] = {}
    unnamed = set()
    end = len(columns)
    while not names and end > 1 and _is_empty(columns[end - 1]):
        end -= 1
    for at, cells in enumerate(columns[:end]):
        name, own = "", str(at)
        if names:
            name = names[at].strip()
            if not name and _is_empty(cells):
                continue
            own = name or f"Unnamed: {at}"
        if own in kept:
            own = next(f"{own}.{n}" for n in range(1, len(columns) + 1) if f"{own}.{n}" not in kept)
            report.warn(f"{file} has several columns {name[:80]!r}: column {at + 1} is named {own[:80]!r}")
        if re.fullmatch(r"Unnamed: \d+(\.\d+)?|__index_level_\d+__|\.\.\.1", own):
            unnamed.add(own)
        kept[own] = cells
    if not kept:
        raise Unreadable(f"{file} has no column of numbers, dates or texts")
    return Table(file, kept, lines, separator, names is not None, frozenset(unnamed), len(columns) - end)


def _has_empty_margin(cells: list[str], width: int) -> bool:
    """Whether a row is wider than the table only by empty cells."""
    return len(cells) > width and not any(map(str.strip, cells[width:]))


def _extends_footnotes(notes: list[Row], cells: list[str], width: int) -> bool:
    """Whether a row is a footnote. The first must look like a note; for further ones it is enough to be short."""
    if len(notes) >= _MAX_FOOTNOTES or len(cells) > max(1, width / 2):
        return False
    return bool(notes) or _is_note(cells[0])


def _ragged(file: str, row: Row, width: int) -> Unreadable:
    line, cells = row
    problem = (
        f"{file}, line {line} has {counted(len(cells), 'cell')}, but the table has {counted(width, 'column')}: "
        "correct the line, or use --param separator=… or skip=N if the table was not recognised"
    )
    if len(cells) == width + 1:
        problem += ". If all rows start with row names, add a name for them to the header"
    return Unreadable(problem)


def _is_empty(cells: Cells) -> bool:
    return all(pc.all(pc.equal(pc.utf8_trim_whitespace(texts(part)), "")).as_py() for part in (cells[:10], cells))


def _rows_like(columns: list[Cells], first: Cells, wanted: Sequence[str]) -> np.ndarray:
    """The rows that have these cells, in any letter case. `first` is the first column, trimmed."""
    name = wanted[0]
    starts = {mark + one for one in (name, name.lower(), name.upper(), name.title()) for mark in ("", "\ufeff")}
    rows = np.flatnonzero(flags(pc.is_in(first, pa.array([*starts, f'\ufeff"{name}"']))))
    for cells, text in zip(columns[1:], wanted[1:], strict=True):
        if not len(rows):
            break
        rows = rows[flags(pc.equal(pc.utf8_lower(pc.utf8_trim_whitespace(cells.take(rows))), pc.utf8_lower(text)))]
    return rows


def _without_footer(found: Table, report: ReadingReport) -> Table:
    """The table without the totals and footnotes at its end."""
    columns, end = list(found.columns.values()), len(found)
    while len(columns) > 1 and end > max(1, len(found) - _MAX_FOOTNOTES):
        kind = _footer_kind(columns, end - 1)
        if kind is None:
            break
        end -= 1
        _left_out(found.file, [found.lines[end]], kind, report)
    return found.head(end) if end < len(found) else found


def _footer_kind(columns: list[Cells], row: int) -> str | None:
    """Classify a row as "total" or "footnote"; None if it is data.

    Both kinds start with a text that no other row has, and have no further text.
    """
    filled = [(cells, text) for cells in columns if (text := cells[row].as_py()).strip()]
    words = [(cells, text) for cells, text in filled[:_FOOTER_CELLS] if not numbers.looks_like(text.strip())]
    if len(words) != 1 or words[0][0] is not filled[0][0]:
        return None
    cells, text = words[0]
    is_alone_at_start = len(filled) == 1 and cells is columns[0] and len(columns) > 2
    if _is_total(text.strip(), row):
        kind = "total"
    elif is_alone_at_start and row >= FEW and _is_note(text) and not _has_sentences(cells):
        kind = "footnote"
    else:
        return None
    is_repeated = pc.sum(pc.equal(cells, text)).as_py() > 1
    return None if is_repeated else kind


def _is_total(text: str, rows_above: int) -> bool:
    is_mean = text.lower() in ("average", "mean") and rows_above >= _MIN_ROWS_FOR_MEAN
    return is_mean or TOTAL.fullmatch(text) is not None


def _has_sentences(cells: Cells) -> bool:
    return sum(map(_is_note, cells[:FEW].to_pylist())) >= _MIN_SENTENCES


def _is_note(text: str) -> bool:
    text = text.strip()
    is_value = numbers.looks_like(text) or dates.looks_like(text)
    return not is_value and bool(TOTAL.fullmatch(text) or re.search(r"^[(*©_-]|:( |$)| .+ |^\d+ \w+$", text))


def _left_out(file: str, lines: Sequence[int], what: str, report: ReadingReport) -> None:
    if lines:
        report.add(Topic.LEFT_OUT, f"{counted(len(lines), what)} in {file}, line {listed(lines, _LISTED_LINES)}")
