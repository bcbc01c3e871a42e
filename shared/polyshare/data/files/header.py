"""Finds where a table starts in the rows of a text or a sheet, and whether it has a header."""

from __future__ import annotations

import itertools
import re
from collections import Counter
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from functools import cached_property

from polyshare.data.cells import dates, numbers, words
from polyshare.data.options import Options
from polyshare.data.report import Report, Unreadable, counted
from polyshare.data.table import Row, check_size, key

ROWS = 200  # that are examined
FEW = 10  # rows, among which no row stands out as units or a footnote
_CELLS, _COLUMNS = 200_000, 20  # at most; and the columns at each end of a row that are examined
_ADVICE = "--param header=true or false; skip=N skips the first lines"


@dataclass(frozen=True)
class Expected:
    """What the model or the training data say about a file. A few rows alone often can't show their header."""

    names: Collection[str] = ()  # that a header is likely to have
    categories: Collection[str] = ()  # that only rows have
    bare: bool = False  # in doubt, there is no header
    numbers: bool = False  # rows have no texts
    texts: bool = False  # in doubt, there is one column


@dataclass(frozen=True)
class Top:
    """The start of a table."""

    names: list[str] | None
    width: int
    line: int  # of the first row of data


def find(
    file: str, rows: Iterator[Row], options: Options, report: Report, expected: Expected
) -> tuple[Top, Iterator[Row]]:
    """The start of the table and its rows of data."""
    head: list[Row] = []
    filled = size = 0
    for row in rows:
        check_size(file, 1, len(row[1]))
        head.append(row)
        filled += any(map(str.strip, row[1])) and not is_comment(row[1])
        size += len(row[1])
        if filled >= ROWS or (size > _CELLS and filled > 5):
            break
    seen = [(line, [cell.strip() for cell in cells]) for line, cells in head if any(map(str.strip, cells))]
    if not seen:
        raise Unreadable(f"{file} is empty")
    sample = _Sample(file, [cells for _, cells in seen], [line for line, _ in seen])
    at, is_header = sample.start(options.header, expected, report)
    if at:
        report.notice(f"{file}: skipped {counted(at, 'line')} above the table, which starts in line {seen[at][0]}")
    names = sample.names(at) if is_header else None
    at += is_header
    if is_header and sample.has_units(at):
        report.notice(f"{file}: skipped line {seen[at][0]}, which has units or other texts above columns of numbers")
        at += 1
    if at == len(seen):
        raise Unreadable(f"{file} has a header and no rows")
    line = seen[at][0]
    top = Top(names, len(names) if names else sample.width, line)
    return top, itertools.chain((row for row in head if row[0] >= line), rows)


def is_comment(cells: list[str]) -> bool:
    """Whether a row is a comment. A colour such as #ff0000 is none, nor is `#` as a column's name."""
    if not cells:
        return False
    first = cells[0].lstrip()
    if len(cells) == 1 and first.startswith(("#", "%", "//", "```", "----", "====")):
        return first.lower() not in words.NO_VALUE
    return re.match(r"(#+|//) +\S", first) is not None


def _kind(cell: str) -> str:
    if cell.lower() in words.NO_VALUE:
        return "missing"
    return "value" if numbers.looks_like(cell) or (re.search(r"\d", cell) and dates.looks_like(cell)) else "text"


