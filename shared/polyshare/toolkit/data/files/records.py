"""Loads tables whose values have types: Parquet, JSON, and columns in memory."""

from __future__ import annotations

import functools
import io
import itertools
import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import IO, Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from polyshare.toolkit.data.files import blocks, delimited, documents, grid, header, timestamps
from polyshare.toolkit.data.files.charsets import Text
from polyshare.toolkit.data.files.sources import Bytes, check_unpacked
from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable
from polyshare.toolkit.data.table import Cells, Table, as_text, check_size, flags

_BATCH = 2000  # JSON rows that are converted at once
_CACHED_NAMES = 4096
_PARQUET_BUFFER = 64 * 1024  # bytes of each column; without it, a whole row group is read at once
_STRINGS = (pa.string(), pa.large_string(), pa.string_view())
_RARE_SHARE = 0.5  # a field is rare if a smaller share of the rows has a value for it


def of_parquet(file: str, data: Bytes, report: ReadingReport, most: int | None) -> Table:
    parquet = _open_parquet(file, pa.BufferReader(pa.py_buffer(data)), len(data))
    found = parquet.read() if most is None else pa.Table.from_batches([next(parquet.iter_batches(most))])
    return of_arrow(file, found.replace_schema_metadata(parquet.schema_arrow.metadata), report)


