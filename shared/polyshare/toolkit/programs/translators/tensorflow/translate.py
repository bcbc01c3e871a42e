"""Converts TensorFlow, Keras and TFLite models to ONNX (harness.translate)."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import tensorflow as tf
import tf2onnx

from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.common import exact_scales, harness
from polyshare.toolkit.programs.translators.networks import first_step, fourier, graph, last_step
from polyshare.toolkit.programs.translators.tensorflow import converter_fixes, loading

NEWEST_OPSET = 18  # of tf2onnx 1.17.0


def convert(folder: Path, file: str, options: dict[str, Any]) -> tuple[bytes, ConvertedModel]:
    opset = options["opset"]
    if opset > NEWEST_OPSET:
        raise harness.Unsupported(f"tf2onnx supports opsets up to {NEWEST_OPSET}, not {opset}")
    stated = options["stated"]
    loaded = loading.load(folder / file, stated)
    dtype = graph.float_type(loaded.inputs, options["dtype"])
    result = loaded.convert(opset)
    converted = result.model
    converter_fixes.gelu(converted)
    has_spectrum = fourier.replace_transforms(converted)
    exact_scales.protect(converted)
    graph.check_operators(converted, "tf2onnx")
    signature = ConvertedModel(
        translator="tensorflow",
        framework="tensorflow",
        framework_version=tf.__version__,
        converter="tf2onnx",
        converter_version=tf2onnx.__version__,
        model=loaded.kind,
        loaded_by=loaded.loaded_by,
        dtype=dtype,
        dtype_reason="the model's own",
        limits=result.limits,
        half_type=loaded.half_type,
        has_spectrum=has_spectrum,
        sizes=_sound_sizes(loaded.inputs) if has_spectrum else {},
        native={"inputs": loaded.inputs, "arguments": stated.get("arguments")},
        **graph.interface(converted, loaded.inputs, loaded.outputs, "call", _with_hints(stated, result.hints)),
    )
    return converted.SerializeToString(deterministic=True), signature


def _sound_sizes(inputs: list[dict[str, Any]]) -> dict[str, list[int]]:
    """The lengths with which each free axis, except the batch, is tested. The keys are `input/axis`.

    A model with a Fourier transform usually takes audio, and the default test sizes are shorter than one of its frames.
    """
    axes = ((one["name"], axis, size) for one in inputs for axis, size in enumerate(one["shape"]))
    return {f"{name}/{axis}": fourier.SOUND_SIZES for name, axis, size in axes if axis and size is None}


def _with_hints(stated: dict[str, Any], hints: dict[str, dict[str, Any]]) -> dict[str, Any]:
    """The model's description, with the hints that its preprocessing layers give about each input.

    A hint is a fact for generating test values, such as a vocabulary or a range. A hint that the description states
    replaces the layer's hint of the same kind.
    """
    inputs = {name: {"name": name, **own} for name, own in hints.items()}
    for one in stated.get("inputs", []):
        inputs.setdefault(one.get("name"), {}).update(one)
    return {**stated, "inputs": list(inputs.values())}


def main() -> None:
    harness.translate(last_step.converter(first_step.converter(convert)))
