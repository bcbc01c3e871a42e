"""Builds the graph of standalone.onnx for a model of tables.

The graph turns raw columns into the model's inputs, runs the model, and adds the labels and an output that flags
refused rows. Some models take a *window*: several consecutive rows (readings) of a time series.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
import onnx

from polyshare.toolkit.data.conversion import Conversion, Input
from polyshare.toolkit.data.raw_columns import RawColumn
from polyshare.toolkit.data.rules import Rules
from polyshare.toolkit.data.windows import IRREGULAR, WindowRule
from polyshare.toolkit.inference.answers import unused_name
from polyshare.toolkit.inference.tensors import Tensor
from polyshare.toolkit.programs.gate.standalone import categories, dates, empty_rows, numbers, texts, words
from polyshare.toolkit.programs.gate.standalone.assembly import Assembly, described, dtype_of, tensor
from polyshare.toolkit.programs.gate.standalone.graph import Graph, Value


@dataclass(frozen=True)
class StandalonePlan:
    """What the file takes and answers."""

    columns: Sequence[RawColumn]
    conversion: Conversion
    outputs: Sequence[Tensor]  # of the predictor
    rules: Rules

    @property
    def tied(self) -> Mapping[str, float | None]:
        """The constant columns that the training couldn't tell apart, with their values."""
        checked = self.rules.get("preprocessing")
        return checked.get("tied", {}) if checked else {}

    def name_of(self, output: str) -> str:
        """The name of an output in the file. It is changed if a column has the same name."""
        return unused_name(output, [column.name for column in self.columns])

    def description(self) -> dict[str, Any]:
        found = {
            "inputs": [column.description(self.conversion.options) for column in self.columns],
            "outputs": [described(output, self.rules) for output in self.named_outputs],
            "refused": self.name_of("refused"),
        }
        window = self.conversion.window
        return found | {"window": window.rows} if window else found

    @property
    def named_outputs(self) -> list[Tensor]:
        return [output._replace(name=self.name_of(output.name)) for output in self.outputs]


def build(inner: onnx.ModelProto, plan: StandalonePlan) -> onnx.ModelProto:
    """The standalone model. It changes `inner`."""
    whole = Assembly(inner)
    feed, is_refused = _inputs(whole.graph, plan)
    values = list(whole.run(feed).values())
    if len(plan.outputs) > len(values):  # the predictor adds the label to a network's scores
        best = values[0].apply("ArgMax", axis=1, keepdims=0)
        values.append(whole.graph.exact(plan.rules["classes"]).apply("Gather", best))
    whole.answer(dict(zip(plan.named_outputs, values, strict=True)), is_refused, plan.name_of("refused"))

    answers = "windows" if plan.conversion.window else "rows"
    inputs = [tensor(one.name, "float64" if one.kind == "number" else "string", ["rows"]) for one in plan.columns]
    outputs = [tensor(one.name, dtype_of(one), [answers, *one.shape[1:]]) for one in plan.named_outputs]
    outputs.append(tensor(plan.name_of("refused"), "bool", [answers]))
    return whole.model(inputs, outputs, plan.description())


def _inputs(graph: Graph, plan: StandalonePlan) -> tuple[dict[str, Value], Value]:
    """The model's inputs, and whether each of their rows is refused."""
    conversion, window = plan.conversion, plan.conversion.window
    blocks = _encoded(graph, plan) if conversion.encoding else _named(graph, plan)
    needs_values = not window.takes_missing if window else plan.rules.get("refuses_nan")
    needed = set(plan.rules.get("needed", ()))
    for wanted in (wanted for wanted in conversion.inputs if wanted["dtype"] != "string"):
        block = blocks[wanted["name"]]
        if not wanted["dtype"].startswith("float"):  # it takes only whole numbers
            graph.flag((~block.cast(wanted["dtype"]).cast().equals(block)).any())
        elif needs_values or wanted["name"] in needed:
            graph.flag(block.is_nan().any())

    for name, columns in plan.rules.get("allowed", {}).items():
        for at, allowed in enumerate(columns):
            if allowed:
                graph.flag(~categories.is_among(blocks[name].take(at), allowed))

    empty_rows.flag(graph, plan.columns, conversion)
    times = _times(graph, plan, window) if window and window.time else None
    rows = Value(graph, plan.columns[0].name).apply("Shape")
    is_refused = graph.flagged(graph.exact(False).apply("Expand", rows))
    if window:
        positions = _positions(rows, window)
        is_refused = is_refused.apply("Gather", positions).any()
        if times:
            is_refused |= _spans_gap(times.apply("Gather", positions), window)
        order = [0, 2, 1] if window.by_column else [0, 1, 2]
        blocks = {name: x.apply("Gather", positions).apply("Transpose", perm=order) for name, x in blocks.items()}
    return {wanted["name"]: _fitted(blocks[wanted["name"]], wanted) for wanted in conversion.inputs}, is_refused


