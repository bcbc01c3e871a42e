"""Converts TensorFlow, Keras and TFLite models to ONNX (harness.translate)."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import converter_fixes
import exact_scales
import graph
import harness
import loading
import scaling
import tensorflow as tf
import tf2onnx

NEWEST_OPSET = 18  # of tf2onnx 1.17.0


def convert(folder: Path, file: str, options: dict[str, Any]) -> tuple[bytes, dict[str, Any]]:
    opset = options["opset"]
    if opset > NEWEST_OPSET:
        raise harness.Unsupported(f"tf2onnx supports opsets up to {NEWEST_OPSET}, not {opset}")
    loaded = loading.load(folder / file)
    dtype = graph.float_type(loaded.inputs, options["dtype"])
    converted, limits = loaded.convert(opset)
    converter_fixes.gelu(converted)
    exact_scales.protect(converted)
    graph.check_operators(converted, "tf2onnx")
    signature = {
        "translator": "tensorflow",
        "framework": "tensorflow",
        "framework_version": tf.__version__,
        "converter": "tf2onnx",
        "converter_version": tf2onnx.__version__,
        "model": loaded.kind,
        "loaded_by": loaded.loaded_by,
        "untrusted_types": [],
        "dtype": dtype,
        "dtype_reason": "the model's own",
        "limits": limits,
        **graph.interface(converted, loaded.inputs, loaded.outputs, "call", options["stated"]),
    }
    return converted.SerializeToString(deterministic=True), signature


if __name__ == "__main__":
    harness.translate(scaling.converter(convert))
