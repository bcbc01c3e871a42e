"""Adds a preprocessing step before a network's only input, as its description (signature.json) requests.

The step is added both to the ONNX graph and to the original (native) model. These fields request it:

- "steps": [{"mean": […], "std": […]}] is a scaler.
- "image_shape": [1, 28, 28] lets a network of flattened pixels take images.
- "window_values": 72 fixes the length of a network that takes series of any length.
"""

from __future__ import annotations

import math
from pathlib import Path
from typing import Any

import numpy as np
import onnx
from onnx import helper, numpy_helper

from polyshare.toolkit.programs.onnx_files.onnx_graph import graphs
from polyshare.toolkit.programs.reconstruction import RECEIVED
from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.common import harness


def converter(convert: harness.Convert) -> harness.Convert:
    """Wrap a converter so that its ONNX model starts with the step."""

    def with_step(folder: Path, file: str, options: dict[str, Any]) -> tuple[bytes, ConvertedModel]:
        data, signature = convert(folder, file, options)
        steps, image_shape = (options["stated"].get(name) for name in ("steps", "image_shape"))
        window_values = options["stated"].get("window_values")
        if not (steps or image_shape or window_values):
            return data, signature
        model = onnx.load_model_from_string(data)
        if window_values:
            _fix_length(model, signature.inputs[0], window_values)
        if steps:
            signature.native["steps"] = steps
            _prepend_scaler(model, *_scale(signature))
        elif image_shape:
            signature.native["row_shape"] = _prepend_reshape(model, signature.inputs, image_shape)
        return model.SerializeToString(deterministic=True), signature

    return with_step


def loader(load: harness.Load) -> harness.Load:
    """Wrap a loader so that its native model starts with the same step."""

    def with_step(answer: harness.Answer, signature: ConvertedModel) -> harness.Answer:
        if signature.native.get("steps"):
            name, mean, std = _scale(signature)
            return lambda arrays: _with_received(answer, name, (arrays[name] - mean) / std)
        if shape := signature.native.get("row_shape"):
            return lambda arrays: answer({name: one.reshape(len(one), *shape) for name, one in arrays.items()})
        return answer

    def loaded(folder: Path, file: str) -> harness.Ready:
        ready = load(folder, file)
        return lambda signature: with_step(ready(signature), signature)

    return loaded


def _with_received(answer: harness.Answer, name: str, scaled: np.ndarray) -> dict[str, Any]:
    return answer({name: scaled}) | {RECEIVED: scaled}


def _scale(signature: ConvertedModel) -> tuple[str, np.ndarray, np.ndarray]:
    """The input's name, and the mean and the deviation in the shape of its rows. Raises harness.Unsupported."""
    try:
        (step,) = signature.native["steps"]
        (one,) = signature.inputs
        if step.keys() != {"mean", "std"} or "float" not in one["dtype"]:
            raise ValueError
        mean, std = (np.array(step[key], one["dtype"]).reshape(one["shape"][1:]) for key in ("mean", "std"))
        if not std.all() or not math.isfinite(mean.sum() + std.sum()):
            raise ValueError
    except (AttributeError, TypeError, ValueError) as error:
        raise harness.Unsupported(
            'a network can have one step, before its only input of floats: "steps": [{"mean": […], "std": […]}], with '
            "a number for each value of a row, and no deviation of 0"
        ) from error
    return one["name"], mean, std


def _fix_length(model: onnx.ModelProto, described: dict[str, Any], values: int) -> None:
    """Give an input's only free size the length of a window, also in its description."""
    shape = described["shape"]
    free = [axis for axis, size in enumerate(shape) if axis and not isinstance(size, int)]
    if len(free) == 1:
        length = values // math.prod(size for size in shape[1:] if isinstance(size, int))
        described["shape"] = [length if axis in free else size for axis, size in enumerate(shape)]
        _dimensions(model, described["name"])[free[0]].dim_value = length


def _dimensions(model: onnx.ModelProto, name: str) -> Any:
    return next(one for one in model.graph.input if one.name == name).type.tensor_type.shape.dim


def _prepend_scaler(model: onnx.ModelProto, name: str, mean: np.ndarray, std: np.ndarray) -> None:
    _replace_uses(model, name, RECEIVED)
    model.graph.initializer.append(numpy_helper.from_array(mean, f"{name}/mean"))
    model.graph.initializer.append(numpy_helper.from_array(std, f"{name}/std"))
    model.graph.node.insert(0, helper.make_node("Sub", [name, f"{name}/mean"], [f"{name}/centred"]))
    model.graph.node.insert(1, helper.make_node("Div", [f"{name}/centred", f"{name}/std"], [RECEIVED]))


def _prepend_reshape(model: onnx.ModelProto, inputs: list[dict[str, Any]], image_shape: list[int]) -> list[int]:
    """Give the input the shape of images, also in `inputs`. Returns its former one. Raises harness.Unsupported."""
    rows, *row_shape = inputs[0]["shape"]
    is_fixed = all(isinstance(size, int) for size in row_shape)
    if len(inputs) > 1 or not is_fixed or math.prod(row_shape) != math.prod(image_shape):
        raise harness.Unsupported('"image_shape" needs a network with one input, and a value in it for each pixel')
    name = inputs[0]["name"]
    inputs[0] = {"name": name, "dtype": inputs[0]["dtype"], "shape": [rows, *image_shape]}
    dimensions = _dimensions(model, name)
    del dimensions[1:]
    for size in image_shape:
        dimensions.add(dim_value=size)
    _replace_uses(model, name, f"{name}/flat")
    model.graph.initializer.append(numpy_helper.from_array(np.array([-1, *row_shape], np.int64), f"{name}/shape"))
    model.graph.node.insert(0, helper.make_node("Reshape", [name, f"{name}/shape"], [f"{name}/flat"]))
    return row_shape


def _replace_uses(model: onnx.ModelProto, name: str, replacement: str) -> None:
    for graph in graphs(model.graph):
        for node in graph.node:
            node.input[:] = [replacement if one == name else one for one in node.input]
