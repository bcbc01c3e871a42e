"""Finds the tables among a model's files, and decides whether they contain rows of the training data.

A table counts as such rows, unless its rows are about something else, such as columns, words or epochs.
"""

from __future__ import annotations

import codecs
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import pairwise
from pathlib import Path

from polyshare.core.domain.channels import EXAMPLES
from polyshare.core.domain.row_values import is_named_as_table
from polyshare.core.domain.saved import OBSERVED
from polyshare.runner.jobs.row_search import files
from polyshare.runner.jobs.row_search.data import Data
from polyshare.runner.jobs.row_search.suspects import (
    MANY,
    UNREAD,
    SuspectValues,
    are_codes,
    of_collection,
    telling_cells,
)
from polyshare.runner.jobs.row_search.values import COMMON_ROWS, Value, Word, value_of
from polyshare.toolkit.model_files import content
from polyshare.toolkit.model_files.formats import format_of
from polyshare.toolkit.tables import Source

Column = Sequence[str | float]

_ROWS = 1000  # of a table, which are compared with the data
_HEAD = 4096  # bytes that show whether a file can be a table
_LEAST_NAMES = 2  # of the data's columns; one name, such as id, is in many tables by chance
_READ_BINARIES = (b"PAR1", content.ZIP)
_UNREAD_BINARIES = (b"ARROW1", b"SQLite format 3\0", b"\xd0\xcf\x11\xe0")  # Feather, SQLite and old Excel files
_WIDE_TEXTS = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)
_SEVERAL_CELLS = re.compile(rb"\S[\s,;|]+\S")


@dataclass(frozen=True)
class TableHead:
    """The first rows of a table. A file that is not `named_as_table`, such as a .txt file, can be anything."""

    names: Sequence[str]
    columns: Sequence[Column]
    rows: int
    named_as_table: bool

    @cached_property
    def values(self) -> set[Value]:
        """The values that must be counted in the data before `has_rows` is called."""
        words = {Word(value) for key in self._keys for value in key if isinstance(value, str) and value.isalnum()}
        return words.union(*self._telling, *self._keys)

    def suspects(self) -> Iterator[SuspectValues]:
        """The values that count if the table has no rows of the data, such as the rare words of a vocabulary."""
        for column in self.columns:
            if not are_codes(column):
                yield from of_collection([cell for cell in column if telling_cells([cell])])

    def has_rows(self, data: Data) -> bool:
        if self._is_list:
            return False
        if any(data.may_have_given(values) for values in self._telling):
            return True
        if any(_is_summary(key, data) for key in self._keys):
            return False
        if len(data.names.intersection(map(value_of, self.names))) >= _LEAST_NAMES:
            return True
        return self.named_as_table and self.rows >= MANY and not self._counts_steps

    @property
    def _is_list(self) -> bool:
        """Whether it only lists or numbers some items, such as labels."""
        return sum(not self._numbers_rows(column) for column in self.columns) <= 1

    @property
    def _counts_steps(self) -> bool:
        """Whether the first column counts upwards in equal steps, like the epochs of a training's history."""
        counts = [cell for cell in self.columns[0] if isinstance(cell, float) and cell.is_integer()]
        steps = {later - earlier for earlier, later in pairwise(counts)} - {0}
        return len(counts) == self.rows and len(steps) == 1 and 0 <= counts[0] <= min(steps)

    @cached_property
    def _telling(self) -> list[frozenset[Value]]:
        """The values of each column that would not equal a cell of the data by chance.

        The header counts as a column too, because a table can have a column for each person.
        """
        return [telling_cells(cells) for cells in (self.names, *self.columns) if not are_codes(cells)]

    @cached_property
    def _keys(self) -> list[set[Value]]:
        """The values of each column that has a different text in every row."""
        distinct = ({value_of(cell) for cell in column if isinstance(cell, str)} for column in self.columns)
        return [set(values) for values in distinct if len(values) == self.rows]

    def _numbers_rows(self, column: Column) -> bool:
        return are_codes(column) and len(set(column)) == self.rows


def tables_in(file: Path, path: str, charset: str | None) -> Iterator[TableHead | SuspectValues]:
    """The tables in a model's file, or a suspect for one that can't be read. `charset` is that of the data."""
    is_description = file.name == "signature.json" or f"/{OBSERVED}/" in f"/{path}"
    is_example = f"/{EXAMPLES}" in f"/{path}"  # its path is a finding already
    if is_description or is_example or format_of(file) is not None:
        return
    for source in filter(files.has_cells, files.members_or_itself(Source(path, file))):
        try:
            yield from _of_source(source, charset)
        except Exception:  # a file can have any content, and an image can lack the parser
            yield UNREAD


def _of_source(packed: Source, charset: str | None) -> Iterator[TableHead | SuspectValues]:
    named_as_table = is_named_as_table(packed.name)
    source = files.unpacked(packed)
    with source.unpacked() as file:
        head = file.read(_HEAD)
    if head.startswith(_UNREAD_BINARIES):
        yield UNREAD
        return
    is_text = b"\0" not in head and _SEVERAL_CELLS.search(head) is not None
    if not (named_as_table or is_text or head.startswith((*_READ_BINARIES, *_WIDE_TEXTS))):
        return
    from polyshare.toolkit.tables import TABLES, OtherCharset, beginnings, rank_table  # late: they are slow to import

    try:
        parts = beginnings(source, charset)
    except OtherCharset:
        if rank_table(source) < len(TABLES):
            yield UNREAD
        return
    except Exception:  # most texts are no tables
        if named_as_table or head.startswith(b"PAR1"):
            yield UNREAD
        return
    for part in parts:
        if named_as_table and not part.is_whole:
            yield UNREAD
        is_object = len(part) == 1 and head.lstrip().startswith(b"{")  # the parser takes any JSON object for a row
        if named_as_table or not is_object:
            yield TableHead(part.names, part.first_rows(_ROWS), min(len(part), _ROWS), named_as_table)


def _is_summary(key: set[Value], data: Data) -> bool:
    """Whether each row is about a column of the data, a common category, or a word."""
    return all(value in data.names or data.rows[value] >= COMMON_ROWS or data.rows[Word(str(value))] for value in key)
