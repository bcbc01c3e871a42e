"""Converts a user's ONNX file to the requested opset, and turns maps of scores into tensors (harness.translate)."""

from __future__ import annotations

from functools import cache
from pathlib import Path
from typing import Any

import onnx
from onnx import version_converter

from polyshare.toolkit.programs.onnx_files.weights import Weights
from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.common import harness
from polyshare.toolkit.programs.translators.networks import first_step, graph, last_step, processing
from polyshare.toolkit.programs.translators.onnx import onnx_file
from polyshare.toolkit.programs.translators.onnx.constant_branches import without_known_branches


def convert(folder: Path, file: str, options: dict[str, Any]) -> tuple[bytes, ConvertedModel]:
    weights = Weights()
    model = onnx_file.load(folder / file, weights)
    version = next((one.version for one in model.opset_import if one.domain in ("", "ai.onnx")), 0)
    producer = " ".join(part for part in (model.producer_name, model.producer_version) if part) or "unknown"
    ir = model.ir_version
    maps = onnx_file.without_maps(model)
    stated = options["stated"].get("inputs", [])
    values = onnx_file.fix_inputs(model, stated)
    if values:
        without_known_branches(model)
    opset = options["opset"]
    if not version:  # all operators belong to ai.onnx.ml
        model.opset_import.append(onnx.helper.make_opsetid("", opset))
    elif opset != version:
        try:
            model = version_converter.convert_version(model, opset)
            onnx.checker.check_model(model, full_check=True)
        except Exception as error:
            raise harness.Unsupported(
                f"onnx can't convert the model from opset {version} to {opset}: request opset {version} "
                f"({str(error)[:500]})"
            ) from error
    inputs, outputs = onnx_file.inputs_of(model, stated), onnx_file.outputs_of(model)
    floats = [one["dtype"] for one in inputs if one["dtype"].startswith("float")]
    if options["dtype"] and set(floats) - {options["dtype"]}:
        raise harness.Unsupported(f"the file's inputs are {floats[0]}: the types of an ONNX file can't be changed")
    signature = ConvertedModel(
        translator="onnx",
        framework="ONNX",
        framework_version=f"IR {ir}, opset {version}",
        converter="onnx",
        converter_version=onnx.__version__,
        model=f"ONNX of {producer}"[:500],
        loaded_by="onnx",
        dtype=floats[0] if floats else "none",
        dtype_reason="the file's own",
        inputs=inputs,
        outputs=outputs,
        classes=next(iter(maps.values()), []) or graph.classes(model, options["stated"].get("classes")),
        native={"maps": maps, "values": values},
    )
    data, session = weights.beside(model, options["out"]), cache(onnx_file.session_of)
    weights.data.clear()
    if not values:
        processing.of_exported(signature, model, options["processor"], lambda x: session(folder / file).run(None, x))
    return data, signature


def main() -> None:
    harness.translate(last_step.converter(first_step.converter(convert)))
