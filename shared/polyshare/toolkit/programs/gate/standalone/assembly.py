"""Assembles standalone.onnx: joins a model with its preprocessing and post-processing, for tables and for images."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
import onnx
from onnx import compose, helper

from polyshare.toolkit.inference.tensors import Tensor
from polyshare.toolkit.programs.gate.standalone import opsets
from polyshare.toolkit.programs.gate.standalone.graph import ML, Graph, Value
from polyshare.toolkit.programs.onnx_files.graph_builder import KINDS

SCHEMA = "polyshare/standalone/1"
NO_INTEGER = -2_147_483_647  # the integer answer to a refused row; it fits in 32 bits, and no narrower cast makes it 0
INNER = "model/"  # starts the names of the model's own values
_DESCRIPTION = "polyshare"  # the key among the metadata
_ML_OPSET = 2


class Impossible(Exception):
    """The message says why a model has no standalone file. It quotes no data."""


class Made(NamedTuple):
    """A standalone file whose answers agree with those of polyshare's predictor."""

    content: bytes
    description: dict[str, Any]  # for standalone.json
    figures: dict[str, int]  # of the certificate's `standalone`


class Assembly:
    """Builds a standalone model around an inner model.

    Add the preprocessing to `graph`, then call `run`, `answer` and `model`, in this order.
    """

    def __init__(self, inner: onnx.ModelProto) -> None:
        """`inner` may be changed in place."""
        self._inner = opsets.lowest(inner)
        domains = {one.domain: one.version for one in self._inner.opset_import}
        self.graph = Graph(domains | {ML: max(domains.get(ML, 0), _ML_OPSET)})

    def run(self, feed: Mapping[str, Value]) -> dict[str, Value]:
        """Add the inner model to the graph, with the values of `feed` as its inputs. Returns its outputs by name."""
        own = self._inner.graph
        compose.add_prefix_graph(own, INNER, inplace=True)
        for name, value in feed.items():
            value.apply("Identity", called=INNER + name)
        self.graph.nodes += own.node
        self.graph.constants += own.initializer
        return {one.name.removeprefix(INNER): Value(self.graph, one.name) for one in own.output}

    def answer(self, outputs: Mapping[Tensor, Value], is_refused: Value, flag: str) -> None:
        """Add the outputs, and a boolean output named `flag` that marks the refused rows.

        A row with NaN in an output is refused too. A refused row gets NaN, "" or NO_INTEGER, so that a caller who
        forgets the flag can't take its values for an answer.
        """
        for output, value in outputs.items():
            if output.dtype.startswith("float"):
                is_refused |= value.is_nan().apply("Flatten").any()
        for output, value in outputs.items():
            mask = is_refused.shaped(-1, *[1] * (len(output.shape) - 1))
            if output.dtype == "string":
                masked = mask.choose("", value)
            elif output.dtype.startswith("float"):
                masked = mask.choose(self.graph.exact(np.array(np.nan, output.dtype)), value)
            else:
                masked = mask.choose(self.graph.exact(np.int64(NO_INTEGER)), value.cast("int64"))
            masked.apply("Identity", called=output.name)
        is_refused.apply("Identity", called=flag)

    def model(
        self, inputs: list[onnx.ValueInfoProto], outputs: list[onnx.ValueInfoProto], description: dict[str, Any]
    ) -> onnx.ModelProto:
        graph = self.graph
        nodes = _needed(graph.nodes, {output.name for output in outputs})
        used = {name for node in nodes for name in node.input}
        constants = [one for one in graph.constants if one.name in used or one.name.startswith(INNER)]
        imports = [helper.make_opsetid(domain, version) for domain, version in graph.domains.items()]
        whole = helper.make_graph(nodes, "standalone", inputs, outputs, constants)
        model = helper.make_model(
            whole, opset_imports=imports, ir_version=helper.find_min_ir_version_for(imports, True)
        )
        described = {"schema": SCHEMA, **description, "oldest_onnxruntime": opsets.oldest_runtime(graph.domains)}
        helper.set_model_props(model, {_DESCRIPTION: json.dumps(described, ensure_ascii=False)})
        return model


def description_of(model: onnx.ModelProto) -> dict[str, Any]:
    """The description in a standalone model's metadata."""
    return dict(json.loads(next(one.value for one in model.metadata_props if one.key == _DESCRIPTION)))


def described(output: Tensor, rules: Mapping[str, Any]) -> dict[str, Any]:
    """An output as in the description, with the names of its values."""
    by_meaning = {key: rules.get(key, []) for key in ("classes", "targets")}
    fitting = {key: names for key, names in by_meaning.items() if output.width == len(names) > 1}
    return {"name": output.name, "dtype": dtype_of(output), **fitting}


def dtype_of(output: Tensor) -> str:
    """An output's type in the standalone file. Booleans and integers become int64, which has room for NO_INTEGER."""
    return output.dtype if output.dtype.startswith(("string", "float")) else "int64"


def tensor(name: str, dtype: str, shape: Sequence[int | str | None]) -> onnx.ValueInfoProto:
    return helper.make_tensor_value_info(name, KINDS[dtype], shape)


def _needed(nodes: Sequence[onnx.NodeProto], names: set[str]) -> list[onnx.NodeProto]:
    """The model's own nodes, and those of ours that the outputs with these names depend on."""
    kept = []
    for node in reversed(nodes):
        if node.output[0] in names or node.output[0].startswith(INNER):
            kept.append(node)
            names.update(node.input)
    return kept[::-1]
