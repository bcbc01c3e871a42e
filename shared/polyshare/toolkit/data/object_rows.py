"""Holds rows whose cells are Python's values, such as the rows of a JSON request for a prediction.

A number, a date or a missing value among these has only one meaning, so it is used as it is. Only texts that stand for
something else, such as "3,5", go to the parsers of text cells.
"""

from __future__ import annotations

import datetime
import decimal
import itertools
import math
import uuid
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any, TypeAlias, cast

import numpy as np
import pyarrow as pa

from polyshare.toolkit.data.cells import numbers
from polyshare.toolkit.data.conventions import Conventions
from polyshare.toolkit.data.files import records
from polyshare.toolkit.data.files.sources import naming
from polyshare.toolkit.data.report import ReadingReport, Unreadable
from polyshare.toolkit.data.table import Table, as_text, distinct

CELLS = (str, int, float, type(None), decimal.Decimal, datetime.date, datetime.time, datetime.timedelta, uuid.UUID)
_MAX_BITS = 1023  # of a whole number, so that a float can hold it


@dataclass(slots=True)
class ObjectRows:
    """Rows as dicts. A row can lack some of the `names`. Such a cell is missing, like None and NaN."""

    file: str
    names: tuple[str, ...]
    cells: Sequence[dict[str, Any]]  # of each row
    has_header: bool = True  # else the names are positions
    first: int = 1  # the number of the first row
    _decimal_marks: list[str] = field(default_factory=list, init=False, compare=False)  # the cache of `decimal_mark`

    @classmethod
    def of(cls, file: str, cells: Sequence[dict[str, Any]]) -> ObjectRows:
        """Wrap these rows.

        The columns have the order of the longest row; names that it lacks come first, as for JSON.
        """
        if len(cells) == 1:
            return cls(file, tuple(cells[0]), cells)
        longest = max(cells, key=len)
        if len(set().union(*cells)) == len(longest):
            return cls(file, tuple(longest), cells)
        others = [name for name in dict.fromkeys(itertools.chain(*cells)) if name not in longest]
        return cls(file, (*others, *longest), cells)

    def __len__(self) -> int:
        return len(self.cells)

    @property
    def lines(self) -> Sequence[int]:
        return range(self.first, self.first + len(self.cells))

    def where(self, row: int, column: str | None = None) -> str:
        """`the table, row 72, column 'weight'`"""
        place = f"{self.file}, row {self.first + row}"
        return place if column is None else f"{place}, column {column[:80]!r}"

    def rows(self, start: int, stop: int) -> ObjectRows:
        return replace(self, cells=self.cells[start:stop], first=self.first + start)

    def renamed(self, names: Sequence[str]) -> ObjectRows:
        cells = [dict(zip(names, map(row.get, self.names), strict=True)) for row in self.cells]
        return replace(self, names=tuple(names), cells=cells)

    def column(self, name: str) -> list[Any]:
        """The cells of a column, with None for each missing one. Raises Unreadable if a table can't hold a cell."""
        found: list[Any] = []
        for row in self.cells:
            cell = row.get(name)
            if problem := _problem(cell):
                raise Unreadable(f"{self.where(len(found), name)} {problem}")
            found.append(None if _is_nan(cell) else cell)
        return found

    def has_empty_text(self, column: str) -> np.ndarray:
        """For each row, whether it has an empty text in this column, as opposed to a missing value."""
        return np.array([cell == "" for cell in self.column(column)])

    def table(self, name: str) -> Table:
        """One column as a table of texts. Raises Unreadable."""
        cells = pa.chunked_array([list(map(as_text, self.column(name)))], pa.string())
        return Table(self.file, {name: cells}, np.array(self.lines), conventions=Conventions(), empty_texts={})

    def decimal_mark(self) -> str:
        """The decimal mark that the first rows show in any column; empty if they show none, or both."""
        if not self._decimal_marks:
            cells = itertools.chain.from_iterable(map(dict.values, self.cells[: numbers.SAMPLE]))
            texts = [as_text(cell) for cell in cells if isinstance(cell, str | float) and not _problem(cell)]
            self._decimal_marks.append(numbers.mark_in(pa.array(texts, pa.string())))
        return self._decimal_marks[0]

    def whole_table(self, report: ReadingReport, *, originals: bool = False) -> Table:
        """All columns as a table of texts, except those with lists. Raises Unreadable."""
        rows = ({name: None if _is_nan(cell) else cell for name, cell in row.items()} for row in self.cells)
        with naming(self.file):
            found = records.of_rows(self.file, enumerate(rows, self.first), report, originals=originals)
        return replace(found, has_header=self.has_header)


Rows: TypeAlias = Table | ObjectRows


def texts_of(rows: Rows, name: str) -> tuple[list[str], Sequence[int]]:
    """The different texts of a column, and for each row the position of its text. A missing value is empty."""
    if isinstance(rows, Table):
        values, codes = distinct(rows.columns[name])
        return values.to_pylist(), cast(Sequence[int], codes)
    positions: dict[str, int] = {}
    found = [positions.setdefault(as_text(cell), len(positions)) for cell in rows.column(name)]
    return list(positions), found


def _is_nan(cell: object) -> bool:
    return isinstance(cell, float) and math.isnan(cell)


def _problem(cell: object) -> str | None:
    if isinstance(cell, str):
        is_unicode = cell.isascii() or cell.encode(errors="replace").decode() == cell
        return None if is_unicode else "is not valid Unicode: it has a lone surrogate"
    if isinstance(cell, int) and cell.bit_length() > _MAX_BITS:
        return "is too large a number"
    if not isinstance(cell, CELLS):
        return f"is a {type(cell).__name__}, not a number, a text or a date"
    return None
