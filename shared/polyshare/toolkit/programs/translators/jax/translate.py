"""Converts a JAX or Flax function to ONNX (harness.translate)."""

from __future__ import annotations

from collections.abc import Callable
from importlib.metadata import version
from pathlib import Path
from typing import Any

import jax
import jax2onnx
import onnx
from jax import export
from onnx import numpy_helper

from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.common import exact_scales, harness
from polyshare.toolkit.programs.translators.jax import loading
from polyshare.toolkit.programs.translators.networks import first_step, last_step, purity

NEWEST_OPSET = 23  # of jax2onnx 0.17.1


def convert(folder: Path, file: str, options: dict[str, Any]) -> tuple[bytes, ConvertedModel]:
    opset = options["opset"]
    if opset > NEWEST_OPSET:
        raise harness.Unsupported(f"jax2onnx supports opsets up to {NEWEST_OPSET}, not {opset}")
    stated = options["stated"]
    inputs = loading.inputs_of(stated)
    floats = [one["dtype"] for one in inputs if one["dtype"].startswith("float")]
    if options["dtype"] and set(floats) - {options["dtype"]}:
        raise harness.Unsupported(f"the function's inputs are {floats[0]} in signature.json, not {options['dtype']}")
    settings = loading.settings_of(stated, inputs)
    shapes = _shapes(inputs)
    with purity.Watch(folder) as watch:
        model = loading.load(folder, file, settings)
        before = purity.state(folder, None)
        answers = _answers(model, shapes)
    changed = purity.changes(before, purity.state(folder, None))
    roles = {one["name"]: one["role"] for one in settings["outputs"]}
    outputs = [{"name": name, "role": roles.get(name, "values"), "method": settings["function"]} for name in answers]
    made = jax2onnx.to_onnx(
        lambda *values: tuple(model(*values).values()),
        shapes,
        opset=opset,
        enable_double_precision=settings["double"],
        input_names=[one["name"] for one in inputs],
        output_names=[one["name"] for one in outputs],
    )
    del made.graph.value_info[:]  # jax2onnx leaves wrong shapes after a BatchNorm
    _narrow_biases(made)
    exact_scales.protect(made)
    signature = ConvertedModel(
        translator="jax",
        framework="JAX",
        framework_version=jax.__version__,
        converter="jax2onnx",
        converter_version=version("jax2onnx"),
        model=f"{settings['function']} of {file}"[:500],
        loaded_by="python",
        untrusted_types=["any: the model's source is a program"],
        dtype=floats[0] if floats else "none",
        dtype_reason="stated in signature.json",
        inputs=inputs,
        outputs=outputs,
        classes=list(stated.get("classes") or []),
        native=settings,
        limits=[*watch.limits, *changed],
    )
    return made.SerializeToString(deterministic=True), signature


def _answers(model: Callable[..., Any], shapes: list[jax.ShapeDtypeStruct]) -> dict[str, Any]:
    """The shapes of the outputs by name. This runs the model's Python code, without numbers."""
    try:
        return jax.eval_shape(model, *shapes)
    except jax.errors.ConcretizationTypeError as error:
        raise harness.Unsupported(
            "the function needs the numbers of an array in Python, as `if` and float() do: use jnp.where, jax.lax.cond "
            f"or jax.lax.fori_loop, so that jax.jit accepts it. JAX says: {str(error).partition(chr(10))[0]}"
        ) from error
    except (jax.errors.InconclusiveDimensionOperation, TypeError) as error:
        if isinstance(error, TypeError) and "_DimExpr" not in str(error):
            raise
        raise harness.Unsupported(
            "the function uses a size that its inputs leave free, such as the number of rows, in a branch, len() or "
            "range(): use x.shape[0] only in operations on arrays, or give the input a fixed size in signature.json"
        ) from error


def _shapes(inputs: list[dict[str, Any]]) -> list[jax.ShapeDtypeStruct]:
    """The inputs with symbols for free dimensions: one for the batch of all inputs, and one for each name."""
    wanted = []
    for number, one in enumerate(inputs):
        for axis, size in enumerate(one["shape"]):
            if not isinstance(size, int):
                wanted.append(_symbol_name(number, axis, size))
    names = list(dict.fromkeys(wanted))
    symbols = dict(zip(names, export.symbolic_shape(", ".join(names)), strict=True)) if names else {}
    waiting = iter(wanted)
    return [
        jax.ShapeDtypeStruct(
            tuple(size if isinstance(size, int) else symbols[next(waiting)] for size in one["shape"]), one["dtype"]
        )
        for one in inputs
    ]


def _symbol_name(number: int, axis: int, name: str | None) -> str:
    """The symbol for a free axis of the input with this number. `name` is that of the axis, if it has one."""
    if axis == 0:
        return "batch"
    return f"n_{name}" if name else f"n_{number}_{axis}"


def _narrow_biases(model: onnx.ModelProto) -> None:
    """Remove the float32 bias of zeros that jax2onnx adds to products in half precision."""
    constants = {tensor.name: tensor for tensor in model.graph.initializer}
    for node in model.graph.node:
        if node.op_type == "Gemm" and len(node.input) == 3 and {node.input[1], node.input[2]} <= constants.keys():
            weights, bias = constants[node.input[1]], constants[node.input[2]]
            if weights.data_type != bias.data_type and not numpy_helper.to_array(bias).any():
                del node.input[2]


def main() -> None:
    harness.translate(last_step.converter(first_step.converter(convert)))