class _Sample:
    """The first rows that are not empty."""

    def __init__(self, file: str, rows: list[list[str]], lines: list[int]) -> None:
        self.file, self.rows, self.lines = file, rows, lines
        widths = Counter(len(row) for row in rows if not is_comment(row)) or Counter([1])
        self.width = max(widths, key=lambda width: (widths[width] * (1 if width > 1 else 0.2), width))
        self.full = [row for row in rows if len(row) == self.width and not is_comment(row)]
        later = self.full[len(self.full) // 2 :]
        used = [at for at in range(self.width) if any(row[at] for row in later)]
        self.used, self.examined = len(used), sorted({*used[:_COLUMNS], *used[-_COLUMNS:]})
        kinds = {at: Counter(_kind(row[at]) for row in later[-30:]) for at in self.examined}
        self.typed = [at for at, kind in kinds.items() if kind["value"] > 3 * kind["text"]]  # numbers or dates

    def start(self, stated: bool | None, expected: Expected, report: Report) -> tuple[int, bool]:
        """The position of the table's first row, and whether that is a header."""
        known = [len(row) == self.width and any(cell in expected.categories for cell in row) for row in self.rows]
        first = next((at for at, row in enumerate(self.rows) if known[at] or not self._is_title(row)), 0)
        if expected.texts and self.width == 1:  # a text can look like a comment
            first = 0
        if stated is False:
            return first, False
        keys = set(map(key, expected.names))
        if any(map(numbers.looks_like, keys)):  # rows can have some of these too
            if keys <= set(map(key, self.rows[first])):
                return first, True
            keys = {one for one in keys if not numbers.looks_like(one)}
        matches = [len(keys & set(map(key, row))) for row in self.rows[: first + 20]] if keys else [0]
        if max(matches) * 2 > len(keys):
            return matches.index(max(matches)), True
        is_row = not stated and known[first]
        above = range(max(0, first - 1), min(len(self.rows), first + 20))
        names = [at for at in above if self._can_name(at)]
        if names and not is_row:
            best = max(names, key=lambda at: (self._texts(at), not is_comment(self.rows[at]), self._variety(at)))
            before = [at for at in range(first, best) if not self._texts(at) and not self._is_title(self.rows[at])]
            if all(self._filled(self.rows[at]) < min(self.used, 3) for at in before):
                return best, True
        if stated:
            return first, True
        is_header = not is_row and self._is_header(first, expected)
        if not is_header:
            report.notice(f"{self.file} has no header: its columns are numbered from 0 (--param header=true)")
        elif not self._texts(first):
            report.notice(f"{self.file}: line {self.lines[first]} is read as the header (--param header=false)")
        return first, is_header

    def names(self, at: int) -> list[str]:
        """The names in a header, for each column."""
        row, below = [re.sub(r"^'(.+)'$", r"\1", name) for name in self.rows[at]], self.rows[at + 1 :]
        if row[0] == "#" and len(row) == self.width + 1:
            return row[1:]
        if is_comment(row) and not row[0].startswith("# of "):
            row[0] = row[0].lstrip("#/ ")
        while len(row) > self.width and not row[-1]:
            row.pop()
        if len(row) == self.width - 1 and any(one[-1] for one in below):
            labels = [one[0] for one in below]
            if (
                len(labels) >= 5
                and not row[0].lower().endswith("id")
                and labels == [str(number + 1) for number in range(len(labels))]
            ):
                return ["", *row]  # R has no name for the row numbers
        return row

    def has_units(self, at: int) -> bool:
        """Whether a row has only texts above the columns of numbers and dates, and nothing that rows below have."""
        if at + FEW > len(self.rows) or len(self.rows[at]) != self.width or not self._texts(at):
            return False
        row = self.rows[at]
        if any(re.match(r"\W*\d", row[column]) for column in self.typed):
            return False
        texts = [column for column in self.typed if _kind(row[column]) == "text"]
        if any(other[column] == row[column] for other in self.full if other != row for column in texts):
            return False
        others = [row[column] for column in self.examined if column not in self.typed]
        return not any(self._recurs(row).values()) and (self._texts(at) > 1 or not any(others))

    def _is_title(self, row: list[str]) -> bool:
        filled = [cell for cell in row if cell]
        if is_comment(row) or (row[0].startswith("#") and len(row) != self.width):
            return True
        if len(row) != self.width:
            return len(filled) <= max(min(2, self.used - 2), self.used / 2) and _kind(filled[0]) == "text"
        is_detail = len(filled) == 1 or (len(filled) == 2 and self.used > 3 and row.index(filled[1]) < 3)
        return is_detail and self.used > 1 and _kind(filled[0]) == "text" and not any(self._recurs(row).values())

    def _can_name(self, at: int) -> bool:
        row = self.rows[at]
        if self._texts(at) <= sum(_kind(row[column]) == "value" for column in self.typed if column < len(row)):
            return False
        fits = len(row) - (row[0] == "#") == self.width or not is_comment(row)
        return fits and self._variety(at) * 2 > self.used and not all(self._recurs(row).values() or [False])

    def _is_header(self, at: int, expected: Expected) -> bool:
        """For a first row that doesn't have texts above most columns of numbers."""
        row = self.rows[at]
        if len(row) != self.width:
            return any(_kind(cell) == "text" for cell in row)
        if expected.numbers and all(_kind(cell) == "text" and cell.lower() not in ("true", "false") for cell in row):
            return True
        if expected.bare:
            return len(row) > 3 and row == list(map(str, range(len(row)))) and self._numbers_are_names(row)
        recurs = self._recurs(row)
        if recurs and sum(recurs.values()) * 2 >= len(recurs):
            return False
        if not self.typed:
            return len(set(row)) * 2 > self.used and not any(re.search(r"\w@\w+\.|\d-\d+-\d", cell) for cell in row)
        if self._numbers_are_names(row):
            return True
        is_foreign = recurs and not any(recurs.values())
        if self._texts(at) or (is_foreign and all(self._singles(column) == 1 for column in recurs)):
            raise Unreadable(f"{self.file}, line {self.lines[at]} can be a header or a row. Choose with {_ADVICE}")
        return False

    def _numbers_are_names(self, row: list[str]) -> bool:
        """Whether a row counts the columns, as pandas does, or has years or wavelengths in ascending order."""
        plain = re.compile(r"-?\d+\.?\d*")
        own = {at: float(cell) for at, cell in enumerate(row) if plain.fullmatch(cell)}
        values, others = list(own.values()), [one for one in self.full if one is not row]
        if len(own) < 2 or not others or values != sorted(set(values)):
            return False
        start = int(values[0] == 1 and len(row) > 3)
        counts = [row[at] for at in own] == [str(start + at) for at in range(len(own))]
        strange = []
        for at in own.keys() & self.examined:
            cells = [one[at] for one in others if one[at]]
            below = [float(cell) for cell in cells if plain.fullmatch(cell)] or [own[at]]
            margin = 0 if counts and len(own) > 2 else max(below) - min(below)
            is_outside = len(below) >= 10 and not min(below) - margin <= own[at] <= max(below) + margin
            strange.append(is_outside or (counts and sum(map(str.isdecimal, cells)) * 4 < len(cells)))
        if not counts and len(own) > 2 and values[0] > 1800 and values == [values[0] + n for n in range(len(own))]:
            return True
        has_names = any(_kind(row[at]) == "text" for at in self.typed) or not any(self._recurs(row).values() or [True])
        return (counts and (any(strange) or has_names)) or (len(strange) > 1 and all(strange))

    def _texts(self, at: int) -> int:
        """The number of texts that a row has in columns of numbers and dates."""
        row = self.rows[at]
        return sum(_kind(row[column]) == "text" for column in self.typed if column < len(row))

    def _variety(self, at: int) -> int:
        return len({cell for cell in self.rows[at] if cell}) + (not self.rows[at][0])

    def _filled(self, row: list[str]) -> int:
        return sum(map(bool, row))

    def _recurs(self, row: list[str]) -> dict[int, bool]:
        """For each column of categories, whether other rows have this row's text. A repeated header doesn't count."""
        copies = self.full.count(row)
        return {at: counts[row[at]] > copies for at, counts in self._categories.items() if at < len(row) and row[at]}

    def _singles(self, column: int) -> int:
        return sum(times == 1 for times in self._categories[column].values())

    @cached_property
    def _categories(self) -> dict[int, Counter[str]]:
        counts = {at: Counter(row[at] for row in self.full) for at in self.examined if at not in self.typed}
        return {at: found for at, found in counts.items() if len(found) * 2 <= len(self.full)}
