"""Makes standalone.onnx refuse rows that have no value in any column, as polyshare.toolkit.data.conversion does.

standalone.onnx is a model's ONNX file that includes the preprocessing of raw columns.
"""

from __future__ import annotations

import functools
import operator
from collections.abc import Sequence

from polyshare.toolkit.data.cells import words
from polyshare.toolkit.data.conversion import Conversion
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.raw_columns import RawColumn
from polyshare.toolkit.programs.gate.standalone import dates, numbers
from polyshare.toolkit.programs.gate.standalone.graph import Graph, Value, literal, one_of


def flag(graph: Graph, columns: Sequence[RawColumn], conversion: Conversion) -> None:
    """Add nodes that mark empty rows in the file's output `refused`, unless the model takes empty rows or windows."""
    options = conversion.options
    if options.empty_rows or conversion.window:
        return
    gaps = [_gaps(Value(graph, column.name), column, options) for column in columns if column.kind != "number"]
    if names := [column.name for column in columns if column.kind == "number"]:
        block = graph.joined([Value(graph, name).column() for name in names])
        has_value = ~numbers.without_codes(block, names, options).is_nan()
        gaps.append(~has_value.any())
    graph.flag(functools.reduce(operator.and_, gaps))


def _gaps(cells: Value, column: RawColumn, options: Options) -> Value:
    """Whether each cell of a column of texts, categories or dates is a missing value, as polyshare's parser decides."""
    if column.kind not in ("category", "text"):
        return dates.gaps_of(cells, column, options)
    own = options.for_column(column.name)
    if column.input is None and column.kind == "category":
        # polyshare encodes this column. Every word for a missing value counts, unless it is a category.
        absent = words.missing_texts(own).difference(column.categories)
        return cells.matches(rf"[\pZ\pC]*{one_of(map(literal, sorted(absent)))}[\pZ\pC]*")
    # Otherwise, the cell is free text, or the model takes it as a text input. Such an input can have a rule
    # (polyshare.toolkit.data.text_inputs), whose `spellings` turn the cells that mean "missing" into "".
    stated = [cell for cell, meant in column.rule.get("spellings", {}).items() if not meant]
    if column.rule:
        stated += own.missing or ()
    return cells.matches(one_of(map(literal, ["", *stated])))
