"""The cells of one file, by column, with the line of each row."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any, TypeAlias

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from polyshare.toolkit.data import units
from polyshare.toolkit.data.conventions import Conventions
from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.report import Unreadable, listed

MAX_COLUMNS = 100_000
MAX_CELLS = 2_000_000_000
_FIRST_ROWS = 16  # Python searches so few cells faster than it calls Arrow

Cells: TypeAlias = Any  # a pyarrow.ChunkedArray: of numbers if the format has types, else of strings without nulls
Piece: TypeAlias = tuple[list[Cells], np.ndarray]  # the columns and the line numbers of consecutive rows
Row: TypeAlias = tuple[int, list[str]]  # a line's number and its cells


@dataclass(frozen=True)
class Table:
    """The cells of one file, by column. A column without a name has its position as name: 0, 1, …"""

    file: str
    columns: dict[str, Cells]
    lines: np.ndarray
    separator: str = ""  # empty if the format has numbers of its own
    has_header: bool = True
    unnamed: frozenset[str] = frozenset()  # columns that the header has no name for
    margin: int = 0  # the number of empty columns that followed the last column, in a file without a header
    nominal: frozenset[str] = frozenset()  # columns that the file declares as categories, even if they have numbers
    # If the format has nulls: by column, the lines whose empty cell is an empty text, and not a null.
    empty_texts: Mapping[str, Sequence[int]] | None = field(default=None, compare=False)
    zones: Mapping[str, str] = field(default_factory=dict)  # of the columns whose type states one, as in Parquet
    durations: Mapping[str, str] = field(default_factory=dict)  # likewise the unit, such as ns, that the cells count
    below_header: Sequence[dict[str, str]] = ()  # the skipped rows of units and the like, by column
    doubtful_header: int | None = field(default=None, compare=False)  # the header's line, if it may be a row of data
    hidden_lines: Sequence[int] = field(default=(), compare=False)  # the rows that the sheet hides, as a filter does
    decimal_marks: list[str] = field(default_factory=list, compare=False)  # the cache of cells.numbers
    # Only for rows that a model answers: what the earlier parts of the file have shown.
    conventions: Conventions | None = field(default=None, compare=False)
    # Columns as the file has them, where `columns` has other names or types: arrays of Arrow, or of JSON's values.
    originals: Mapping[str, Any] = field(default_factory=dict, compare=False)

    def __len__(self) -> int:
        return len(self.lines)

    def where(self, row: int, column: str | None = None) -> str:
        """`parcels.csv, line 72, column 'weight'`"""
        place = f"{self.file}, {'line' if self.separator else 'row'} {self.lines[row]}"
        return place if column is None else f"{place}, column {column[:80]!r}"

    def find(self, name: str) -> str | None:
        """The column with this name, else the only one that differs in letter case, spaces and the like.

        The letter case of a unit counts: `power_mW` is not `power_MW`.
        """
        if name in self.columns:
            return name
        similar = [own for own in self._by_key.get(key(name), []) if not units.differ_in_names(own, name)]
        return similar[0] if len(similar) == 1 else None

    def need(self, name: str, advice: str = "") -> str:
        """Like `find`, but raises Unreadable."""
        found = self.find(name)
        if found is None:
            raise Unreadable(f"{self.file} has no column {name[:80]!r}; it has {listed(self.columns, 20)}{advice}")
        return found

    def has_empty_text(self, column: str) -> np.ndarray:
        """For each row, whether the file states an empty text in this column, as opposed to a missing value."""
        return np.isin(self.lines, (self.empty_texts or {}).get(column, []))

    def without(self, rows: np.ndarray) -> Table:
        """The table without the rows at these positions."""
        if not len(rows):
            return self
        kept = np.ones(len(self), bool)
        kept[rows] = False
        mask = pa.array(kept)
        columns = {name: cells.filter(mask) for name, cells in self.columns.items()}
        return replace(self, columns=columns, lines=self.lines[kept], originals={})

    def head(self, count: int | None) -> Table:
        return self.rows(0, count)

    def rows(self, start: int, stop: int | None) -> Table:
        columns = {name: cells[start:stop] for name, cells in self.columns.items()}
        originals = {name: cells[start:stop] for name, cells in self.originals.items()}
        return replace(self, columns=columns, lines=self.lines[start:stop], originals=originals)

    def take(self, rows: np.ndarray) -> Table:
        """The rows at these positions."""
        if len(rows) and (np.diff(rows) == 1).all():  # a slice copies nothing
            return self.rows(rows[0], rows[-1] + 1)
        columns = {name: cells.take(rows) for name, cells in self.columns.items()}
        originals = {name: cells.take(rows) for name, cells in self.originals.items()}
        return replace(self, columns=columns, lines=self.lines[rows], originals=originals)

    def original(self, name: str) -> tuple[str, Any]:
        """The name and the unchanged cells of a column. Raises Unreadable if there is none."""
        everything = replace(self, columns={**self.columns, **self.originals})
        own = everything.need(name)
        return own, everything.columns[own]

    def padded(self, width: int) -> Table:
        """The table widened to `width` by the empty columns of its margin. It is unchanged if there are too few."""
        if not len(self.columns) < width <= len(self.columns) + self.margin:
            return self
        empty = {str(at): pa.chunked_array([pa.repeat("", len(self))]) for at in range(len(self.columns), width)}
        return replace(self, columns=self.columns | empty)

    def renamed(self, names: Sequence[str]) -> Table:
        columns = dict(zip(names, self.columns.values(), strict=True))
        pairs = zip(names, self.columns, strict=True)
        durations = {new: self.durations[old] for new, old in pairs if old in self.durations}
        return replace(self, columns=columns, durations=durations, originals={**self.columns, **self.originals})

    @cached_property
    def _by_key(self) -> dict[str, list[str]]:
        found: dict[str, list[str]] = {}
        for name in self.columns:
            found.setdefault(key(name), []).append(name)
        return found


def check_size(file: str, rows: int, columns: int) -> None:
    """Raises Unreadable if a table is over the limits."""
    if columns > MAX_COLUMNS:
        raise Unreadable(f"{file} has {columns:,} columns; the limit is {MAX_COLUMNS:,}. Save wider data as .npz")
    if rows * columns > MAX_CELLS:
        raise Unreadable(f"{file} has {rows * columns:,} cells; the limit is {MAX_CELLS:,}")


def columns_of(rows: Iterable[Row], width: int) -> tuple[list[Cells], np.ndarray]:
    """The columns and line numbers of rows that have `width` cells each."""
    batches = []  # the cells of each are joined column by column, because an array for each column is slow
    lines: list[int] = []
    rows = iter(rows)
    while batch := list(itertools.islice(rows, 500)):
        lines += [line for line, _ in batch]
        by_column = itertools.chain.from_iterable(zip(*(cells for _, cells in batch), strict=True))
        batches.append((pa.table([pa.array(list(by_column), pa.string())], ["cells"])[0], len(batch)))

    def column(at: int) -> Cells:
        slices = [joined.slice(at * count, count) for joined, count in batches]
        if len(slices) == 1:
            return slices[0]
        return pa.chunked_array([chunk for cells in slices for chunk in cells.chunks], pa.string())

    return list(map(column, range(width))), np.array(lines, np.int64)


def as_text(value: object) -> str:
    """A typed value as a clean text file has it."""
    if type(value) is str:
        return value
    if isinstance(value, float):
        digits, mark, exponent = str(value).partition("e")
        if digits[-4:-3] == "." and 1 <= abs(float(digits)) < 1000:
            return f"{digits}0{mark}{exponent}"  # 1.234 could be over a thousand
    return "" if value is None else str(value)


def texts(cells: Cells) -> Cells:
    """A column as strings."""
    return cells if cells.type == pa.string() else cells.cast(pa.string()).fill_null("")


def distinct(cells: Cells) -> tuple[Any, np.ndarray]:
    """The different texts of a column as an Arrow array, and for each row the position of its text there."""
    encoded = texts(cells).dictionary_encode().combine_chunks()
    return encoded.dictionary, encoded.indices.to_numpy()


def first_with(cells: Cells, character: str) -> int:
    """The first row of a column of strings that has this character, or -1."""
    for row, text in enumerate(cells[:_FIRST_ROWS].to_pylist()):
        if character in text:
            return row
    buffers = (bytes(chunk.buffers()[2] or b"") for chunk in cells.chunks)  # far faster to search than each cell
    if len(cells) <= _FIRST_ROWS or not any(character.encode() in buffer for buffer in buffers):
        return -1
    return int(pc.index(pc.match_substring(cells, character), True).as_py())


def flags(array: Any) -> np.ndarray:
    """Arrow's booleans as numpy's."""
    return np.array(array.to_numpy(zero_copy_only=False), bool)
