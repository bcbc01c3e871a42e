"""Counts the rows of a dataset that contain certain values, with the cells parsed as the trainers parse them.

After a training, the runner uses these counts to check whether a model's files reveal values of the data's rows.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from polyshare.toolkit.data import layout
from polyshare.toolkit.data.cells import numbers
from polyshare.toolkit.data.files import formats, parts
from polyshare.toolkit.data.files.charsets import OtherCharset, decode_text
from polyshare.toolkit.data.files.header import Expected
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.names import is_placeholder
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable
from polyshare.toolkit.data.table import Cells, Table, flags, texts

__all__ = [
    "Arrays",
    "RowCounts",
    "OtherCharset",
    "TablePart",
    "WantedValues",
    "beginnings",
    "rows_of_documents",
    "read_text_rows",
]

_OF_CELLS = ("charset", "sheet", "separator", "skip", "header", "decimal")  # the parameters that decide the cells
_ARRAY_CELLS = 4_000_000  # that are compared at once
_BETWEEN_WORDS = r"[^\pL\pN]+"


class WantedValues(NamedTuple):
    """The values to search for: whole cells and single words, both normalised by `fold`, and numbers in float32."""

    texts: list[str]
    numbers: list[float]
    words: list[str]
    fold: Callable[[str], str]


class RowCounts(NamedTuple):
    """The number of rows with each wanted value."""

    texts: Counter[str]
    numbers: Counter[float]
    words: Counter[str]


def read_text_rows(source: Source, parameters: Mapping[str, str]) -> Iterator[TablePart | Arrays]:
    """A file's rows in parts. Of a workbook, it reads all sheets, unless a parameter chooses one.

    The `parameters` can be a program's, so those that the loader would refuse are ignored. Raises Unreadable.
    """
    if source.suffix in layout.ARRAYS:
        yield from map(Arrays, formats.arrays(source).values())
        return
    options = replace(_options(parameters), originals=True)
    for sheet in _sheets(source, options):
        for table in parts.read(source, replace(options, sheet=sheet), ReadingReport(), Expected()):
            yield TablePart(table, options)


def beginnings(source: Source, charset: str | None) -> list[TablePart]:
    """The first part of each table in a file, which is in Unicode or else in `charset`. Raises Unreadable."""
    try:
        return _beginnings(source, Options(originals=True))
    except OtherCharset:
        return _beginnings(source, replace(_options({"charset": charset or ""}), originals=True))


def rows_of_documents(documents: Collection[bytes], parameters: Mapping[str, str]) -> TablePart:
    """Make a table with one row for each text document. Raises Unreadable."""
    options = _options(parameters)
    cells = [decode_text("a document", document, options.charset) for document in documents]
    table = Table("documents", {"0": pa.chunked_array([cells], pa.string())}, np.arange(len(cells)), has_header=False)
    return TablePart(table, options)


@dataclass(frozen=True)
class TablePart:
    """Consecutive rows of a table."""

    _table: Table
    _options: Options

    def __len__(self) -> int:
        return len(self._table)

    @property
    def width(self) -> int:
        return len(self._table.columns)

    @property
    def names(self) -> list[str]:
        """The names of the columns that have a name."""
        return [name for name in self._table.columns if self._table.has_header and not is_placeholder(name)]

    @property
    def is_whole(self) -> bool:
        """Whether this part has all columns of its file. The loader leaves out columns of lists."""
        return len(self._table.originals) <= self.width

    def first_rows(self, count: int) -> list[list[str | float]]:
        """By column, the cells of the first rows that are not empty. A cell is a float if it parses as a number."""
        head = self._table.head(count)
        columns = []
        for name, cells in head.columns.items():
            pairs = zip(texts(cells).to_pylist(), self._readings(head, name)[0].tolist(), strict=True)
            columns.append([text if math.isnan(number) else number for text, number in pairs if text.strip()])
        return columns

    def count(self, wanted: WantedValues) -> RowCounts:
        cells, values, words = _Tally(wanted.texts), _Tally(wanted.numbers), _Tally(wanted.words)
        for name, column in self._table.columns.items():
            if wanted.numbers:
                for reading in self._readings(self._table, name):
                    values.add_numbers(reading[:, None])
            if wanted.words or (wanted.texts and column.type == pa.string()):
                folded = _folded(texts(column), wanted.fold)
                cells.add_texts(folded, np.arange(len(folded)))
                _add_words(words, folded, wanted.words)
        return RowCounts(cells.rows(), values.rows(), words.rows())

    def _readings(self, table: Table, name: str) -> list[np.ndarray]:
        """A column's numbers: one array, or two if its decimal mark is ambiguous, as a program can have used either."""
        found = numbers.read(table, name, self._options)
        if found.ambiguous is None:
            return [found.values]
        alone = replace(table, conventions=None)
        return [numbers.read(alone, name, replace(self._options, decimal=mark)).values for mark in ".,"]