def _encoded(graph: Graph, plan: StandalonePlan) -> dict[str, Value]:
    """The only input [rows, features] of a model whose columns polyshare encodes."""
    conversion, options = plan.conversion, plan.conversion.options
    encoded = [column for column in plan.columns if column.positions]
    numeric = [column for column in encoded if column.kind == "number"]
    others = [column for column in encoded if column.kind != "number"]
    blocks = [_numbers(graph, numeric, plan)] if numeric else []
    for column in others:
        cells = texts.cells_of(graph, column)
        if column.kind == "text":
            blocks.append(words.features_of(cells, column))
        elif column.kind == "category":
            blocks.append(categories.features_of(cells, column, options))
        else:
            blocks.append(dates.features_of(cells, column, options))
    order = [at for column in (*numeric, *others) for at in column.positions]
    x = graph.joined(blocks)
    return {conversion.inputs[0]["name"]: x if order == sorted(order) else x.take(np.argsort(order))}


def _named(graph: Graph, plan: StandalonePlan) -> dict[str, Value]:
    """The inputs of a model that encodes its columns itself, each as [rows, columns]."""
    found = {}
    if numeric := [column for column in plan.columns if column.kind == "number"]:
        block = _numbers(graph, numeric, plan)
        found = {column.name: block.take([at]) for at, column in enumerate(numeric)}
    for wanted in plan.conversion.inputs:
        if wanted["dtype"] == "string":
            own = (column for column in plan.columns if column.input is wanted)
            found[wanted["name"]] = graph.joined([_texts(graph, column, plan).column() for column in own])
    return found


def _texts(graph: Graph, column: RawColumn, plan: StandalonePlan) -> Value:
    texts_of = dates.texts_of if column.kind == "datetime" else categories.texts_of
    return texts_of(texts.cells_of(graph, column), column, plan.conversion.options)


def _numbers(graph: Graph, columns: Sequence[RawColumn], plan: StandalonePlan) -> Value:
    features = [feature for column in columns for feature in column.features]
    block = graph.joined([Value(graph, feature["column"]).column() for feature in features])
    return numbers.features_of(block, features, plan.conversion.options, plan.tied)


def _fitted(block: Value, wanted: Input) -> Value:
    inner = [size or 1 for size in wanted["shape"][1:]]
    return block.cast(wanted["dtype"]).shaped(-1, *inner)


def _times(graph: Graph, plan: StandalonePlan, window: WindowRule) -> Value:
    """The time of each reading: in seconds, or as its column counts."""
    found = graph.value(0)
    for column in (column for column in plan.columns if column.name in window.time):
        if column.kind == "number":
            found += Value(graph, column.name)
        else:
            found += dates.read(texts.cells_of(graph, column), column, plan.conversion.options).instants()
    graph.flag(found.is_nan())
    return found


def _positions(rows: Value, window: WindowRule) -> Value:
    """The positions of the rows in each full window, as [windows, rows of a window]."""
    graph = rows.graph
    starts = graph.exact(0).apply("Range", rows.take(0, axis=0) - graph.exact(window.rows - 1), graph.exact(1))
    return starts.column() + graph.exact(np.arange(window.rows))


def _spans_gap(times: Value, window: WindowRule) -> Value:
    """Whether the times of each window have a step unlike those of the training, or else unlike each other."""
    steps = times.take(np.arange(1, window.rows)) - times.take(np.arange(window.rows - 1))
    least, most = steps.by_row("ReduceMin"), steps.by_row("ReduceMax")
    if not (window.steps or window.interval):
        return (least <= 0) | (most > least * IRREGULAR)
    shortest, longest = window.steps or [window.interval or 0] * 2
    return (least <= 0) | (least < shortest / IRREGULAR) | (most > longest * IRREGULAR)
