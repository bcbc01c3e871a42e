"""Loads a user's ONNX file, and describes its inputs and outputs.

It also removes ZipMap nodes, which wrap a classifier's scores in maps, so that the outputs are tensors.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import onnx
import onnx.inliner  # onnx does not import it
import onnxruntime
from onnx import ModelProto, TensorProto, helper, numpy_helper

from polyshare.toolkit.programs.onnx_files.onnx_graph import DTYPES
from polyshare.toolkit.programs.onnx_files.weights import Weights
from polyshare.toolkit.programs.translators.common.harness import Unsupported

PASSES = {"Cast", "Identity", "Reshape", "Unsqueeze", "Squeeze", "Flatten", "Transpose"}  # they preserve indices
HINTS = {"range", "between", "columns", "categories", "text", "order"}  # about the values of an input
_PIXEL_RANGES = {
    "nominalrange_0_255": [0, 255],
    "nominalrange_16_235": [16, 235],
    "normalized_0_1": [0, 1],
    "normalized_1_1": [-1, 1],
}


def load(path: Path, weights: Weights) -> ModelProto:
    """Load a model; its large tensors go to `weights`. Raises Unsupported."""
    try:
        model = onnx.load(path, load_external_data=False)
    except Exception as error:
        raise Unsupported(f"{path.name} is not ONNX: {error}") from error
    versions = dict.fromkeys((one.domain, one.version) for one in model.opset_import)  # skl2onnx names some twice
    del model.opset_import[:]
    model.opset_import.extend(helper.make_opsetid(*one) for one in versions)
    try:
        weights.detach(model, path.parent)
    except ValueError as error:
        raise Unsupported(str(error)) from error
    return onnx.inliner.inline_local_functions(model) if len(model.functions) else model


def session_of(path: Path) -> onnxruntime.InferenceSession:
    """The original file in ONNX Runtime."""
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = options.inter_op_num_threads = 1
    options.log_severity_level = 3
    return onnxruntime.InferenceSession(path, options, providers=["CPUExecutionProvider"])


def fix_inputs(model: ModelProto, stated: list[dict[str, Any]]) -> dict[str, Any]:
    """Give inputs the sizes and values in the model's description, in place. Returns the values with their dtypes.

    An input with a value becomes a constant. Raises Unsupported if a value is missing or does not fit.
    """
    described = {str(one.get("name")): one for one in stated}
    constants = {tensor.name for tensor in model.graph.initializer}
    _normalise_sizes(model)
    found: dict[str, Any] = {}
    for value in [one for one in model.graph.input if one.name not in constants]:
        about, dims = described.get(value.name, {}), value.type.tensor_type.shape.dim
        _fix_sizes(dims, about.get("shape") or [])
        if "value" in about:
            tensor = _constant(value, about["value"])
            model.graph.initializer.append(tensor)
            model.graph.input.remove(value)
            found[value.name] = {"dtype": DTYPES[tensor.data_type], "value": numpy_helper.to_array(tensor).tolist()}
        elif not dims and value.type.HasField("tensor_type"):
            raise Unsupported(
                f"the input {value.name!r} is a single number for all rows: add its value to signature.json, such as "
                f'"inputs": [{{"name": "{value.name}", "value": 1}}]. The ONNX file will contain it'
            )
    return found


def _normalise_sizes(model: ModelProto) -> None:
    """Rewrite the unusual notations of some exporters for free and fixed sizes."""
    for value in (*model.graph.input, *model.graph.output, *model.graph.value_info):
        for dim in value.type.tensor_type.shape.dim:
            if dim.dim_value < 0 or dim.dim_param == "?":  # written by PaddlePaddle for a free size
                dim.Clear()
            elif dim.dim_param.isdecimal():  # written by transformers for a fixed size
                dim.dim_value = int(dim.dim_param)


def _fix_sizes(dims: Any, stated: list[Any]) -> None:
    """Set free dimensions to their stated sizes. A stated shape of another rank is ignored."""
    if len(stated) != len(dims):
        return
    for dim, size in zip(dims, stated, strict=True):
        if isinstance(size, int) and not dim.dim_value:
            dim.dim_value = size


def _constant(value: onnx.ValueInfoProto, stated: Any) -> TensorProto:
    kind = value.type.tensor_type
    shape = [dim.dim_value for dim in kind.shape.dim]
    if 0 in shape:
        raise Unsupported(f'the input {value.name!r} has a value in signature.json, but free sizes: add its "shape"')
    try:
        numbers = np.broadcast_to(np.array(stated, dtype=DTYPES[kind.elem_type]), shape)
    except (ValueError, TypeError, KeyError) as error:
        raise Unsupported(f"the value of {value.name!r} in signature.json does not fit its shape {shape}") from error
    return numpy_helper.from_array(np.ascontiguousarray(numbers), value.name)


def inputs_of(model: ModelProto, stated: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """The inputs with name, dtype, shape, and hints from the model's description or, for indices, from their table."""
    constants = {tensor.name for tensor in model.graph.initializer}
    described = {str(one.get("name")): one for one in stated}
    found = []
    for value in model.graph.input:
        if value.name in constants:
            continue
        kind = value.type.tensor_type
        if not value.type.HasField("tensor_type") or kind.elem_type not in DTYPES:
            raise Unsupported(f"the input {value.name!r} is not a tensor of numbers, booleans or text")
        shape = [_size(dim) for dim in kind.shape.dim]
        one: dict[str, Any] = {
            "name": value.name,
            "dtype": DTYPES[kind.elem_type],
            "shape": [_batch(shape[0]), *shape[1:]],
        }
        hints = described.get(value.name, {})
        one.update({name: hints[name] for name in HINTS if name in hints})
        if len(shape) == 4:
            one = _declared_pixels(model) | one
        rows = _table(model.graph, value.name)
        if rows and "int" in one["dtype"] and not HINTS & one.keys():
            one["between"] = [0, rows - 1]
        found.append(one)
    return found


