"""Inspects and edits the ONNX graphs that converters of neural networks write."""

from __future__ import annotations

from typing import Any

import onnx
from onnx import ModelProto, TensorProto

from polyshare.toolkit.programs.onnx_files.onnx_graph import graphs
from polyshare.toolkit.programs.signature import HINTS
from polyshare.toolkit.programs.translators.common import harness

INTEGERS = {
    TensorProto.INT8, TensorProto.INT16, TensorProto.INT32, TensorProto.INT64,
    TensorProto.UINT8, TensorProto.UINT16, TensorProto.UINT32, TensorProto.UINT64,
}  # fmt: skip
# Operators that keep an integer input an index into a table; others, such as float arithmetic, do not.
INDEX_PRESERVING = {
    "Cast", "Identity", "Reshape", "Squeeze", "Unsqueeze", "Flatten", "Transpose", "Slice", "Split", "Expand", "Tile",
    "Concat", "Add", "Mul", "Less", "Where", "Clip", "Max", "Min",
}  # fmt: skip
MAX_WORDS = 500
UNCHANGED = ("Identity", "Cast", "Reshape", "Squeeze", "Unsqueeze", "Flatten")


def check_operators(model: ModelProto, converter: str) -> None:
    """Raises harness.Unsupported naming the operators that the converter could not translate."""
    versions = {one.domain: one.version for one in model.opset_import}
    unknown = {
        f"{node.domain}.{node.op_type}" if node.domain else node.op_type
        for graph in graphs(model.graph)
        for node in graph.node
        if node.domain not in ("", "ai.onnx.ml") or not _known(node, versions)
    } - {"com.microsoft.Tokenizer"}  # the gate, which checks every translation, allows this operator
    if unknown:
        raise harness.Unsupported(
            f"{converter} has no ONNX form of {', '.join(sorted(unknown))[:500]}: build the model of other operations"
        )


def rename(model: ModelProto, inputs: dict[str, str], outputs: dict[str, str]) -> None:
    """Give inputs and outputs new names (old → new), in this order. Inner values with such a name get another one.

    Raises harness.Unsupported if one is missing because the converter found it unused.
    """
    _reorder(model.graph.input, inputs)
    _reorder(model.graph.output, outputs)
    new = {**inputs, **outputs}
    clashes = _inner_names(model) & set(new.values())
    new.update({name: f"{name}/inner" for name in clashes if name not in new})
    for graph in graphs(model.graph):
        for node in graph.node:
            node.input[:] = [new.get(name, name) for name in node.input]
            node.output[:] = [new.get(name, name) for name in node.output]
        for value in (*graph.input, *graph.output, *graph.value_info, *graph.initializer):
            value.name = new.get(value.name, value.name)


def _reorder(values: Any, names: dict[str, str]) -> None:
    """Put a graph's inputs or outputs in the order of their old names. Raises harness.Unsupported if they differ."""
    there = {one.name: one for one in values}
    if there.keys() != names.keys():
        raise harness.Unsupported(
            f"the converter kept {', '.join(there) or 'nothing'} of {', '.join(names.values())}: export the model "
            "without inputs that it does not use"
        )
    ordered = [onnx.ValueInfoProto.FromString(there[old].SerializeToString()) for old in names]
    del values[:]
    values.extend(ordered)


def _inner_names(model: ModelProto) -> set[str]:
    """The names of all constants, and of all values that nodes read or write."""
    names: set[str] = set()
    for graph in graphs(model.graph):
        names.update(one.name for one in graph.initializer)
        for node in graph.node:
            names.update(node.input, node.output)
    return names


def _bounds(model: ModelProto) -> dict[str, list[int]]:
    """The range [first, last] of each integer input that indexes a table, such as tokens."""
    tables = {one.name: one.dims[0] for one in model.graph.initializer if one.dims}
    for node in model.graph.node:
        if node.op_type == "Constant" and node.attribute and node.attribute[0].t.dims:
            tables[node.output[0]] = node.attribute[0].t.dims[0]
    found = {}
    for value in model.graph.input:
        if value.type.tensor_type.elem_type not in INTEGERS:
            continue
        carried, sizes = {value.name}, []
        for node in model.graph.node:  # in topological order
            if node.op_type == "Gather" and node.input[1] in carried and node.input[0] in tables:
                sizes.append(tables[node.input[0]])
            elif node.op_type in INDEX_PRESERVING and carried & set(node.input):
                carried.update(node.output)
        if sizes:
            found[value.name] = [0, min(sizes) - 1]
    return found


