"""Builds an ONNX graph from single operators. The methods take and return values of the graph by their names."""

from __future__ import annotations

from typing import Any

import numpy as np
import onnx
from onnx import TensorProto, helper, numpy_helper

from polyshare.toolkit.programs.onnx_files.onnx_graph import DTYPES

KINDS = {name: number for number, name in DTYPES.items()}


class GraphBuilder:
    """The nodes and constants of a graph, and the version of each domain. Its numbers have `dtype`.

    Its names start with `prefix`, so that they can join those of another graph.
    """

    def __init__(self, dtype: str, domains: dict[str, int], prefix: str = "") -> None:
        self._prefix = prefix
        self.dtype = dtype
        self.domains = domains
        self.nodes: list[onnx.NodeProto] = []
        self.constants: list[TensorProto] = []
        self._known: dict[bytes, str] = {}  # names by serialised node or constant

    def node(
        self, operator: str, *inputs: str, called: str = "", domain: str = "", outputs: int = 1, **attributes: Any
    ) -> str:
        """Add an operator, unless the graph has the same one; returns the name of its first output."""
        node = helper.make_node(operator, list(inputs), [called], domain=domain, **attributes)
        key = node.SerializeToString(deterministic=True)
        if key not in self._known:
            node.output[0] = self._known[key] = called or f"{self._prefix}value/{len(self.nodes)}"
            node.output.extend(f"{node.output[0]}/{number}" for number in range(1, outputs))
            self.nodes.append(node)
            self.domains.setdefault(domain, 1)
        return self._known[key]

    def constant(self, value: Any) -> str:
        array = np.asarray(value)
        tensor = numpy_helper.from_array(array.astype(object) if array.dtype.kind == "U" else array)
        key = tensor.SerializeToString(deterministic=True)
        if key not in self._known:
            tensor.name = self._known[key] = f"{self._prefix}constant/{len(self.constants)}"
            self.constants.append(tensor)
        return self._known[key]

    def number(self, value: Any) -> str:
        """A constant of the graph's floating-point type."""
        return self.constant(np.asarray(value, dtype=self.dtype))

    def cast(self, name: str, kind: str) -> str:
        return self.node("Cast", name, to=KINDS[kind])

    def shaped(self, name: str, *shape: int) -> str:
        return self.node("Reshape", name, self.constant(np.array(shape, dtype=np.int64)))
