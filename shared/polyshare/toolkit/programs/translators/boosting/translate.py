"""Converts XGBoost, LightGBM and CatBoost models, alone or inside models of scikit-learn (harness.translate)."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import skl2onnx

from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.boosting import boosters
from polyshare.toolkit.programs.translators.common import harness
from polyshare.toolkit.programs.translators.sklearn import (
    class_names,
    description,
    estimator_inputs,
    estimator_outputs,
    estimator_parts,
    estimator_to_onnx,
)
from polyshare.toolkit.programs.translators.sklearn.builder import Block, Builder
from polyshare.toolkit.programs.translators.sklearn.saved_objects import SavedObjects

WHY = {
    "float32": "the native model compares in float32",
    "float64": "the native model compares in float64",
}


def convert(folder: Path, file: str, options: dict[str, Any]) -> tuple[bytes, ConvertedModel]:
    described = description.read(options["stated"])
    saved = SavedObjects(folder)
    found = boosters.load(saved, file, described)
    origin = {"translator": "boosting", **_about(found), **saved.how()}
    if found.trees is None:
        data, signature = estimator_to_onnx.converted(found.model, options, origin)
    else:
        data, signature = _alone(found, described, options, origin)
    estimator_to_onnx.add_files(signature, saved, options["stated"])
    signature.limits += found.limits
    return data, signature


def _about(found: boosters.LoadedBooster) -> dict[str, str]:
    """The framework and the converter."""
    if not found.package:
        return estimator_to_onnx.ABOUT
    name, version = found.module.CONVERTER
    if found.trees is None:
        name = f"skl2onnx+{name}"
        version = f"{skl2onnx.__version__}+{version}"
    return {
        "framework": found.module.NAME,
        "framework_version": found.module.VERSION,
        "converter": name,
        "converter_version": version,
    }


def _alone(
    found: boosters.LoadedBooster,
    described: description.EstimatorDescription,
    options: dict[str, Any],
    origin: dict[str, Any],
) -> tuple[bytes, ConvertedModel]:
    opset, stated = options.get("opset") or estimator_to_onnx.NEWEST_OPSET, options["stated"]
    estimator_to_onnx.check_opset(opset)
    native = "float64" if found.package == "lightgbm" else "float32"
    dtype = options["dtype"] or native
    classes = estimator_outputs.labels(found.trees)
    if found.is_file:
        classes = [] if described.labels else list(stated.get("classes") or [])
    trees = boosters.converted(found.trees, classes, dtype, opset)
    names = [str(one.get("name") or "") for one in stated.get("inputs", [])]
    name = names[0] if len(names) == 1 and names[0] else "X"
    inputs = [{"name": name, "dtype": dtype, "shape": [None, len(trees.ranges)], "range": trees.ranges}]
    estimator_inputs.check_stated(stated.get("inputs", []), inputs)
    build = Builder(dtype, opset)
    answers = boosters.answers(build, found.trees, [Block(name, len(trees.ranges), dtype)], trees)
    typed = _typed_classes(found, classes) if trees.classes else []
    named = class_names.named(build, answers, typed or trees.classes, stated)
    graph = estimator_to_onnx.finished(build, inputs, trees.outputs, named.answers, named.classes)
    signature = ConvertedModel(
        **origin,
        model=type(found.trees).__name__,
        dtype=dtype,
        dtype_reason="requested" if options["dtype"] else WHY[native],
        inputs=inputs,
        outputs=trees.outputs,
        classes=list(map(estimator_outputs.json_label, named.classes)) if named.labels else trees.classes,
        features=[one.name for one in described.columns] or estimator_parts.feature_names(found.trees),
        limits=build.limits,
        native={"classes": trees.classes, "labels": named.labels},
    )
    return graph.SerializeToString(deterministic=True), signature


def _typed_classes(found: boosters.LoadedBooster, stated: list[Any]) -> list[Any]:
    """The classes in their own type, such as booleans. Files of XGBoost and LightGBM have only the stated ones."""
    if found.is_file and found.package != "catboost":
        return stated
    return list(found.trees.classes_)


def main() -> None:
    harness.translate(convert)