def _declared_pixels(model: ModelProto) -> dict[str, Any]:
    """The hints in ONNX's standard metadata for images, whose keys and values have any letter case."""
    declared = {one.key.lower(): one.value.lower() for one in model.metadata_props}
    found: dict[str, Any] = {}
    if declared.get("image.bitmappixelformat") == "bgr8":
        found["order"] = "bgr"
    if pixels := _PIXEL_RANGES.get(declared.get("image.nominalpixelrange", "")):
        found["range"] = pixels
    return found


def _size(dim: onnx.TensorShapeProto.Dimension) -> int | str | None:
    """A dimension's size, else its name, else None. Equal names mean equal sizes."""
    if dim.HasField("dim_value"):
        return dim.dim_value
    return dim.dim_param or None


def _batch(size: int | str | None) -> int | None:
    return size if isinstance(size, int) else None


def outputs_of(model: ModelProto) -> list[dict[str, str]]:
    """The outputs of a model without maps: a label with its scores, or values."""
    values = list(model.graph.output)
    for value in values:
        if not value.type.HasField("tensor_type"):
            raise Unsupported(f"the output {value.name!r} is not a tensor: change the model to return tensors")
    is_label = [value.type.tensor_type.elem_type in (TensorProto.INT64, TensorProto.STRING) for value in values]
    roles = ["label" if one else "values" for one in is_label]
    if roles == ["label", "values"]:  # a classifier
        roles = ["label", "scores"]
    return [{"name": value.name, "role": role, "method": "run"} for value, role in zip(values, roles, strict=True)]


def without_maps(model: ModelProto) -> dict[str, list[str | int]]:
    """Remove the ZipMap nodes before outputs, in place; returns the keys of each by output, in column order."""
    maps: dict[str, list[str | int]] = {}
    by_output = {name: node for node in model.graph.node for name in node.output}
    for value in model.graph.output:
        node = by_output.get(value.name)
        if node is None or node.op_type != "ZipMap":
            continue
        named = {one.name: helper.get_attribute_value(one) for one in node.attribute}
        keys = named.get("classlabels_int64s") or [key.decode() for key in named.get("classlabels_strings", [])]
        maps[value.name] = list(keys)
        model.graph.node.remove(node)
        model.graph.node.append(helper.make_node("Identity", [node.input[0]], [value.name]))
        value.type.CopyFrom(helper.make_tensor_type_proto(TensorProto.FLOAT, [None, len(keys)]))
    return maps


def _table(graph: onnx.GraphProto, name: str) -> int | None:
    """The number of rows of the constant table that an input indexes, if any."""
    tables = {tensor.name: list(tensor.dims) for tensor in graph.initializer}
    for node in graph.node:
        if node.op_type == "Constant":
            tables[node.output[0]] = next((list(a.t.dims) for a in node.attribute if a.name == "value"), [])
    names = {name}
    for node in graph.node:
        if node.op_type in PASSES and node.input[0] in names:
            names.add(node.output[0])
        if node.op_type == "Gather" and node.input[1] in names and tables.get(node.input[0]):
            axis = next((attribute.i for attribute in node.attribute if attribute.name == "axis"), 0)
            return tables[node.input[0]][axis]
    return None
