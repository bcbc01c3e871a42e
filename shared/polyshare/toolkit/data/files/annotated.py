"""Handles InfluxDB's annotated CSV, in which each schema has its own header, perhaps below rows of annotations."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from polyshare.toolkit.data.files import blocks
from polyshare.toolkit.data.files.left_out import LeftOut
from polyshare.toolkit.data.report import Unreadable
from polyshare.toolkit.data.table import Piece, flags

ANNOTATIONS = ("#group", "#datatype", "#default")
_HEADER_LINES = len(ANNOTATIONS) + 1
_HEADER = re.compile(rb"\n(,(?:result,table|error,reference)\b[^\r\n]*)")
_DEFAULTS = re.compile(rb"\n(#default,[^\r\n]*)")  # it has the name of a block's result, which the rows leave out
_OF_ROWS, _OF_ERROR = ",result,table,", b",error,reference"


def is_export(head: Sequence[str]) -> bool:
    """Whether the first lines of a text have the header of a query's result."""
    return any(line.startswith(_OF_ROWS) for line in head[:_HEADER_LINES])


def check_blocks(file: str, text: Any) -> None:
    """Raises Unreadable unless all blocks of an export have the same columns and belong to the same result."""
    first = None
    defaults = set()
    for block in blocks.blocks(file, text, 1, blocks.SIZE):
        defaults.update(_DEFAULTS.findall(b"\n" + block))
        for header in _HEADER.findall(b"\n" + block):
            first = first or header
            if header.startswith(_OF_ERROR):
                raise Unreadable(f"{file} is an export of InfluxDB whose query ended with an error: export it again")
            if header != first:
                raise Unreadable(
                    f"{file} is an export of InfluxDB whose blocks have different columns. Export one measurement at a "
                    'time, or end the query with keep(columns: ["_time", "_value", "_field", …]) and the shared tags'
                )
    if len(defaults) > 1:
        raise Unreadable(f"{file} is an export of InfluxDB with several results: export each one as its own file")


def without_annotations(pieces: Iterable[Piece], names: Sequence[str] | None, left_out: LeftOut) -> Iterator[Piece]:
    """The pieces without the annotations of later blocks, which start in a first column that has no name."""
    if not names or names[0]:
        yield from pieces
        return
    for columns, lines in pieces:
        are_annotations = flags(pc.is_in(columns[0], pa.array(ANNOTATIONS)))
        if not are_annotations.any():
            yield columns, lines
            continue
        left_out.add("annotation", lines[are_annotations].tolist())
        kept = np.flatnonzero(~are_annotations)
        yield [cells.take(kept) for cells in columns], lines[kept]
