"""Finds where a table starts in the rows of a text or a sheet, and whether it has a header."""

from __future__ import annotations

import itertools
import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Literal

from polyshare.toolkit.data.cells import dates, numbers, words
from polyshare.toolkit.data.files import numeric_header, row_names, text_header, unit_rows
from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable, counted
from polyshare.toolkit.data.table import Row, Table, check_size

SEPARATORS = "\t;|,"  # of two that fit equally well, the first is less likely to occur in cells
ROWS = 200  # the first rows of a file, which are examined
FEW = 10  # in a table with fewer rows, no row is taken for units or a footnote
_MAX_CELLS = 200_000  # a wide table is examined only up to this size,
_MIN_ROWS = 6  # but in at least this many rows
_EDGE_COLUMNS = 20  # the columns at each end of a row that are examined
_TYPE_ROWS = 30  # the last rows of the sample, which show the type of a column
_VALUES_PER_TEXT = 3  # a column is typed if it has more numbers or dates than this for each text
_SINGLE_CELL_WEIGHT = 0.2  # in the vote on the width: a row of one cell is usually a title or a note
_HEADER_DISTANCE = 20  # the rows below the titles in which the header can be
_MIN_DATA_CELLS = 3  # a row without names is data if it fills this many cells, or all columns
_TITLE_CELLS = 2  # a title can be a label and its value, such as "Date, 2024-01-31",
_TITLE_COLUMNS = 3  # which lie within this many columns
_MIN_BARE_HEADER = 4  # the columns 0, 1, 2, … that are a header although none is expected
_MAX_INDEX_GAPS = 0.05  # a column with a larger share of empty cells has measurements, and is no index
_EMAIL_OR_ID = re.compile(r"\w@\w+\.|\d-\d+-\d")  # such a cell is data, and never a name
_IN_SINGLE_QUOTES = re.compile(r"'(.+)'")
_ADVICE = "--param header=true or false; skip=N skips the first lines"


@dataclass(frozen=True)
class Expected:
    """Hints about a file from the model or the training data. A few rows alone often don't reveal their header."""

    names: Collection[str] = ()  # the likely names in the header
    categories: Collection[str] = ()  # texts that occur in the data, and not in the header
    bare: bool = False  # in doubt, there is no header
    positions: Sequence[str] = ()  # of the model's columns in a training table without a header
    below_header: Sequence[Mapping[str, str]] = ()  # the training's rows of units
    units: Mapping[str, str] = field(default_factory=dict)  # of the model's columns
    numbers: bool = False  # the data have no texts
    texts: bool = False  # in doubt, there is one column
    every_row: bool = False  # a model answers the file, so a row of only missing values is a row too
    # The model refuses such a row, so empty rows at the end, which Excel saves, are left out.
    needs_values: bool = False


@dataclass(frozen=True)
class Top:
    """Where a table starts in its file, and how its rows are to be read. `names` is None without a header."""

    names: list[str] | None
    width: int
    line: int  # the first line of the data
    every_row: bool  # as in Expected
    needs_values: bool = False
    below_header: Sequence[dict[str, str]] = ()
    categories: Collection[str] = ()  # as in Expected: a row with one of them is neither a title nor a footer
    starts_with_values: bool = False  # the first of three or more columns has numbers or dates
    doubtful_header: int | None = None  # as in Table

    @property
    def has_blank_rows(self) -> bool:
        """Whether a blank line above the last row is a row.

        Spreadsheets write a single column's empty cell that way.
        """
        return self.every_row and self.width == 1


def find(
    file: str, rows: Iterator[Row], options: Options, report: ReadingReport, expected: Expected, *, quoted: bool = False
) -> tuple[Top, Iterator[Row]]:
    """The start of the table and its rows of data. `quoted` says whether each row starts with a quotation mark."""
    head = _head(file, rows)
    seen = [(line, [cell.strip() for cell in cells]) for line, cells in head if any(map(str.strip, cells))]
    if not seen:
        top = _of_empty_rows(file, head, expected)
    else:
        top = _of_sample(file, head, seen, options, report, expected, quoted=quoted)
    is_below_blank_lines = top.names is None and top.line > options.skip + 1 and not (seen and seen[0][0] < top.line)
    if expected.every_row and is_below_blank_lines:
        report.notice(f"{file}: the first row is in line {top.line}")
    return top, itertools.chain((row for row in head if row[0] >= top.line), rows)


def check_certain(table: Table) -> None:
    """Raises Unreadable if the table's header may be a row of data."""
    if table.doubtful_header is not None:
        raise _ambiguous(table.file, table.doubtful_header)