def _words(model: ModelProto) -> dict[str, list[str]]:
    """The texts that the model knows, for each input of whole texts, and one that it does not know."""
    found = {}
    for node in model.graph.node:
        for one in node.attribute:
            if node.op_type in ("CategoryMapper", "LabelEncoder") and one.name in ("cats_strings", "keys_strings"):
                words = [word.decode() for word in one.strings]
                found[node.input[0]] = [*words[:: max(1, len(words) // MAX_WORDS)], "?"]
    return found


def _roles(model: ModelProto) -> list[str]:
    """The role of each output: `scores` of a softmax over two or more classes, `label` of an ArgMax, or `values`."""
    maker = {name: node for node in model.graph.node for name in node.output}
    found = []
    for value in model.graph.output:
        node = maker.get(value.name)
        while node is not None and node.op_type in UNCHANGED:
            node = maker.get(node.input[0])
        kind = node.op_type if node is not None else ""
        dims = value.type.tensor_type.shape.dim
        if kind in ("Softmax", "LogSoftmax") and len(dims) > 1 and dims[-1].dim_value != 1:
            found.append("scores")
        else:
            found.append("label" if kind == "ArgMax" else "values")
    return found


def classes(model: ModelProto, stated: Any) -> list[Any]:
    """The classes in the model's description, if its only softmax, or else its only output, has a score for each."""
    outputs = list(model.graph.output)
    scores = [value for value, role in zip(outputs, _roles(model), strict=True) if role == "scores"] or outputs
    if len(scores) != 1 or not isinstance(stated, list) or len(stated) < 2:
        return []
    sizes = [one.dim_value for one in scores[0].type.tensor_type.shape.dim]
    return stated if sizes[1:][-1:] in ([len(stated)], [0]) else []  # 0: the exporter doesn't know the size


def keeps_float16(inputs: list[dict[str, Any]]) -> bool:
    """Whether an input has float16. Such a model is translated in that type, instead of being widened to float32."""
    return any(one.get("dtype") == "float16" for one in inputs)


def float_type(inputs: list[dict[str, Any]], requested: str | None) -> str:
    """The type of the floating-point inputs, or "none". Raises harness.Unsupported if another one is requested."""
    floats = sorted({one["dtype"] for one in inputs if "float" in one["dtype"]})
    if requested and floats not in ([], [requested]):
        raise harness.Unsupported(
            f"the model's inputs are {', '.join(floats)}: dtype {requested} would need another training"
        )
    return floats[0] if floats else "none"


def interface(
    model: ModelProto, inputs: list[dict[str, Any]], outputs: list[str], method: str, stated: dict[str, Any]
) -> dict[str, Any]:
    """The signature's inputs, outputs and classes; `stated` is the model's description."""
    found = _roles(model)
    return {
        "inputs": _hinted(inputs, model, stated.get("inputs", [])),
        "outputs": [{"name": name, "role": role, "method": method} for name, role in zip(outputs, found, strict=True)],
        "classes": classes(model, stated.get("classes")),
    }


def _hinted(inputs: list[dict[str, Any]], model: ModelProto, stated: list[Any]) -> list[dict[str, Any]]:
    """Add hints for generating rows to the inputs, from the model's description, else from the graph."""
    known, words = _bounds(model), _words(model)
    by_name = {str(one.get("name")): one for one in stated if isinstance(one, dict)}
    for one in inputs:
        if one["name"] in known:
            one["between"] = known[one["name"]]
        if one["name"] in words:
            one["categories"] = words[one["name"]]
        hints = by_name.get(one["name"], {})
        one.update({key: hints[key] for key in HINTS if hints.get(key)})
    return inputs


def _known(node: onnx.NodeProto, versions: dict[str, int]) -> bool:
    try:
        onnx.defs.get_schema(node.op_type, versions.get(node.domain, 1), node.domain)
    except onnx.defs.SchemaError:
        return False
    return True


def distinct(names: list[str], taken: list[str] | None = None) -> list[str]:
    """The names, with a number added to those that are already taken."""
    used = set(taken or ())
    found = []
    for name in names:
        count, one = 1, name
        while one in used:
            count, one = count + 1, f"{name}_{count}"
        used.add(one)
        found.append(one)
    return found
