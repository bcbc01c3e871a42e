"""The names and types of a table's columns, without any of its cells."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from polyshare.toolkit.data.cells import numbers
from polyshare.toolkit.data.files import formats, sources
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.training import inference

_ROWS = 10_000  # the first rows of the table, which decide the types


def describe_columns(path: Path, parameters: Mapping[str, str]) -> dict[str, str]:
    """Each column's type: number, date, time or text. Raises Unreadable."""
    options, report = Options.of(parameters), ReadingReport()
    source, *_ = sources.find_sources(path, path.name)
    table = formats.read(source, options, report, most=_ROWS)
    return {name: _type(table, name, options, report) for name in table.columns}


def _type(table: Table, name: str, options: Options, report: ReadingReport) -> str:
    column = numbers.read(table, name, options)
    if inference.has_digit_dates([table], name, column.values, options):
        return "date"
    if inference.is_numeric([table], name, [column], options, report):
        return "number"
    if inference.has_dates([table], name, options):
        return "date"
    if inference.has_times([table], name, options):
        return "time"
    return "text"
