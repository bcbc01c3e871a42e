"""The rows of a table of any format, with a text for each cell."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from polyshare.toolkit.data.files import parts
from polyshare.toolkit.data.files.header import Expected
from polyshare.toolkit.data.files.sources import BEGINNING, Source
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport
from polyshare.toolkit.data.table import texts


def read(name: str, content: bytes, charset: str | None) -> Iterator[Sequence[str]]:
    """The columns' names come first. Raises Unreadable."""
    options = Options(charset=charset)
    tables = parts.read(Source.in_memory(name, content), options, ReadingReport(), Expected(), BEGINNING)
    for number, table in enumerate(tables):
        if number == 0:
            yield list(table.columns)
        yield from zip(*(texts(cells).to_pylist() for cells in table.columns.values()), strict=True)
