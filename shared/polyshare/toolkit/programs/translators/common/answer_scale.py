"""Undoes the scaler of a model's targets: "answer_scale": {"mean": […], "std": […]} in its description."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

import numpy as np

from polyshare.toolkit.programs.signature import Conversion


def appended(data: bytes, signature: Conversion, scale: dict[str, list[float]]) -> bytes:
    """The ONNX model with the step after its only output. Raises ValueError if that output doesn't fit."""
    import onnx  # late: a native run doesn't need it

    model = onnx.load_model_from_string(data)
    graph = model.graph
    name = graph.output[0].name
    kind = graph.output[0].type.tensor_type
    dtype = onnx.helper.tensor_dtype_to_np_dtype(kind.elem_type)
    if len(graph.output) > 1 or dtype.kind != "f":
        raise ValueError('"answer_scale" needs a model with one output of floats')
    row_shape = [size.dim_value for size in kind.shape.dim[1:]]
    for field in ("mean", "std"):
        numbers = _shaped(scale[field], row_shape).astype(dtype)
        graph.initializer.append(onnx.numpy_helper.from_array(numbers, f"{name}/{field}"))
    for node in graph.node:
        for values in (node.input, node.output):
            values[:] = [f"{name}/scaled" if value == name else value for value in values]
    graph.node.append(onnx.helper.make_node("Mul", [f"{name}/scaled", f"{name}/std"], [f"{name}/centred"]))
    graph.node.append(onnx.helper.make_node("Add", [f"{name}/centred", f"{name}/mean"], [name]))
    signature.answer_scale = scale
    return bytes(model.SerializeToString(deterministic=True))


def answered(answer: Callable[[Any], dict[str, Any]], signature: Conversion, inputs: Any) -> dict[str, Any]:
    """The native model's outputs after the same step."""
    assert signature.answer_scale
    outputs = answer(inputs)
    name = signature.outputs[0]["name"]
    scaled = np.asarray(outputs[name])
    mean, std = (_shaped(signature.answer_scale[field], list(scaled.shape[1:])) for field in ("mean", "std"))
    return {**outputs, name: (scaled * std + mean).astype(scaled.dtype)}


def _shaped(numbers: list[float], row_shape: list[int]) -> np.ndarray:
    """The numbers are for all values of a row, for each value, or for its last axis. A size of 0 is unknown."""
    if len(numbers) == 1:
        return np.array(numbers[0])
    if len(numbers) == math.prod(row_shape):
        return np.reshape(numbers, row_shape)
    if row_shape[-1:] in ([len(numbers)], [0]):
        return np.array(numbers)
    raise ValueError(f'"answer_scale" has {len(numbers)} means, but an answer of the model has the shape {row_shape}')