@dataclass(frozen=True)
class Arrays:
    """An array whose first axis counts the rows. It has the members of a `TablePart` that counting needs."""

    _array: np.ndarray
    names = ()
    is_whole = True

    def __len__(self) -> int:
        return self._array.size // (self.width or 1)

    @property
    def width(self) -> int:
        return math.prod(self._array.shape[1:])

    def count(self, wanted: WantedValues) -> RowCounts:
        cells, values, words = _Tally(wanted.texts), _Tally(wanted.numbers), _Tally(wanted.words)
        rows = self._array.reshape(-1, self.width or 1)
        if rows.dtype.kind in "US":
            for column in rows.T:
                folded = _folded(pa.chunked_array([column.astype(str).tolist()], pa.string()), wanted.fold)
                cells.add_texts(folded, np.arange(len(folded)))
                _add_words(words, folded, wanted.words)
        elif wanted.numbers:
            step = _ARRAY_CELLS // rows.shape[1] + 1
            for start in range(0, len(rows), step):
                values.add_numbers(rows[start : start + step], start)
        return RowCounts(cells.rows(), values.rows(), words.rows())


class _Tally:
    """Counts each row once for a value, even if several of its cells have the value."""

    def __init__(self, wanted: Collection[Any]) -> None:
        self._wanted = sorted(wanted)
        self._pairs = [np.zeros(0, np.int64)]  # of a row and a value's position, as one number
        self._as_array: Any = None

    def add_numbers(self, rows: np.ndarray, first: int = 0) -> None:
        if self._as_array is None:
            self._as_array = pa.array(self._wanted, pa.float32())
        with np.errstate(over="ignore"):
            cells = pa.array(rows.astype(np.float32).ravel() + np.float32(0))  # the sum turns -0.0 into 0.0
        found, positions = self._find(cells)
        self._add(first + found // rows.shape[1], positions)

    def add_texts(self, cells: Any, rows: np.ndarray) -> None:
        if self._as_array is None:
            self._as_array = pa.array(self._wanted, pa.string())
        found, positions = self._find(cells)
        self._add(rows[found], positions)

    def rows(self) -> Counter[Any]:
        counts = np.bincount(np.unique(np.concatenate(self._pairs)) % max(len(self._wanted), 1))
        return Counter({self._wanted[at]: int(counts[at]) for at in np.flatnonzero(counts)})

    def _find(self, cells: Any) -> tuple[np.ndarray, np.ndarray]:
        """The cells that have a wanted value, and the position of each one's value."""
        positions = pc.index_in(cells, self._as_array)
        return np.flatnonzero(flags(positions.is_valid())), positions.drop_null().to_numpy()

    def _add(self, rows: np.ndarray, positions: np.ndarray) -> None:
        self._pairs.append(rows.astype(np.int64) * len(self._wanted) + positions)


def _folded(cells: Cells, fold: Callable[[str], str]) -> Any:
    """The cells normalised by `fold`. Arrow does that for ASCII; it folds other texts differently from Python."""
    joined = cells.combine_chunks()
    if pc.all(pc.string_is_ascii(joined)).as_py():
        return pc.ascii_lower(pc.ascii_trim_whitespace(joined))
    encoded = joined.dictionary_encode()
    return pa.array([fold(text) for text in encoded.dictionary.to_pylist()], pa.string()).take(encoded.indices)


def _add_words(tally: _Tally, folded: Any, wanted: Collection[str]) -> None:
    """Count the words of these cells.

    Splitting is slow, so cells without letters are split only if a wanted word has no letters either.
    """
    if not wanted:
        return
    rows = np.arange(len(folded))
    if not any(map(str.isnumeric, wanted)):
        rows = np.flatnonzero(flags(pc.utf8_is_lower(folded)) | ~flags(pc.string_is_ascii(folded)))
    words = pc.split_pattern_regex(folded.take(rows), _BETWEEN_WORDS)
    tally.add_texts(words.flatten(), rows[pc.list_parent_indices(words).to_numpy()])


def _beginnings(source: Source, options: Options) -> list[TablePart]:
    by_sheet = (replace(options, sheet=sheet) for sheet in _sheets(source, options))
    return [TablePart(next(parts.read(source, own, ReadingReport(), Expected())), options) for own in by_sheet]


def _options(parameters: Mapping[str, str]) -> Options:
    stated = {name: text for name, text in parameters.items() if name in _OF_CELLS and _is_valid(name, text)}
    return Options.of(stated)


def _is_valid(name: str, text: str) -> bool:
    try:
        Options.of({name: text})
    except Unreadable:
        return False
    return True


def _sheets(source: Source, options: Options) -> list[str | None]:
    with source.unpacked() as file:
        is_workbook = formats.binary_format(source, file.read(formats.START)) == "xlsx"
    if options.sheet or not is_workbook:
        return [options.sheet]
    from polyshare.toolkit.data.files import sheets  # late: openpyxl is slow to import

    return [*sheets.titles(source.name, source.read())]
