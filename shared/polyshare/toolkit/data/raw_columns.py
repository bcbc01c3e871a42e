"""Describes the raw columns that a model's standalone.onnx takes, and converts a table's cells to that form.

standalone.onnx is a translation that contains its own preprocessing. A *reading* is one row of a time series, for a
model that takes windows of such rows.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal

import numpy as np

from polyshare.toolkit.data import encoding, number_columns, windows
from polyshare.toolkit.data.cells import moments
from polyshare.toolkit.data.conversion import Conversion, Input
from polyshare.toolkit.data.decisions import TIME_UNITS
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport
from polyshare.toolkit.data.table import Table, texts
from polyshare.toolkit.data.training import keys

Kind = Literal["number", "category", "text", "date", "datetime", "time"]
Cells = dict[str, np.ndarray]  # by column: float64 with NaN for a gap, or else strings with "" for a gap
_KINDS: dict[str, Kind] = {"numbers": "number", "categories": "category", "texts": "text"}
_DAY = 86_400  # seconds


@dataclass(frozen=True)
class RawColumn:
    """One raw column with its features of the model's encoding. If the model has no encoding, `input` is set."""

    name: str
    kind: Kind
    features: Sequence[Mapping[str, Any]]
    categories: Sequence[str] = ()
    input: Input | None = None
    rule: Mapping[str, Any] = field(default_factory=dict)  # of polyshare.toolkit.data.text_inputs
    positions: Sequence[int] = ()  # of its features in the encoding

    def description(self, options: Options) -> dict[str, Any]:
        """What a caller must know about the column, as in standalone.json."""
        first = self.features[0]
        zone = first.get("zone") or " or ".join(first.get("offsets", ()))
        details = {"unit": self._unit(options), "categories": list(self.categories), "zone": zone}
        return {"name": self.name, "kind": self.kind} | {key: value for key, value in details.items() if value}

    def _unit(self, options: Options) -> str:
        if unit := options.trained.duration_unit(self.name):
            return TIME_UNITS[unit]
        if unit := options.trained.unix_unit(self.name):
            return f"{TIME_UNITS[unit]} since 1970"
        first = self.features[0]
        return "0.12 for 12%" if first.get("unit") == "%" else first.get("unit") or first.get("currency") or ""


def of_model(conversion: Conversion, table: Table | None) -> list[RawColumn]:
    """The columns of a model that knows them by name. A `table` shows whether its readings' times are dates."""
    if not conversion.encoding:
        return [column for wanted in conversion.inputs for column in _of_input(wanted, conversion)]
    positions: dict[str, list[int]] = {}
    for at, feature in enumerate(conversion.encoding):
        positions.setdefault(feature["column"], []).append(at)
    found = [_encoded(name, own, conversion.encoding) for name, own in positions.items()]
    return found + [column for column in _times(conversion, table) if column.name not in positions]


def cells_of(table: Table, columns: Sequence[RawColumn], conversion: Conversion) -> Cells:
    """A table's cells as standalone.onnx takes them. Raises Unreadable.

    For a model of windows, only the rows of the table's first series are returned.
    """
    if conversion.encoding:
        table = conversion.named(table, ReadingReport())
        if conversion.window:
            series = windows.series_of(table, conversion.window.group, {})
            table = table.take(np.flatnonzero(series == series[0]))
        names = [table.need(column.name) for column in columns]
    else:
        names = conversion.input_columns(table)
    pairs = zip(columns, names, strict=True)
    return {column.name: _cells(table, name, column, conversion) for column, name in pairs}


def written(seconds: np.ndarray, kind: Kind) -> np.ndarray:
    """Seconds since 1970 in ISO 8601."""
    instants = np.round(seconds * 1e6).astype("datetime64[us]").astype(str).tolist()
    part = {"date": slice(10), "time": slice(11, None)}.get(kind, slice(None))
    return np.array(["" if text == "NaT" else text.removesuffix(".000000")[part] for text in instants], object)


def _encoded(name: str, positions: Sequence[int], whole: encoding.Encoding) -> RawColumn:
    features = [whole[at] for at in positions]
    categories = [feature["equals"] for feature in features if "equals" in feature]
    kind = _KINDS.get(encoding.kind_of(features[0])) or _kind_of_dates(features)
    return RawColumn(name, kind, features, categories, positions=positions)


def _kind_of_dates(features: Sequence[encoding.Feature]) -> Kind:
    if features[0].get("time") == "hour":
        return "time"
    return "date" if moments.takes_days(features) else "datetime"


def _of_input(wanted: Input, conversion: Conversion) -> Iterator[RawColumn]:
    if wanted["dtype"] != "string":
        features = [{"column": wanted["name"], "bounds": wanted.get("bounds")}]
        yield RawColumn(wanted["name"], "number", features, input=wanted)
        return
    rules = conversion.texts.get(wanted["name"]) or [{}]
    for rule, known in zip(rules, itertools.cycle(wanted.get("known") or [()])):
        name = rule.get("column", wanted["name"])
        categories = rule.get("categories") or known
        kind: Kind = "category" if categories else "text"
        if rule.get("dates"):
            local = rule.get("zone", "+00:00")
            feature = {"offsets": [local]} if local[0] in "+-" else {"zone": local}
            yield RawColumn(name, "datetime", [{"column": name, "time": "days", **feature}], categories, wanted, rule)
        else:
            yield RawColumn(name, kind, [{"column": name}], categories, wanted, rule)


def _times(conversion: Conversion, table: Table | None) -> list[RawColumn]:
    """The columns with the time of a reading. They are no features, and only show gaps that a window may not span."""
    names = conversion.window.time if conversion.window else ()
    kinds: Sequence[Kind] = ["date", "time"] if len(names) == 2 else ["datetime"]
    if table is not None and len(names) == 1:
        table = conversion.named(table, ReadingReport())
        if (name := table.find(names[0])) and not keys.has_dates([table], name, conversion.options):
            kinds = ["number"]
    return [RawColumn(name, kind, [{"column": name}]) for name, kind in zip(names, kinds, strict=False)]


def _cells(table: Table, name: str, column: RawColumn, conversion: Conversion) -> np.ndarray:
    options, features = conversion.options, column.features
    if column.kind == "number":
        return number_columns.read(table, name, features[0], options, ReadingReport())
    if column.kind in ("category", "text"):
        return np.array(texts(table.columns[name]).to_pylist(), object)
    if conversion.window is None:
        days = moments.times_of(table, name, features, options, ReadingReport())
    elif column.kind == "time":
        days = moments.times_of(table, name, [{"time": "hour"}], options, ReadingReport())
    else:
        return written(windows.times_of(table, [name], options, conversion.window.order), column.kind)
    return written(days * _DAY, "datetime" if column.kind == "date" and np.any(days % 1 > 0) else column.kind)