def parquet_parts(file: str, opened: IO[bytes], options: Options, report: ReadingReport, size: int) -> Iterator[Table]:
    """The rows of a Parquet file, in parts of about `size` bytes of numbers."""
    parquet = _open_parquet(file, opened, opened.seek(0, io.SEEK_END), buffer_size=_PARQUET_BUFFER, pre_buffer=False)
    rows, first = max(header.ROWS, size // (8 * parquet.metadata.num_columns)), 1
    for batch in parquet.iter_batches(rows, use_threads=False):
        found = pa.Table.from_batches([batch]).replace_schema_metadata(parquet.schema_arrow.metadata)
        yield of_arrow(file, found, report, first, originals=options.originals)
        first += len(batch)


def _open_parquet(file: str, opened: Any, size: int, **options: Any) -> Any:
    import pyarrow.parquet  # late: it is slow to import, and only this format needs it

    parquet = pyarrow.parquet.ParquetFile(opened, **options)
    about = parquet.metadata
    check_size(file, about.num_rows, about.num_columns)
    check_unpacked(file, sum(about.row_group(at).total_byte_size for at in range(about.num_row_groups)), size)
    if not about.num_rows:
        raise Unreadable(f"{file} has no rows")
    return parquet


def of_arrow(file: str, found: Any, report: ReadingReport, first: int = 1, *, originals: bool = False) -> Table:
    """Convert a table of Arrow. `first` is the number of its first row. `originals` also keeps the typed columns."""
    index = (found.schema.pandas_metadata or {}).get("index_columns", [])
    while any(pa.types.is_struct(kind) for kind in found.schema.types):
        found = found.flatten()
    pairs = zip(found.column_names, map(_cells, found.columns), strict=True)
    columns = sorted(pairs, key=lambda pair: pair[0] not in index)  # pandas stores its index last
    empty = {name: _empty_rows(column) + first for name, column in zip(found.column_names, found.columns, strict=True)}
    table = _table(file, columns, np.arange(first, first + len(found)), report, empty)
    table = replace(table, zones=timestamps.zones_of(found.schema), durations=timestamps.durations_of(found.schema))
    if not originals:
        return table
    return replace(table, originals=dict(zip(found.column_names, map(_decoded, found.columns), strict=True)))


def of_json(
    file: str, text: Any, report: ReadingReport, expected: header.Expected, most: int | None, *, originals: bool = False
) -> Table:
    """JSON Lines, or a JSON document with rows or columns."""
    rows: Iterable[tuple[int, Any]]
    if not len(text):
        raise Unreadable(f"{file} is empty")
    is_column = _among(expected.names)
    if has_lines(text):
        rows = _parsed(file, _filled_lines(file, text))
    else:
        document = parse(file, bytes(text))
        is_one_row = expected.every_row and documents.is_message(document, expected.names, is_column)
        rows = enumerate([document] if is_one_row else documents.of_any_form(document, is_column).rows, 1)
    return of_rows(file, itertools.islice(rows, most), report, is_column=is_column, originals=originals)


def json_parts(
    file: str, text: Text, options: Options, report: ReadingReport, expected: header.Expected, size: int
) -> Iterator[Table]:
    """JSON Lines in parts of about `size` characters. A first pass finds the fields, which any row can lack."""
    is_column = _among(expected.names)
    fields: dict[str, Any] = {}
    for line, row in _parsed(file, _filled_lines(file, text)):
        if not isinstance(row, dict) or not row.keys() <= fields.keys():
            fields |= dict.fromkeys(_flat(file, line, row, is_column))
            check_size(file, 1, len(fields))
    lines = _filled_lines(file, text)
    while some := delimited.take(lines, size, lambda numbered: len(numbered[1])):
        rows = _parsed(file, some)
        yield of_rows(file, rows, report, list(fields), is_column=is_column, originals=options.originals)


def _among(names: Iterable[str]) -> documents.IsColumn:
    keys = frozenset(map(key, names))
    return functools.lru_cache(_CACHED_NAMES)(lambda name: key(name) in keys)


def _filled_lines(file: str, text: Any) -> Iterator[tuple[int, str]]:
    return ((number, line) for number, line in enumerate(blocks.lines(file, text), 1) if line.strip())


def _parsed(file: str, lines: Iterable[tuple[int, str]]) -> Iterator[tuple[int, Any]]:
    return ((number, parse(file, line, number)) for number, line in lines)


def of_frame(file: str, frame: Any, report: ReadingReport) -> Table:
    """Convert a DataFrame of pandas."""
    columns = []
    empty = {}
    for name, series in frame.items():
        cells = _of_series(series)
        empty[str(name)] = _empty_rows(cells) + 1
        columns.append((str(name), _cells(cells)))
    return _table(file, columns, np.arange(1, len(frame) + 1), report, empty)


def _of_series(series: Any) -> Cells:
    """A column of pandas as numbers or strings, with nulls."""
    if series.dtype.name.startswith("Sparse"):
        series = series.sparse.to_dense()
    if series.dtype.kind in "fiu":
        return pa.table([pa.array(series)], ["cells"])[0]
    if series.dtype == object or series.dtype == "string":
        with suppress(pa.ArrowInvalid, pa.ArrowTypeError, OverflowError):  # unless it has values of several types
            cells = pa.table([pa.array(series)], ["cells"])[0]
            if cells.type in _STRINGS:
                return cells
        values = zip(series, series.isna(), strict=True)
        return pa.chunked_array([[None if is_missing else as_text(one) for one, is_missing in values]], pa.string())
    codes, distinct = series.factorize()
    texts = pa.array(list(map(as_text, distinct)), pa.string())
    return pa.chunked_array([texts.take(pa.array(codes, mask=codes < 0))])


def parse(file: str, text: str | bytes, line: int = 1) -> Any:
    """Parse a whole JSON document, given as bytes, or the one `line` of JSON Lines, given as a string."""
    try:
        return json.loads(text)
    except json.JSONDecodeError as error:
        if isinstance(text, bytes):
            line += error.lineno - 1
        raise Unreadable(
            f"{file} can't be read: line {line}, column {error.colno} is not JSON ({error.msg})"
        ) from error


def has_lines(text: Any) -> bool:
    """Whether a text is JSON Lines: its first line is a whole document, and more lines follow."""
    first, *rest = bytes(text[: blocks.MAX_LINE]).strip().replace(b"\r", b"\n", 1).split(b"\n", 1)
    try:
        return bool(rest) and json.loads(first) is not None
    except ValueError:
        return False


def of_rows(
    file: str,
    rows: Iterator[tuple[int, Any]],
    report: ReadingReport,
    fields: Sequence[str] = (),
    *,
    is_column: documents.IsColumn = documents.no_column,
    originals: bool = False,
) -> Table:
    """Make a table from pairs of a row's number and its JSON object. Raises ValueError.

    `fields` are the columns in their order, if they are known.
    """
    chunks: dict[str, list[Any]] = {name: [] for name in fields}
    kept: list[dict[str, Any]] = []
    nested: set[str] = set()
    empty: dict[str, list[int]] = {}  # the lines with an empty text
    lines: list[int] = []
    first: list[str] = []  # the fields of the first row
    longest: list[str] = []  # the fields of the longest row
    stated = 0  # the number of values that the rows have
    while batch := list(itertools.islice(rows, _BATCH)):
        flat = [_flat(file, line, row, is_column) for line, row in batch]
        if not lines:
            first = list(flat[0])
        longest = max([longest, *map(list, flat)], key=len)
        known = dict.fromkeys(itertools.chain(chunks, *flat))
        check_size(file, len(lines) + len(batch), len(known))
        stated += sum(map(len, flat))
        documents.check_density((len(lines) + len(batch)) * len(known), stated)
        for name in known:
            values = [row.get(name) for row in flat]
            if list in set(map(type, values)):
                nested.add(name)
            if "" in values:
                empty.setdefault(name, []).extend(batch[at][0] for at, value in enumerate(values) if value == "")
            if name not in chunks:
                chunks[name] = [pa.repeat("", len(lines))]
            chunks[name].append(pa.array(list(map(as_text, values)), pa.string()))
        lines += [line for line, _ in batch]
        if originals:
            kept += flat
    if not lines:
        raise Unreadable(f"{file} has no rows")
    cells = {name: pa.chunked_array(parts) for name, parts in chunks.items()}
    order = fields or _field_order(cells, first, longest)
    columns = [(name, None if name in nested else cells[name]) for name in order]
    return replace(_table(file, columns, np.array(lines), report, empty), originals=_by_column(kept, order))


def _by_column(rows: Sequence[dict[str, Any]], names: Sequence[str]) -> dict[str, np.ndarray]:
    if not rows:
        return {}
    return {name: np.fromiter((row.get(name) for row in rows), object) for name in names}


def _field_order(columns: dict[str, Cells], first: list[str], longest: list[str]) -> list[str]:
    """The order of the columns, from the fields of the `first` and of the `longest` row.

    The longest row gives the order, so that a field keeps its place even if the first rows lack it. The last column is
    the default target. Therefore fields that this row lacks go to the front, and so do rare fields at its end.
    """
    in_longest = set(longest)
    elsewhere = [name for name in columns if name not in in_longest]
    trailing = []
    if first and first[-1] in longest:
        trailing = longest[longest.index(first[-1]) + 1 :]
    optional = {*elsewhere, *trailing}
    rare = [name for name, cells in columns.items() if name in optional and _is_rare(cells)]
    return list(dict.fromkeys([*rare, *elsewhere, *longest]))


def _is_rare(cells: Cells) -> bool:
    filled: int = pc.sum(pc.not_equal(cells, "")).as_py()
    return filled < _RARE_SHARE * len(cells)


def _flat(file: str, line: int, row: Any, is_column: documents.IsColumn) -> dict[str, Any]:
    if not isinstance(row, dict):
        raise Unreadable(f"{file}, row {line} is not a JSON object with a field for each column")
    return flattened(file, line, row, is_column)


def flattened(file: str, line: int, row: dict[str, Any], is_column: documents.IsColumn) -> dict[str, Any]:
    """The fields of a row. Nested fields get names such as address.town. Raises Unreadable if a column has some."""
    try:
        return dict(documents.fields(row, is_column))
    except ValueError as error:
        raise Unreadable(f"{file}, row {line}: {error}") from error


def _cells(column: Cells) -> Cells | None:
    """A column as numbers or strings; None if it has neither."""
    column = _decoded(column)
    if pa.types.is_integer(column.type) or pa.types.is_floating(column.type):
        return column
    if pa.types.is_boolean(column.type):
        column = pc.if_else(column, "True", "False")
    elif pa.types.is_timestamp(column.type) and column.type.tz:
        column = timestamps.with_offsets(column)
    try:
        return column.cast(pa.string()).fill_null("")
    except (pa.ArrowInvalid, pa.ArrowNotImplementedError):
        return None


def _decoded(column: Cells) -> Cells:
    """A column without a dictionary, and without the views of polars, which few functions of Arrow take."""
    is_coded = pa.types.is_dictionary(column.type)
    kind = column.type.value_type if is_coded else column.type
    if kind == pa.string_view():
        kind = pa.large_string()
        if is_coded:
            column = column.cast(pa.dictionary(column.type.index_type, kind))
    return column.cast(kind)


def _empty_rows(column: Cells) -> np.ndarray:
    """The positions of the empty texts in a column of any type."""
    kind = column.type.value_type if pa.types.is_dictionary(column.type) else column.type
    if kind not in _STRINGS:
        return np.zeros(0, np.int64)
    return np.flatnonzero(flags(pc.equal(_decoded(column), "").fill_null(False)))


def _table(
    file: str,
    columns: list[tuple[str, Cells | None]],
    lines: np.ndarray,
    report: ReadingReport,
    empty: Mapping[str, Any],
) -> Table:
    """Make a table of the columns that are not None, and warn of the others.

    `empty` has the lines with an empty text, by column.
    """
    for name, cells in columns:
        if cells is None:
            report.warn(f"{file}: column {name[:80]!r} is left out, because it has lists or bytes")
    kept = [(name, cells) for name, cells in columns if cells is not None]
    table = grid.named(file, [name for name, _ in kept], [cells for _, cells in kept], lines, "", report)
    return replace(table, empty_texts={name.strip(): found for name, found in empty.items()})
