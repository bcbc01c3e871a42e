"""Reads a table or arrays from a file of any supported format.

A few first bytes tell the format, because suffixes are often wrong. The package filetype doesn't know Parquet.
"""

from __future__ import annotations

import io
import re
from dataclasses import replace
from typing import Any
from urllib.parse import unquote

import numpy as np
import pyarrow as pa

from polyshare.toolkit.data.files import arff, blocks, charsets, delimited, records
from polyshare.toolkit.data.files.header import Expected
from polyshare.toolkit.data.files.sources import BEGINNING, MAX_UNPACKED, Bytes, Source, check_container, naming
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable
from polyshare.toolkit.data.table import Table

START = 100  # the bytes that tell a binary format
_NOTHING = Expected()
_NOT_DATA = {
    rb"\xd0\xcf\x11\xe0": "is an old or encrypted Excel file: save it as xlsx without a password, or as CSV",
    rb"version https://git-lfs": "is a pointer of Git LFS, not the data: run git lfs pull, and register it again",
    rb"(?i)(\xef\xbb\xbf)?\s*<(!doctype|html|\?xml)": "is HTML or XML, not a table: download or export it again",
}


def read(
    source: Source,
    options: Options,
    report: ReadingReport,
    expected: Expected = _NOTHING,
    *,
    most: int | None = None,
    partial: bool = False,
) -> Table:
    """The table in a file, or its first `most` rows. Raises Unreadable.

    A `partial` file is only the beginning of a text.
    """
    file, data = source.name, source.read(partial=partial)
    with naming(file):
        kind = binary_format(source, data)
        if kind == "parquet":
            table = records.of_parquet(file, data, report, most)
        elif kind == "xlsx":
            from polyshare.toolkit.data.files import sheets  # late: openpyxl is slow to import

            table = sheets.read(file, data, options, report, expected, most)
        else:
            text = charsets.utf8(file, data, options.charset, partial=partial)
            kind = text_format(source, text)
            if kind == "arff":
                table = arff.read(file, text, report, most)
            elif kind == "json":
                table = records.of_json(file, text, report, expected, most, originals=options.originals)
            else:
                table = delimited.read(file, text, options, report, expected, most)
    return with_partitions(table, source)


def binary_format(source: Source, data: Bytes) -> str | None:
    """`parquet` or `xlsx`, by a file's first bytes; None for a text. Raises Unreadable if it is not data."""
    start = bytes(data[:START])
    for pattern, problem in _NOT_DATA.items():
        if re.match(pattern, start):
            raise Unreadable(f"{source.name} {problem}")
    if source.suffix == ".parquet" or start.startswith(b"PAR1\x15"):
        return "parquet"
    return "xlsx" if start.startswith(b"PK\x03\x04") else None


def text_format(source: Source, text: Any) -> str:
    """`arff`, `json` or `delimited`, by the beginning of a text in UTF-8."""
    if source.suffix == ".arff" or arff.START.match(bytes(text[:BEGINNING])):
        return "arff"
    if source.suffix in (".json", ".jsonl", ".ndjson") or re.match(rb'\s*\[?\s*\{\s*"', bytes(text[:100])):
        return "json"
    return "delimited"


def arrays(source: Source) -> dict[str, np.ndarray]:
    """The arrays of an .npz file by name; that of an .npy file is X."""
    is_plain = source.is_on_disk and not source.name.lower().endswith(".gz")
    with naming(source.name), source.open() if is_plain else io.BytesIO(source.read()) as file:
        if file.read(2) == b"PK":
            check_container(source.name, file, MAX_UNPACKED)  # sparse arrays have any ratio
        file.seek(0)
        loaded = np.load(file, allow_pickle=False)
        if isinstance(loaded, np.ndarray):
            return {"X": loaded}
        with loaded:
            return dict(loaded)


def sample(source: Source, charset: str | None) -> np.ndarray | None:
    """The numbers of a CSV file that is one sample, such as the pixels of an image; None if it has anything else."""
    try:
        text = charsets.utf8(source.name, source.read(), charset)
        rows = delimited.records(source.name, blocks.lines(source.name, text), ",", ReadingReport())
        return np.array([[float(cell.strip() or "nan") for cell in cells] for _, cells in rows if cells], ndmin=2)
    except ValueError:
        return None


def with_partitions(table: Table, source: Source) -> Table:
    """The table with the columns that Spark and pandas keep in the names of folders, such as year=2024."""
    pairs = (map(unquote, folder.split("=", 1)) for folder in source.folders if "=" in folder[1:])
    added = {
        name: pa.chunked_array([pa.repeat(value.replace("__HIVE_DEFAULT_PARTITION__", ""), len(table))])
        for name, value in pairs
        if table.has_header and table.find(name) is None
    }
    return replace(table, columns=added | table.columns) if added else table
