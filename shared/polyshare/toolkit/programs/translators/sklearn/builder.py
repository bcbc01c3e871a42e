"""Builds one ONNX graph from single operators and from graphs that other converters wrote."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any

import numpy as np
import onnx
from onnx import TensorProto, compose, helper

from polyshare.toolkit.programs.onnx_files.graph_builder import GraphBuilder
from polyshare.toolkit.programs.translators.common import exact_scales
from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.sklearn.categories import FittedCategories

ML = 3  # the version of ai.onnx.ml: skl2onnx 1.20.0 does not know version 4


@dataclass(frozen=True)
class Block:
    """Some columns of a table: a value of the graph with the shape [rows, width]."""

    name: str
    width: int
    kind: str  # a key of KINDS
    sparse: bool = False  # whether it is sparse in scikit-learn; XGBoost then takes its zeros for missing values
    column: str = ""  # the name of the model's input column that it passes on, if it is a single one
    values: FittedCategories = field(default_factory=FittedCategories)  # of that column


Table = Sequence[Block]


class Builder(GraphBuilder):
    """A graph that computes in `dtype`: float32 or float64."""

    def __init__(self, dtype: str, opset: int) -> None:
        super().__init__(dtype, {"": opset, "ai.onnx.ml": ML})
        self.opset = opset
        self.limits: list[str] = []  # facts that the certificate must name
        self.narrow: list[str] = []  # parts that compute in float32, whatever the graph's type
        self._parts = 0

    def rounded(self, name: str) -> str:
        """The numbers rounded to float32, but in the graph's type.

        For formulas that magnify float64's rounding errors.
        """
        return self.cast(self.cast(name, "float32"), self.dtype)

    def affine(self, rows: str, weights: Any, bias: Any) -> str:
        """rows × weights + bias"""
        return self.node("Add", self.node("MatMul", rows, self.number(weights)), self.number(bias))

    def row_sums(self, rows: str) -> str:
        """The sum of each row [rows, 1]."""
        return self.node("ReduceSum", rows, self.constant(np.array([1])), keepdims=1)

    def embed(self, model: onnx.ModelProto, **feed: str) -> list[str]:
        """Add the graph of another converter with these values as its inputs; returns its outputs.

        Its floating-point outputs get the type of this graph.
        """
        self._parts += 1
        prefix = f"part/{self._parts}/"
        part = compose.add_prefix(model, prefix).graph
        for name, value in feed.items():
            self.node("Identity", value, called=f"{prefix}{name}")
        self.nodes.extend(part.node)
        self.constants.extend(part.initializer)
        floats = {TensorProto.FLOAT: "float32", TensorProto.DOUBLE: "float64"}
        kinds = [floats.get(one.type.tensor_type.elem_type, self.dtype) for one in part.output]
        return [
            one.name if kind == self.dtype else self.cast(one.name, self.dtype)
            for one, kind in zip(part.output, kinds, strict=True)
        ]

    def pick(self, table: Table, positions: Sequence[int]) -> list[Block]:
        """These columns of a table, in this order."""
        where = [(block, column) for block in table for column in range(block.width)]
        chosen: list[tuple[Block, list[int]]] = []
        for block, column in (where[position] for position in positions):
            if chosen and chosen[-1][0] is block and block.width > 1:
                chosen[-1][1].append(column)
            else:
                chosen.append((block, [column]))
        return [self._part_of(block, columns) for block, columns in chosen]

    def columns(self, table: Table) -> list[Block]:
        """Each column of a table as a block of its own."""
        return [self._part_of(block, [column]) for block in table for column in range(block.width)]

    def _part_of(self, block: Block, columns: list[int]) -> Block:
        if len(columns) == block.width and columns == list(range(block.width)):
            return block
        gathered = self.node("Gather", block.name, self.constant(np.array(columns)), axis=1)
        return replace(block, name=gathered, width=len(columns), sparse=False)

    def joined(self, table: Table, kind: str = "") -> Block:
        """A table as one block of numbers, or of `kind`. Raises Unsupported for text among numbers."""
        kind = kind or self.dtype
        for block in table:
            column = f"the column {block.column!r}" if block.column else "a column"
            if block.kind == "string" != kind:
                raise Unsupported(
                    f"the model takes texts or dates in {column} as numbers: encode them in the pipeline, for example "
                    "with OneHotEncoder, and train again"
                )
            if kind == "string" != block.kind:
                raise Unsupported(f"a vectoriser gets numbers in {column}: give it a column of texts, and train again")
        names = [block.name if block.kind == kind else self.cast(block.name, kind) for block in table]
        name = names[0] if len(names) == 1 else self.node("Concat", *names, axis=1)
        return Block(name, sum(block.width for block in table), kind, any(block.sparse for block in table))

    def model(self, inputs: list[onnx.ValueInfoProto], outputs: list[onnx.ValueInfoProto]) -> onnx.ModelProto:
        graph = helper.make_graph(self.nodes, "model", inputs, outputs, self.constants)
        opsets = [helper.make_opsetid(domain, version) for domain, version in self.domains.items()]
        model = helper.make_model(graph, opset_imports=opsets, ir_version=8)
        exact_scales.protect(model)
        return model
