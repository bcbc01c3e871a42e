"""Converts XGBoost, LightGBM and CatBoost models, alone or inside models of scikit-learn (harness.translate)."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import boosters
import estimator_inputs
import estimator_outputs
import estimator_parts
import estimator_to_onnx
import harness
import skl2onnx
from builder import Block, Builder

WHY = {
    "float32": "the native model compares in float32",
    "float64": "the native model compares in float64",
}


def convert(folder: Path, file: str, options: dict[str, Any]) -> tuple[bytes, dict[str, Any]]:
    found = boosters.load(folder / file)
    data, signature = _alone(found, options) if found.trees is not None else _inside(found, options)
    about = {
        "translator": "boosting",
        "framework": found.module.NAME,
        "framework_version": found.module.VERSION,
    }
    limits = signature["limits"] + found.how["limits"]
    return data, {**about, **signature, **found.how, "limits": limits}


def _inside(found: boosters.Model, options: dict[str, Any]) -> tuple[bytes, dict[str, Any]]:
    data, signature = estimator_to_onnx.converted(found.model, options)
    name, version = found.module.CONVERTER
    about = {"converter": f"skl2onnx+{name}", "converter_version": f"{skl2onnx.__version__}+{version}"}
    return data, {**about, **signature, "native": {"classes": signature["classes"]}}


def _alone(found: boosters.Model, options: dict[str, Any]) -> tuple[bytes, dict[str, Any]]:
    opset, stated = options.get("opset") or estimator_to_onnx.NEWEST_OPSET, options["stated"]
    estimator_to_onnx.check_opset(opset)
    native = "float64" if found.package == "lightgbm" else "float32"
    dtype = options["dtype"] or native
    classes = list(stated.get("classes") or []) if found.is_file else estimator_outputs.labels(found.trees)
    trees = boosters.converted(found.trees, classes, dtype, opset)
    names = [str(one.get("name") or "") for one in stated.get("inputs", [])]
    name = names[0] if len(names) == 1 and names[0] else "X"
    inputs = [{"name": name, "dtype": dtype, "shape": [None, len(trees.ranges)], "range": trees.ranges}]
    estimator_inputs.check_stated(stated.get("inputs", []), inputs)
    build = Builder(dtype, opset)
    answers = boosters.answers(build, found.trees, [Block(name, len(trees.ranges), dtype)], trees)
    typed = _typed_classes(found, classes) if trees.classes else []
    graph = estimator_to_onnx.finished(build, inputs, trees.outputs, answers, typed or trees.classes)
    signature = {
        "converter": trees.converter[0],
        "converter_version": trees.converter[1],
        "model": type(found.trees).__name__,
        "dtype": dtype,
        "dtype_reason": "requested" if options["dtype"] else WHY[native],
        "inputs": inputs,
        "outputs": trees.outputs,
        "classes": trees.classes,
        "features": estimator_parts.feature_names(found.trees),
        "limits": build.limits,
        "native": {"classes": trees.classes},
    }
    return graph.SerializeToString(deterministic=True), signature


def _typed_classes(found: boosters.Model, stated: list[Any]) -> list[Any]:
    """The classes in their own type, such as booleans. Files of XGBoost and LightGBM have only the stated ones."""
    if found.is_file and found.package != "catboost":
        return stated
    return list(found.trees.classes_)


if __name__ == "__main__":
    harness.translate(convert)
