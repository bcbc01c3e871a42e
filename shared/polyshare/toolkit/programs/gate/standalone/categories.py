"""Writes the parsing of categorical columns as nodes of standalone.onnx.

The graph looks up the usual spellings of each category, whose meanings come from polyshare's own parser. It flags a row
as refused if the cell may be another spelling of a known category.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Collection, Sequence
from typing import Any

import numpy as np
import pyarrow as pa

from polyshare.toolkit.data import text_inputs
from polyshare.toolkit.data.cells import categories, words
from polyshare.toolkit.data.converters import ConvertedRows
from polyshare.toolkit.data.encoding import Encoder
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.raw_columns import RawColumn
from polyshare.toolkit.data.report import ReadingReport
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.inference.received import precision_of
from polyshare.toolkit.programs.gate.standalone import characters
from polyshare.toolkit.programs.gate.standalone.graph import Value, containing, literal, one_of
from polyshare.toolkit.programs.onnx_files import strings

_UNLISTED, _NONE = -2, -1  # in place of a category's position: the spelling is not listed, or means no category
_SPACE = r"[\pZ\pC]"


def features_of(cells: Value, column: RawColumn, options: Options) -> Value:
    """For each category, whether the cell has it [rows, categories]."""
    known = column.categories
    changes = (str, str.lower, str.upper, str.capitalize, lambda text: unicodedata.normalize("NFD", text))
    usual = {change(text) for text in known for change in changes}
    listed = sorted({*usual, *_as_values(known), *words.missing_texts(options.for_column(column.name))})
    reading = _reading(column, listed, len(known))
    features = Encoder(list(map(dict, column.features)), options).whole(reading)
    positions = np.where(features.any(1), features.argmax(1), _NONE)
    position = cells.looked_up(dict(zip(listed, positions.tolist(), strict=True)), _UNLISTED)

    similar = _similar([text for text, at in zip(listed, positions, strict=True) if at != _NONE])
    unusual = containing(characters.changed_by_folding("".join(known)))
    cells.graph.flag(position.equals(cells.graph.exact(_UNLISTED)) & cells.matches(one_of([similar, unusual])))
    return position.column().equals(cells.graph.exact(np.arange(len(known)))).cast()


def texts_of(cells: Value, column: RawColumn, options: Options) -> Value:
    """The texts for a model that encodes its categories itself."""
    own = options.for_column(column.name).missing or ()
    values = _as_values(column.categories)
    listed = sorted({"", *values, *column.rule.get("spellings", ()), *own})
    meant = text_inputs.read(_reading(column, listed), column.name, column.rule, column.categories, options)
    if values:
        cells.graph.flag(cells.matches(_similar(values)) & ~is_among(cells, [*listed, *column.categories]))
    changed = {text: new for text, new in zip(listed, meant, strict=True) if new != text}
    return Value(cells.graph, strings.replaced(cells.graph, cells.name, changed)) if changed else cells


def is_among(cells: Value, allowed: Sequence[Any]) -> Value:
    """Whether each cell is one of the `allowed` values, which are texts, or else numbers with None for NaN."""
    if isinstance(allowed[0], str):
        return cells.looked_up(dict.fromkeys(allowed, 1), 0).cast("bool")
    precision = precision_of(allowed)
    found = cells.cast(precision).column().equals(cells.graph.exact(np.array(allowed, precision))).any()
    return found | cells.is_nan() if None in allowed else found


def _as_values(known: Collection[str]) -> list[str]:
    return [spelling for text in known for spelling in categories.spellings_of_value(text)]


def _reading(column: RawColumn, cells: Sequence[str], features: int = 1) -> ConvertedRows:
    table = Table("spellings", {column.name: pa.chunked_array([cells])}, np.arange(len(cells)))
    return ConvertedRows(table, [column.name] * features, ReadingReport())


def _similar(known: Collection[str]) -> str:
    """The pattern of these texts in any letter case, with any spaces, and with zeros after a point."""
    spaced = {f"{_SPACE}+".join(map(literal, words.fold(text).split())) for text in known}
    patterns = (re.sub("ss+", "[sß]+", pattern) for pattern in sorted(spaced))
    return rf"(?i:{_SPACE}*{one_of(patterns)}(?:\.0+)?{_SPACE}*)"
