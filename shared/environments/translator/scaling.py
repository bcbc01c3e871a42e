"""Puts a scaler before a network: "steps": [{"mean": […], "std": […]}] in its description."""

from __future__ import annotations

import math
from pathlib import Path
from typing import Any

import harness
import numpy as np
import onnx
from onnx import helper, numpy_helper
from onnx_graph import graphs


def converter(convert: harness.Convert) -> harness.Convert:
    """A converter whose ONNX model scales its input first."""

    def scaled(folder: Path, file: str, options: dict[str, Any]) -> tuple[bytes, dict[str, Any]]:
        data, signature = convert(folder, file, options)
        if not options["stated"].get("steps"):
            return data, signature
        signature.setdefault("native", {})["steps"] = options["stated"]["steps"]
        model = onnx.load_model_from_string(data)
        _prepend(model, *_scale(signature))
        return model.SerializeToString(deterministic=True), signature

    return scaled


def loader(load: harness.Load) -> harness.Load:
    """A loader whose native model does the same."""

    def scaled(answer: harness.Answer, signature: dict[str, Any]) -> harness.Answer:
        if not signature["native"].get("steps"):
            return answer
        name, mean, std = _scale(signature)
        return lambda arrays: answer({name: (arrays[name] - mean) / std})

    def loaded(folder: Path, file: str) -> harness.Ready:
        ready = load(folder, file)
        return lambda signature: scaled(ready(signature), signature)

    return loaded


def _scale(signature: dict[str, Any]) -> tuple[str, np.ndarray, np.ndarray]:
    """The input's name, and the mean and the deviation in the shape of its rows. Raises harness.Unsupported."""
    try:
        (step,) = signature["native"]["steps"]
        (one,) = signature["inputs"]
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


def _prepend(model: onnx.ModelProto, name: str, mean: np.ndarray, std: np.ndarray) -> None:
    for graph in graphs(model.graph):
        for node in graph.node:
            node.input[:] = [f"{name}/scaled" if one == name else one for one in node.input]
    model.graph.initializer.append(numpy_helper.from_array(mean, f"{name}/mean"))
    model.graph.initializer.append(numpy_helper.from_array(std, f"{name}/std"))
    model.graph.node.insert(0, helper.make_node("Sub", [name, f"{name}/mean"], [f"{name}/centred"]))
    model.graph.node.insert(1, helper.make_node("Div", [f"{name}/centred", f"{name}/std"], [f"{name}/scaled"]))
