"""Writes the check of string inputs for valid UTF-8 as nodes of standalone.onnx.

An invalid cell would fail the whole call, or pass for an unknown category. Such cells occur because Java and Android
pass each character beyond U+FFFF, such as an emoji, as two encoded surrogates.
"""

from __future__ import annotations

import numpy as np

from polyshare.toolkit.data.raw_columns import RawColumn
from polyshare.toolkit.programs.gate.standalone.graph import Graph, Value
from polyshare.toolkit.programs.onnx_files import strings

_UTF_8 = r"[\x{0}-\x{d7ff}\x{e000}-\x{10ffff}]*"


def cells_of(graph: Graph, column: RawColumn) -> Value:
    """A column's cells as valid UTF-8.

    A known category in Java's spelling is converted. Any other invalid cell becomes empty, and its row is refused.
    """
    cells = Value(graph, column.name)
    if of_java := {_as_in_java(text): text for text in column.categories if _as_in_java(text) != text.encode()}:
        cells = Value(graph, strings.replaced(graph, cells.name, of_java))
    is_readable = cells.matches(_UTF_8)
    graph.flag(~is_readable)
    return is_readable.choose(cells, "")


def _as_in_java(text: str) -> bytes:
    units = np.frombuffer(text.encode("utf-16-le"), "<u2")
    return "".join(map(chr, units)).encode("utf-8", "surrogatepass")
