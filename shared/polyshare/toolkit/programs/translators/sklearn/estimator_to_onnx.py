"""Converts scikit-learn's estimators and pipelines to ONNX."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import onnx
import skl2onnx
import sklearn
from onnx import helper

from polyshare.toolkit.programs.onnx_files.graph_builder import KINDS
from polyshare.toolkit.programs.reconstruction import RECEIVED
from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.common import harness
from polyshare.toolkit.programs.translators.sklearn import (
    chaining,
    class_names,
    description,
    estimator_inputs,
    estimator_outputs,
    estimator_parts,
    estimators,
    gaps,
)
from polyshare.toolkit.programs.translators.sklearn.builder import Block, Builder, Table
from polyshare.toolkit.programs.translators.sklearn.saved_objects import SavedObjects

NEWEST_OPSET = 22  # of skl2onnx 1.20.0
OLDEST_OPSET = 13  # that the nodes written by this package support
ABOUT = {
    "framework": "scikit-learn",
    "framework_version": sklearn.__version__,
    "converter": "skl2onnx",
    "converter_version": skl2onnx.__version__,
}


def convert(folder: Path, file: str, options: dict[str, Any]) -> tuple[bytes, ConvertedModel]:
    described = description.read(options["stated"])
    saved = SavedObjects(folder)
    model = chaining.as_described(saved.model(file, described.key), described, saved)
    data, signature = converted(model, options, {"translator": "sklearn", "stages": True, **ABOUT, **saved.how()})
    add_files(signature, saved, options["stated"])
    return data, signature


def add_files(signature: ConvertedModel, saved: SavedObjects, stated: dict[str, Any]) -> None:
    """Add the facts about the loaded files to a signature, and the description that predict.py needs to load them."""
    signature.limits += saved.limits()
    signature.unused = saved.unused(signature.native["labels"] or signature.classes)
    signature.other_models = saved.other_models()
    input_names = [one["name"] for one in signature.inputs]
    signature.leave_out(saved.other_items([signature.classes, signature.features, input_names]))
    signature.numbers = saved.without_parameters(signature.numbers)
    signature.attributes = saved.attributes()
    signature.native["stated"] = description.own_fields(stated)


def converted(model: Any, options: dict[str, Any], origin: dict[str, Any]) -> tuple[bytes, ConvertedModel]:
    """The ONNX file of a fitted model, and its signature. `origin` has the fields that depend on the framework."""
    opset = options.get("opset") or NEWEST_OPSET
    check_opset(opset)
    dtype = options["dtype"] or "float64"
    inputs = estimator_inputs.inputs_of(model, options["stated"].get("inputs", []), dtype)
    outputs = estimator_outputs.outputs_of(model)
    build = Builder(dtype, opset)
    columns = estimator_inputs.columns(model, inputs)
    table = _table(build, inputs, columns)
    answers = estimators.answers(build, model, table)
    if options["stated"].get("alarm"):
        build.node("Identity", build.joined(estimators.prepared(build, model, table)).name, called=RECEIVED)
    classes = estimator_outputs.labels(model) if outputs[0]["role"] == "label" else []
    targets = estimator_outputs.targets(model)
    typed = list(model.classes_) if classes else []  # booleans and floats keep their type
    named = class_names.named(build, answers, typed, options["stated"])
    graph = finished(build, inputs, outputs, named.answers, named.classes, targets)
    reason = "requested" if options["dtype"] else "the native model computes in float64"
    if build.narrow:
        reason += f"; the converter supports only float32 for {', '.join(dict.fromkeys(build.narrow))}"
    signature = ConvertedModel(
        **origin,
        model=" > ".join(map(estimator_parts.name_of, estimator_parts.steps(model)))[:500],
        dtype=dtype,
        dtype_reason=reason,
        inputs=inputs,
        outputs=outputs,
        classes=list(map(estimator_outputs.json_label, named.classes)),
        features=estimator_parts.feature_names(model),
        imputed=[at for at, column in enumerate(columns) if column.values.filled],
        limits=build.limits + estimator_inputs.limits(columns),
        texts=estimator_inputs.text_rules(columns),
        allowed=estimator_inputs.allowed_values(columns),
        reads_cells=True,
        native={"labels": named.labels},
    )
    signature.needed = gaps.needed_inputs(model, signature, columns)
    return graph.SerializeToString(deterministic=True), signature


def _table(build: Builder, inputs: list[dict[str, Any]], columns: list[estimator_inputs.InputColumn]) -> Table:
    """The inputs as a block for each column of the training data, or as one if their numbers need no distinction."""
    whole = {one["name"]: Block(one["name"], one["shape"][1], one["dtype"]) for one in inputs}
    if estimator_inputs.are_plain(columns):
        return list(whole.values())
    by_input = {name: build.columns([block]) for name, block in whole.items()}
    table = []
    for column in columns:
        block = Block("", 1, build.dtype)
        if column.input:
            block = by_input[column.input["name"]][column.position]
        if column.values.are_float32 and block.kind == "float64":
            block = replace(block, name=build.rounded(block.name))
        table.append(replace(block, column=column.name, values=column.values))
    return table


def finished(
    build: Builder,
    inputs: list[dict[str, Any]],
    outputs: list[dict[str, str]],
    answers: dict[str, str],
    classes: list[Any],
    targets: Sequence[np.ndarray] = (),
) -> onnx.ModelProto:
    """Finish the ONNX model. `answers` has the graph's value for each method, such as "predict".

    These values become the outputs. Labels get the type of the `classes`.
    """
    check_names(inputs, outputs)
    results = []
    for one in outputs:
        shape: list[int | None]
        value, kind, shape = answers[one["method"]], build.dtype, [None, None]
        if one["role"] == "label" and targets:
            kind = estimator_outputs.label_dtype(targets[0])
            shape = [None, len(targets)]
        elif one["role"] == "label":
            kind = estimator_outputs.label_dtype(classes)
            value, shape = build.shaped(value, -1), [None]
        elif one["method"] == "decision_function" and not classes:
            value = build.shaped(value, -1, 1)
        elif one["method"] == "decision_function" and len(classes) == 2:
            second = build.node("Gather", value, build.constant(np.array([-1])), axis=1)
            value = build.node("Concat", build.node("Neg", second), second, axis=1)
        build.node("Cast", value, called=one["name"], to=KINDS[kind])
        results.append(helper.make_tensor_value_info(one["name"], KINDS[kind], shape))
    values = [helper.make_tensor_value_info(one["name"], KINDS[one["dtype"]], one["shape"]) for one in inputs]
    return build.model(values, results)


def check_names(inputs: list[dict[str, Any]], outputs: list[dict[str, str]]) -> None:
    taken = {one["name"] for one in inputs} & {one["name"] for one in outputs}
    if taken:
        raise harness.Unsupported(f"the input {taken.pop()!r} has an output's name: rename that column and train again")


def check_opset(opset: int) -> None:
    if not OLDEST_OPSET <= opset <= NEWEST_OPSET:
        raise harness.Unsupported(f"the converter supports opsets {OLDEST_OPSET} to {NEWEST_OPSET}, not {opset}")
