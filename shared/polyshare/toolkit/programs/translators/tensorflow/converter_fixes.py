"""Translates operators that tf2onnx 1.17.0 leaves although ONNX can express them. Each fix has a test."""

from __future__ import annotations

import math

import numpy as np
import onnx
from onnx import ModelProto, helper, numpy_helper

from polyshare.toolkit.programs.onnx_files.onnx_graph import graphs


def gelu(model: ModelProto) -> None:
    """Translate the exact GELU of Keras and TFLite, of which tf2onnx leaves Erfc and TFL_GELU."""
    for inner in graphs(model.graph):
        nodes: list[onnx.NodeProto] = []
        for node in inner.node:
            nodes += {"Erfc": _erfc, "TFL_GELU": _gelu}.get(node.op_type, lambda one: [one])(node)
        del inner.node[:]
        inner.node.extend(nodes)


def _erfc(node: onnx.NodeProto) -> list[onnx.NodeProto]:
    given, gives = node.input[0], node.output[0]
    return [
        _constant(f"{gives}/one", 1.0),
        helper.make_node("Erf", [given], [f"{gives}/erf"]),
        helper.make_node("Sub", [f"{gives}/one", f"{gives}/erf"], [gives]),
    ]


def _gelu(node: onnx.NodeProto) -> list[onnx.NodeProto]:
    """x / 2 · (1 + erf(x / √2)); TFLite's approximate form uses tanh and is not translated."""
    given, gives = node.input[0], node.output[0]
    if any(one.name == "approximate" and one.i for one in node.attribute):
        return [node]
    return [
        _constant(f"{gives}/root", math.sqrt(0.5)),
        _constant(f"{gives}/half", 0.5),
        _constant(f"{gives}/one", 1.0),
        helper.make_node("Mul", [given, f"{gives}/root"], [f"{gives}/scaled"]),
        helper.make_node("Erf", [f"{gives}/scaled"], [f"{gives}/erf"]),
        helper.make_node("Add", [f"{gives}/erf", f"{gives}/one"], [f"{gives}/share"]),
        helper.make_node("Mul", [given, f"{gives}/half"], [f"{gives}/halved"]),
        helper.make_node("Mul", [f"{gives}/halved", f"{gives}/share"], [gives]),
    ]


def _constant(name: str, value: float) -> onnx.NodeProto:
    return helper.make_node("Constant", [], [name], value=numpy_helper.from_array(np.array(value, dtype=np.float32)))