def _ambiguous(file: str, line: int) -> Unreadable:
    return Unreadable(f"{file}, line {line} can be a header or a row. Choose with {_ADVICE}")


def is_comment(cells: list[str]) -> bool:
    """Whether a row is a comment. A colour such as #ff0000 and a column named `#` are not comments."""
    if not cells:
        return False
    first = cells[0].lstrip()
    if len(cells) == 1 and first.startswith(("#", "%", "//", "```", "----", "====")):
        return first.lower() not in words.NO_VALUE
    return re.match(r"(#+|//) +\S", first) is not None


def has_other_separator(cells: list[str], width: int) -> bool:
    """Whether another separator would make a row of this width from a line, with a number or a date in it."""
    for separator in SEPARATORS:
        if sum(cell.count(separator) for cell in cells) == width - 1 > 0:
            return any(kind_of(part.strip()) == "value" for cell in cells for part in cell.split(separator))
    return False


def _of_empty_rows(file: str, head: list[Row], expected: Expected) -> Top:
    """The start of a table that has no values at all."""
    rows = [(line, cells) for line, cells in head if _is_empty_row(cells)]
    if not (rows and expected.every_row):
        raise Unreadable(f"{file} is empty")
    line, cells = rows[0]
    return Top(None, len(cells), line, every_row=True)


def _of_sample(
    file: str,
    head: list[Row],
    seen: list[Row],
    options: Options,
    report: ReadingReport,
    expected: Expected,
    *,
    quoted: bool,
) -> Top:
    """The start of a table. `seen` has those rows of the `head` that have values."""
    sample = _Sample(file, [cells for _, cells in seen], [line for line, _ in seen])
    at, is_header = sample.start(options.header, expected, report)
    if at:
        sample.check_skipped(at, is_header=is_header)
        report.notice(f"{file}: skipped {counted(at, 'line')} above the table, which starts in line {seen[at][0]}")
    is_guessed = is_header and options.header is None
    doubtful_header = seen[at][0] if is_guessed and sample.may_be_row_of_texts(at) else None
    names = None
    units: list[dict[str, str]] = []
    if is_header:
        names = sample.names(at)
        at += 1
        sample.check_repeated_names(names, at, expected.names)
        if sample.has_row_names(names, at, quoted=quoted):
            text = f"{file}: the header has one name too few, so each row's first cell is read as its row name"
            if quoted:
                report.notice(text)
            else:
                report.warn(f"{text}. If another name is missing, add it to the header")
            names = ["", *names]
        while row := sample.units(names, at, expected):
            units.append(row)
            report.notice(
                f"{file}: skipped line {seen[at][0]}, which has units or other texts above columns of numbers"
            )
            at += 1
        unit_rows.compare(file, units, expected.below_header, expected.units, options)
    width = len(names) if names else sample.width
    starts = [line for line, _ in seen[at : at + 1]]
    if expected.every_row and is_header:
        starts += [line for line, _ in head if line > seen[at - 1][0]]
    elif expected.every_row and not at:
        starts += [line for line, cells in head if len(cells) == width and _is_empty_row(cells)]
    if not starts:
        raise Unreadable(f"{file} has a header and no rows")
    top = Top(names, width, min(starts), expected.every_row, expected.needs_values, units, expected.categories)
    return replace(top, starts_with_values=width > 2 and 0 in sample.typed, doubtful_header=doubtful_header)


def _is_empty_row(cells: list[str]) -> bool:
    """Whether a line has separators or quotation marks, and no value. A blank line has neither."""
    return (len(cells) > 1 or cells == [""]) and not any(map(str.strip, cells))


def _head(file: str, rows: Iterator[Row]) -> list[Row]:
    """Take the rows to examine from `rows`. Empty rows and comments don't count towards the limit."""
    head: list[Row] = []
    filled = size = 0
    for line, cells in rows:
        check_size(file, 1, len(cells))
        head.append((line, cells))
        if any(map(str.strip, cells)) and not is_comment(cells):
            filled += 1
        size += len(cells)
        if filled >= ROWS or (size > _MAX_CELLS and filled >= _MIN_ROWS):
            break
    return head


def kind_of(cell: str) -> Literal["missing", "value", "text"]:
    """Classify a cell. A value is a number or a date."""
    if cell.lower() in words.NO_VALUE:
        return "missing"
    if numbers.looks_like(cell) or (re.search(r"\d", cell) and dates.looks_like(cell)):
        return "value"
    return "text"


