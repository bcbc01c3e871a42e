"""Loads a TensorFlow, Keras or TFLite model with its inputs and outputs. Runs only inside a sandbox."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

# TensorFlow reads these on import. Thread counts and oneDNN change the order of sums.
os.environ.update(TF_ENABLE_ONEDNN_OPTS="0", TF_CPP_MIN_LOG_LEVEL="3", KERAS_BACKEND="tensorflow")

import keras
import numpy as np
import onnx
import tensorflow as tf
import tf2onnx

from polyshare.toolkit.model_files.formats import Format, format_of
from polyshare.toolkit.programs.translators.common import harness
from polyshare.toolkit.programs.translators.keras import keras_file
from polyshare.toolkit.programs.translators.networks import graph, purity
from polyshare.toolkit.programs.translators.tensorflow import onnx_nodes, widening
from polyshare.toolkit.programs.translators.tensorflow.preprocessing_layers import Substitutes

_TEXT = ("RegexFullMatch", "RegexReplace", "StaticRegexReplace", "Substr", "UnicodeDecode", "UnicodeTranscode")

tf.config.threading.set_intra_op_parallelism_threads(1)
tf.config.threading.set_inter_op_parallelism_threads(1)


@dataclass(frozen=True)
class ConvertedGraph:
    model: onnx.ModelProto
    limits: list[str]  # sentences for the certificate
    hints: dict[str, dict[str, Any]]  # by input, facts for generating test values, such as a vocabulary


@dataclass(frozen=True)
class LoadedFunction:
    """A model. `call` maps the inputs' arrays to the outputs', both in order. `convert` takes an opset."""

    kind: str
    loaded_by: str
    inputs: list[dict[str, Any]]  # name, dtype, shape; None is a free size
    outputs: list[str]
    call: Callable[[list[np.ndarray]], list[np.ndarray]]
    convert: Callable[[int], ConvertedGraph]
    half_type: str = ""  # float16 or bfloat16, if the model used that type before it was widened to float32


def load(path: Path, stated: dict[str, Any]) -> LoadedFunction:
    """The model in `path`: a SavedModel folder, a Keras file or a TFLite file. Raises harness.Unsupported.

    `stated` is its description.
    """
    if path.is_dir():
        return _saved_model(path)
    if format_of(path) is Format.TFLITE:
        return _lite(path)
    opened = keras_file.open_model(path, stated)
    loaded = _from_function(opened.call, _with_free_batch(opened), opened.outputs, opened.kind, "keras, safe mode")
    return replace(loaded, half_type=opened.half_type)


def _with_free_batch(opened: keras_file.KerasModel) -> list[dict[str, Any]]:
    """The model's inputs, with a free batch size for a Sequential that is not stateful.

    A Sequential without an Input records the size of its first batch, but it takes batches of any size.
    """
    if not isinstance(opened.model, keras.Sequential) or _has_state(opened.model):
        return opened.inputs
    return [{**one, "shape": [None, *one["shape"][1:]]} for one in opened.inputs]


def _has_state(layer: Any) -> bool:
    return getattr(layer, "stateful", False) or any(map(_has_state, getattr(layer, "layers", [])))


def _saved_model(path: Path) -> LoadedFunction:
    model, half_type = widening.load(path)
    signatures = dict(model.signatures)
    if "serving_default" not in signatures and len(signatures) != 1:
        there = ", ".join(sorted(signatures)) or "none"
        raise harness.Unsupported(
            f"the SavedModel has no signature serving_default; it has {there}: export it with one"
        )
    signature = signatures.get("serving_default") or next(iter(signatures.values()))
    specs = dict(sorted(signature.structured_input_signature[1].items()))  # their order is random
    for name, spec in specs.items():
        if spec.shape.rank is None:
            raise harness.Unsupported(f"input {name!r} has no shape in the SavedModel's signature: export it with one")
    inputs = [{"name": name, "dtype": spec.dtype.name, "shape": spec.shape.as_list()} for name, spec in specs.items()]
    keys = sorted(signature.structured_outputs)

    def call(values: Sequence[Any]) -> list[Any]:
        answers = signature(**dict(zip(specs, values, strict=True)))
        return [answers[key] for key in keys]

    loaded = _from_function(call, inputs, graph.distinct(keys, list(specs)), "SavedModel", "tf.saved_model.load")
    loaded.call.model = model  # type: ignore[attr-defined]  # keeps its variables alive
    return replace(loaded, half_type=half_type)


def _from_function(
    call: Callable[[Sequence[Any]], list[Any]],
    inputs: list[dict[str, Any]],
    outputs: list[str],
    kind: str,
    loaded_by: str,
) -> LoadedFunction:
    specs = [tf.TensorSpec(one["shape"], one["dtype"], name=f"input_{i}") for i, one in enumerate(inputs)]

    def named(*values: Any) -> dict[str, Any]:
        return {f"output_{i}": tf.identity(answer) for i, answer in enumerate(call(values))}

    function = tf.function(named, input_signature=specs)

    def native(arrays: list[np.ndarray]) -> list[np.ndarray]:
        answers = function(*[tf.constant(array, one.dtype) for array, one in zip(arrays, specs, strict=True)])
        return [answers[f"output_{i}"].numpy() for i in range(len(outputs))]

    def convert(opset: int) -> ConvertedGraph:
        substitutes = Substitutes(opset)
        with substitutes.installed():
            concrete = tf.function(named, input_signature=specs).get_concrete_function()
        limits = _check(concrete.graph)
        model = _converted(concrete, opset)
        onnx_nodes.restore(model)
        names = {f"input_{i}": one["name"] for i, one in enumerate(inputs)}
        graph.rename(model, names, {f"output_{i}": name for i, name in enumerate(outputs)})
        return ConvertedGraph(
            model, limits, {name: substitutes.hints.get(traced, {}) for traced, name in names.items()}
        )

    return LoadedFunction(kind, loaded_by, inputs, outputs, native, convert)


def _check(graph: Any) -> list[str]:
    """Refuse text operators that ONNX lacks; it can only look up whole texts. Returns sentences for the certificate."""
    definition = graph.as_graph_def()
    nodes = [*definition.node, *(node for one in definition.library.function for node in one.node_def)]
    found = {node.op for node in nodes}
    text = sorted(one for one in found if one in _TEXT or one.startswith("String"))
    if text:
        raise harness.Unsupported(
            f"the model splits or changes text ({', '.join(text)}), which TensorFlow does unlike any ONNX operator: "
            "use Keras's TextVectorization or StringLookup for texts, and save the model as a .keras file"
        )
    if any(one.startswith("Assign") for one in found):
        return [purity.MEMORY.format("its variables")]
    return []


def _converted(concrete: Any, opset: int) -> onnx.ModelProto:
    """Convert a traced function to ONNX.

    This replaces tf2onnx.convert.from_function, which loses StringLookup's tables and turns captured constants into
    inputs.
    """
    inputs = [one.name for one in concrete.inputs if one.dtype != tf.resource]
    outputs = [one.name for one in concrete.outputs]
    captured = {inner.op.name: outer for outer, inner in concrete.graph.captures if outer.dtype != tf.resource}
    names = tf2onnx.convert.tensor_names_from_structed(concrete, inputs, outputs)
    frozen, tables = tf2onnx.tf_loader.from_trackable(tf.Module(), concrete, inputs, outputs, False)
    for node in frozen.node:
        if node.name in captured:  # such as a Normalization's means
            value = tf.make_tensor_proto(captured[node.name].numpy())
            node.op = "Const"
            node.attr.clear()
            node.attr["dtype"].type = value.dtype
            node.attr["value"].tensor.CopyFrom(value)
    with tf.device("/cpu:0"):
        return tf2onnx.convert._convert_common(
            frozen,
            name=concrete.name,
            custom_op_handlers=onnx_nodes.HANDLERS,
            continue_on_error=True,
            opset=opset,
            input_names=[name for name in inputs if name.partition(":")[0] not in captured],
            output_names=outputs,
            tensors_to_rename=names,
            initialized_tables=tables,
        )[0]


def _lite(path: Path) -> LoadedFunction:
    try:
        interpreter = tf.lite.Interpreter(model_path=str(path), num_threads=1)
    except (ValueError, RuntimeError) as error:
        raise harness.Unsupported(f"TFLite can't open {path.name}: {error}") from error
    input_details, output_details = interpreter.get_input_details(), interpreter.get_output_details()
    names = graph.distinct([_bare(one["name"]) for one in input_details])
    outputs = graph.distinct([_bare(one["name"]) for one in output_details], names)
    inputs = [
        {
            "name": name,
            "dtype": np.dtype(one["dtype"]).name,
            "shape": [None if size < 0 else int(size) for size in one["shape_signature"]],
        }
        for name, one in zip(names, input_details, strict=True)
    ]

    def call(arrays: list[np.ndarray]) -> list[np.ndarray]:
        if not all(array.size for array in arrays):
            raise ValueError("TFLite does not support empty batches")
        for one, array in zip(input_details, arrays, strict=True):
            interpreter.resize_tensor_input(one["index"], array.shape, strict=True)
        interpreter.allocate_tensors()
        for one, array in zip(input_details, arrays, strict=True):
            interpreter.set_tensor(one["index"], array)
        interpreter.invoke()
        return [interpreter.get_tensor(one["index"]) for one in output_details]

    def convert(opset: int) -> ConvertedGraph:
        _refuse_hybrid(interpreter)
        inputs_before, outputs_before = (
            [one["name"] for one in details] for details in (input_details, output_details)
        )
        model = tf2onnx.convert.from_tflite(str(path), inputs_before, outputs_before, opset=opset)[0]
        graph.rename(
            model, dict(zip(inputs_before, names, strict=True)), dict(zip(outputs_before, outputs, strict=True))
        )
        return ConvertedGraph(model, [], {})

    return LoadedFunction("TFLite", "tf.lite.Interpreter", inputs, outputs, call, convert)


def _refuse_hybrid(interpreter: Any) -> None:
    """Refuse dynamic range quantisation: TFLite chooses the scales of int8 activations row by row at run time."""
    dtypes = {one["index"]: np.dtype(one["dtype"]) for one in interpreter.get_tensor_details()}
    for op in interpreter._get_ops_details():
        if op["op_name"] in ("DEQUANTIZE", "QUANTIZE", "GATHER", "EMBEDDING_LOOKUP"):
            continue
        types = {dtypes[index].name for index in op["inputs"] if index in dtypes}
        if "float32" in types and types & {"int8", "uint8"}:
            raise harness.Unsupported(
                f"the TFLite file is quantised by dynamic range: its {op['op_name']} rounds its input to int8 by "
                "scales chosen at run time, which no ONNX operator does: a translation would be off by about 1e-2. "
                "Register the original float model, or a fully quantised one (int8 inputs and outputs)"
            )


def _bare(name: str) -> str:
    return name.removeprefix("serving_default_").removesuffix(":0").replace(":", "_")
