"""Estimates the work for one row from a graph's shapes. A measured time would make the certificate vary."""

from __future__ import annotations

import math
from collections.abc import Mapping

import onnx

Shape = tuple[int, ...]


def multiplications(model: onnx.ModelProto, inputs: Mapping[str, Shape]) -> int:
    """The multiplications in all convolutions, for inputs of these shapes.

    A size that can't be inferred counts as 1.
    """
    if not any(node.op_type == "Conv" for node in model.graph.node):
        return 0
    shapes = _shapes(model, inputs)
    total = 0
    for node in model.graph.node:
        if node.op_type in ("Conv", "ConvTranspose"):
            image = node.output[0] if node.op_type == "Conv" else node.input[0]
            total += math.prod(shapes.get(image, ())) * math.prod(shapes.get(node.input[1], ())[1:])
    return total


def _shapes(model: onnx.ModelProto, inputs: Mapping[str, Shape]) -> dict[str, Shape]:
    fixed = onnx.ModelProto()
    fixed.CopyFrom(model)
    del fixed.graph.value_info[:]  # the converter's own claims
    for value in fixed.graph.input:
        for dimension, size in zip(value.type.tensor_type.shape.dim, inputs.get(value.name, ()), strict=False):
            dimension.dim_value = size
    graph = onnx.shape_inference.infer_shapes(fixed, data_prop=True).graph
    shapes = {tensor.name: tuple(tensor.dims) for tensor in graph.initializer}
    for value in (*graph.input, *graph.value_info, *graph.output):
        shapes[value.name] = tuple(dimension.dim_value or 1 for dimension in value.type.tensor_type.shape.dim)
    return shapes