def _usual_width(rows: list[list[str]]) -> int:
    """The most frequent number of cells in a row. Of two equally frequent numbers, the larger wins."""
    widths = Counter(len(row) for row in rows if not is_comment(row))

    def votes(width: int) -> float:
        return widths[width] if width > 1 else widths[width] * _SINGLE_CELL_WEIGHT

    return max(widths, key=lambda width: (votes(width), width), default=1)


class _Sample:
    """The first non-empty rows of a file. `at` is the position of a row among them.

    A *typed* column has numbers or dates. A text in a typed column is the main sign of a header.
    """

    def __init__(self, file: str, rows: list[list[str]], lines: list[int]) -> None:
        self.file, self.rows, self.lines = file, rows, lines
        self.width = _usual_width(rows)
        self.full = [row for row in rows if len(row) == self.width and not is_comment(row)]
        later = self.full[len(self.full) // 2 :]  # safely below titles and the header
        used = [column for column in range(self.width) if any(row[column] for row in later)]
        self.used = len(used)  # the number of columns that are not empty
        self.examined = sorted({*used[:_EDGE_COLUMNS], *used[-_EDGE_COLUMNS:]})
        self._last = later[-_TYPE_ROWS:]

    @cached_property
    def typed(self) -> list[int]:
        kinds = {column: Counter(kind_of(row[column]) for row in self._last) for column in self.examined}
        return [column for column, kind in kinds.items() if kind["value"] > _VALUES_PER_TEXT * kind["text"]]

    def start(self, stated: bool | None, expected: Expected, report: ReadingReport) -> tuple[int, bool]:
        """The position of the table's first row, and whether that is a header. `stated` is the parameter `header`."""
        first = self._below_titles(expected)
        if stated is False:
            return first, False
        if (at := self._header_with_names(first, expected.names)) is not None:
            return at, True
        is_data = not stated and self._has_expected_category(self.rows[first], expected)
        if not is_data and (at := self._header_above_values(first)) is not None:
            return at, True
        if stated:
            return first, True
        if is_data or not self._is_header(first, expected):
            report.notice(f"{self.file} has no header: its columns are numbered from 0 (--param header=true)")
            return first, False
        if not self._texts(first):
            report.notice(f"{self.file}: line {self.lines[first]} is read as the header (--param header=false)")
        return first, True

    def may_be_row_of_texts(self, at: int) -> bool:
        """Whether a table has only texts, and this row doesn't clearly differ from the other rows."""
        row = self.rows[at]
        if self.typed or len(row) != self.width or is_comment(row):
            return False
        if any(self._recurs(row).values()):
            return True
        return not text_header.stands_out(row, [other for other in self.full if other != row], self.examined)

    def names(self, at: int) -> list[str]:
        """The column names in a header, without single quotation marks and without the mark of a comment."""
        row = [quoted[1] if (quoted := _IN_SINGLE_QUOTES.fullmatch(name)) else name for name in self.rows[at]]
        if row[0] == "#" and len(row) == self.width + 1:
            return row[1:]
        if is_comment(row) and not row[0].startswith("# of "):
            row[0] = row[0].lstrip("#/ ")
        while len(row) > self.width and not row[-1]:
            row.pop()
        return row

    def check_skipped(self, start: int, *, is_header: bool) -> None:
        """Raises Unreadable if a line above the table is a row of data, with the same separator or with another."""
        above = [at for at in range(start) if not is_comment(self.rows[at])]
        separated = [at for at in above if has_other_separator(self.rows[at], self.width)]
        filled = [at for at in above if len(self.rows[at]) == self.width and all(self.rows[at])]
        rows = [at for at in filled if self.typed and self._count(self.rows[at], "value") == len(self.typed)]
        for found, kind in (separated, "with another separator than the table"), (rows, "above the header"):
            if len(found) > is_header:  # above a header, a single line can be a title
                raise Unreadable(
                    f"{self.file}, line {self.lines[found[0]]} seems to be a row {kind}. Correct the file, or "
                    f"leave out the first lines with --param skip={self.lines[start] - 1}"
                )

    def check_repeated_names(self, names: list[str], at: int, wanted: Collection[str]) -> None:
        """Raises Unreadable if different columns have a `wanted` name, and the training didn't number them."""
        for name in (name for name, count in Counter(names).items() if count > 1):
            places = [column for column, other in enumerate(names) if other == name]
            differ = any(
                len({row[column] for column in places}) > 1 for row in self.rows[at:] if len(row) == len(names)
            )
            if differ and name in wanted and f"{name}.1" not in wanted:
                raise Unreadable(f"{self.file} has several different columns {name[:80]!r}: rename the wrong ones")

    def has_row_names(self, names: list[str], at: int, *, quoted: bool) -> bool:
        """Whether the rows from `at` on start with a cell for which the header has no name, as R writes them."""
        rows = [row for row in self.rows[at:] if len(row) == self.width and not is_comment(row)]
        if not names or len(names) != self.width - 1:
            return False
        return row_names.are_present(names, rows, quoted=quoted)

    def units(self, names: list[str], at: int, expected: Expected) -> dict[str, str]:
        """The texts of a row of units, by column; empty for a row of data.

        A row that resembles the training's rows of units needs no further evidence.
        """
        if at >= len(self.rows) or not len(self.rows[at]) == len(names) == self.width:
            return {}
        row = self.rows[at]
        texts = {name: cell for name, cell in zip(names, row, strict=True) if cell}
        if unit_rows.are_formats(row, self.rows[at + 1 :]):
            return texts
        if unit_rows.is_known(texts, expected.below_header) and not any(kind_of(cell) == "value" for cell in row):
            return texts
        if unit_rows.has_expected_unit(texts, expected.units) and not self._has_expected_category(row, expected):
            return texts
        return {names[column]: row[column] for column in self.typed if row[column]} if self._has_units(at) else {}

    def _has_units(self, at: int) -> bool:
        """Whether a row holds units: it has no values in the typed columns, and its texts occur in no other row."""
        if at + FEW > len(self.rows) or not self._texts(at):
            return False
        row = self.rows[at]
        if any(re.match(r"\W*\d", row[column]) for column in self.typed):
            return False
        texts = [column for column in self.typed if kind_of(row[column]) == "text"]
        if any(other[column] == row[column] for other in self.full if other != row for column in texts):
            return False
        if any(self._recurs(row).values()):
            return False
        # A single text could be a wrong cell in a row of data, so the rest of that row must be empty.
        return len(texts) > 1 or not any(row[column] for column in self.examined if column not in self.typed)

    def _below_titles(self, expected: Expected) -> int:
        """The first row that is neither a title nor a comment."""
        if expected.texts and self.width == 1:  # a text can look like a comment
            return 0
        for at, row in enumerate(self.rows):
            if self._has_expected_category(row, expected) or not self._is_title(row):
                return at
        return 0

    def _has_expected_category(self, row: list[str], expected: Expected) -> bool:
        return len(row) == self.width and any(cell in expected.categories for cell in row)

    def _is_title(self, row: list[str]) -> bool:
        if is_comment(row) or (row[0].startswith("#") and len(row) != self.width):
            return True
        filled = [cell for cell in row if cell]
        if kind_of(filled[0]) != "text":
            return False
        if len(row) != self.width:
            is_short = len(filled) <= _TITLE_CELLS and len(filled) + _TITLE_CELLS <= self.used
            return is_short or len(filled) <= self.used / 2
        # Spreadsheets pad a title to the width of the table.
        if any(self._recurs(row).values()):
            return False
        if len(filled) == _TITLE_CELLS:
            return self.used > _TITLE_COLUMNS and row.index(filled[1]) < _TITLE_COLUMNS
        return len(filled) == 1 and self.used > 1

    def _header_with_names(self, first: int, names: Collection[str]) -> int | None:
        """The row that has more than half of the expected names, if there is one."""
        keys = set(map(key, names))
        numeric = set(filter(numbers.looks_like, keys))
        if numeric and keys <= set(map(key, self.rows[first])):
            return first
        keys -= numeric  # rows of data can have some of these too
        if not keys:
            return None
        if first == 0 and keys <= set(map(key, self.rows[0])):
            return 0
        matches = [len(keys & set(map(key, set(row)))) for row in self.rows[: first + _HEADER_DISTANCE]]
        if max(matches) > len(keys) / 2:
            return matches.index(max(matches))
        return None

    def _header_above_values(self, first: int) -> int | None:
        """The row with the most texts in typed columns, unless data come before it."""
        start = max(0, first - 1)  # the header can look like a comment
        end = min(len(self.rows), first + _HEADER_DISTANCE)
        candidates = [at for at in range(start, end) if self._can_be_header(at)]
        if not candidates:
            return None
        best = max(candidates, key=self._rank_as_header)
        if any(map(self._looks_like_data, range(first, best))):
            return None
        return best

    def _rank_as_header(self, at: int) -> tuple[int, bool, bool, int]:
        row = self.rows[at]
        is_too_wide = any(row[self.width + 1 :])  # as a title can be
        return self._texts(at), not is_comment(row), not is_too_wide, self._variety(at)

    def _can_be_header(self, at: int) -> bool:
        row = self.rows[at]
        if self._texts(at) <= self._count(row, "value"):
            return False
        cells = row[1:] if row[0] == "#" else row
        if is_comment(row) and len(cells) != self.width:
            return False
        recurs = self._recurs(row)
        if recurs and all(recurs.values()):
            return False
        return self._variety(at) > self.used / 2

    def _looks_like_data(self, at: int) -> bool:
        row = self.rows[at]
        if self._texts(at) or self._is_title(row):
            return False
        return sum(map(bool, row)) >= min(self.used, _MIN_DATA_CELLS)

    def _is_header(self, at: int, expected: Expected) -> bool:
        """Decide on a first row that doesn't have texts in most typed columns. Raises Unreadable if it is ambiguous."""
        row = self.rows[at]
        if len(row) != self.width:
            return any(kind_of(cell) == "text" for cell in row)
        if expected.numbers and all(kind_of(cell) == "text" and cell.lower() not in ("true", "false") for cell in row):
            return True
        if expected.bare:
            counts_columns = row in (list(map(str, range(len(row)))), list(expected.positions))
            return counts_columns and len(row) >= _MIN_BARE_HEADER and self._numbers_are_names(at)
        return self._stands_out(at)

    def _stands_out(self, at: int) -> bool:
        """Whether a row differs from the others as a header does. Raises Unreadable if it differs only a little."""
        row = self.rows[at]
        recurs = self._recurs(row)
        if recurs and sum(recurs.values()) >= len(recurs) / 2:
            return False
        if not self.typed:
            return len(set(row)) > self.used / 2 and not any(map(_EMAIL_OR_ID.search, row))
        if self._is_above_saved_index(row) or self._numbers_are_names(at):
            return True
        is_only_exception = self._has_only_new_categories(row) and all(self._singles(one) == 1 for one in recurs)
        if self._texts(at) or is_only_exception:
            raise _ambiguous(self.file, self.lines[at])
        return False

    def _is_above_saved_index(self, row: list[str]) -> bool:
        """Whether a row has names for all columns but the typed ones, which are an index as pandas saves it."""
        named = [column for column in self.examined if column not in self.typed]
        if not named or any(kind_of(row[column]) != "text" for column in named):
            return False
        if any(row[column] for column in self.typed):
            return False
        gaps = sum(not other[column] for other in self.full if other != row for column in self.typed)
        return gaps <= _MAX_INDEX_GAPS * len(self.full)

    def _numbers_are_names(self, at: int) -> bool:
        row = self.rows[at]
        others = [other for other in self.full if other is not row]
        has_names = self._texts(at) > 0 or self._has_only_new_categories(row)
        return numeric_header.is_header(row, others, self.examined, has_names=has_names)

    def _texts(self, at: int) -> int:
        """The number of texts that a row has in typed columns."""
        return self._count(self.rows[at], "text")

    def _count(self, row: list[str], kind: Literal["value", "text"]) -> int:
        return sum(kind_of(row[column]) == kind for column in self.typed if column < len(row))

    def _variety(self, at: int) -> int:
        """The number of different names in a row. An empty first cell counts, because a saved index has no name."""
        first, *rest = self.rows[at]
        return len({first, *filter(None, rest)})

    def _recurs(self, row: list[str]) -> dict[int, bool]:
        """For each column of categories, whether other rows have this row's text. A repeated header doesn't count."""
        copies = self.full.count(row)
        filled = [column for column in self._categories if column < len(row) and row[column]]
        return {column: self._categories[column][row[column]] > copies for column in filled}

    def _has_only_new_categories(self, row: list[str]) -> bool:
        """Whether a row has texts in columns of categories, and no other row has any of them."""
        recurs = self._recurs(row)
        return bool(recurs) and not any(recurs.values())

    def _singles(self, column: int) -> int:
        """The number of texts that occur only once in a column of categories."""
        return sum(times == 1 for times in self._categories[column].values())

    @cached_property
    def _categories(self) -> dict[int, Counter[str]]:
        """The counts of the texts in each column of categories. Its texts occur at least twice on average."""
        untyped = [column for column in self.examined if column not in self.typed]
        counts = {column: Counter(row[column] for row in self.full) for column in untyped}
        return {column: found for column, found in counts.items() if len(found) <= len(self.full) / 2}
