"""Derives facts about an ONNX file from its graph, for the translation's certificate: operators, types, precision."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from typing import Any

import onnx
import onnxruntime
from onnx import ModelProto, NodeProto, TensorProto

from polyshare.toolkit.model_files.onnx_operators import OperatorRefused
from polyshare.toolkit.programs.onnx_files.onnx_graph import DTYPES, graphs, subgraphs
from polyshare.toolkit.programs.signature import Signature

# Discontinuous operators: a rounding error in their input can change their output by much more; so does Cast to
# integers. This matters only if a floating-point input depends on the model's inputs.
JUMPS = {
    "ArgMax", "ArgMin", "Binarizer", "Ceil", "Compress", "DynamicQuantizeLinear", "Equal", "Floor", "Greater",
    "GreaterOrEqual", "Hardmax", "LabelEncoder", "Less", "LessOrEqual", "Mod", "NonMaxSuppression", "NonZero",
    "QuantizeLinear", "Round", "Shrink", "Sign", "ThresholdedRelu", "TopK", "TreeEnsemble", "TreeEnsembleClassifier",
    "TreeEnsembleRegressor", "Unique",
}  # fmt: skip
PROBABILITIES = {"Sigmoid", "Softmax"}
MOVES = {"Cast", "Flatten", "Identity", "Reshape", "Slice", "Squeeze", "Transpose", "Unsqueeze"}
REQUANTISE = {"QLinearAdd", "QLinearConv", "QLinearMatMul"}  # round internally, whatever their inputs
# Operators whose answer to NaN is undefined, or differs between runtimes; so does Cast to integers.
NAN_OPEN = {
    "Clip", "DynamicQuantizeLinear", "GRU", "GlobalMaxPool", "HardSigmoid", "HardSwish", "LSTM", "Max", "MaxPool",
    "Min", "QuantizeLinear", "RNN", "ReduceMax", "ReduceMin", "Relu", "ThresholdedRelu", "TopK",
}  # fmt: skip
# Operators that compute in float32 internally, whatever their declared types.
FLOAT32_INSIDE = {
    "TreeEnsembleClassifier", "TreeEnsembleRegressor", "SVMClassifier", "SVMRegressor", "LinearClassifier",
    "LinearRegressor", "Scaler", "Normalizer",
}  # fmt: skip
INTEGERS = {TensorProto.INT64, TensorProto.INT32, TensorProto.INT16, TensorProto.INT8, TensorProto.UINT64,
         TensorProto.UINT32, TensorProto.UINT16, TensorProto.UINT8, TensorProto.BOOL}  # fmt: skip


def facts(model: ModelProto, inferred: ModelProto, signature: Signature) -> dict[str, Any]:
    """The facts of a model; `inferred` has its inferred types. Raises Refused on a wrong signature."""
    _check_inputs(model, signature)
    _check_outputs(model, signature)
    flow = _Flow(inferred)
    return {
        "ir": model.ir_version,
        "opset": {one.domain or "ai.onnx": one.version for one in model.opset_import},
        "operators": _operator_counts(model),
        "parameters": sum(_size(t) for graph in graphs(model.graph) for t in graph.initializer),
        "onnx": onnx.__version__,
        "runtime": onnxruntime.__version__,
        "outputs": [_output(value, flow) for value in model.graph.output],
    }


def dtype_of(value: onnx.ValueInfoProto) -> str:
    """The dtype of a tensor's elements as numpy names it, or `other`."""
    if not value.type.HasField("tensor_type"):
        return "other"
    return DTYPES.get(value.type.tensor_type.elem_type, "other")


def _check_inputs(model: ModelProto, signature: Signature) -> None:
    stated = [(one["name"], one["dtype"], _without_names(one["shape"][1:])) for one in signature.inputs]
    found = [(v.name, dtype_of(v), _shape(v)[1:]) for v in model.graph.input]
    if stated != found:
        raise OperatorRefused(f"the model's inputs are {found}, but its signature says {stated}")
    for one, value in zip(signature.inputs, model.graph.input, strict=True):
        fixed = (_shape(value) or [None])[0]
        if fixed is not None and one["shape"][:1] != [fixed]:
            raise OperatorRefused(
                f"the input {value.name!r} takes {fixed} rows, but its signature says {one['shape'][:1]}"
            )


def _check_outputs(model: ModelProto, signature: Signature) -> None:
    names = [value.name for value in model.graph.output]
    if names != [one["name"] for one in signature.outputs]:
        raise OperatorRefused(f"the model's outputs are {names}, but its signature says otherwise")
    for value in model.graph.output:
        if dtype_of(value) == "other":
            raise OperatorRefused(f"the output {value.name!r} is not a tensor of numbers or text")


def _operator_counts(model: ModelProto) -> dict[str, int]:
    counts: Counter[str] = Counter()
    for graph in graphs(model.graph):
        for node in graph.node:
            name = f"{node.domain}.{node.op_type}" if node.domain == "com.microsoft" else node.op_type
            counts[name] += 1
    return dict(sorted(counts.items()))


class _Flow:
    """The data flow between all values, subgraphs included, with their types. Canonical names are unique."""

    def __init__(self, inferred: ModelProto) -> None:
        self.half = any(dtype_of(value) == "float16" for value in inferred.graph.input)
        self.types: dict[str, str] = {}
        self.maker: dict[str, NodeProto] = {}
        self.reads: dict[str, list[str]] = {}
        for graph in graphs(inferred.graph):
            for value in (*graph.value_info, *graph.input, *graph.output):
                self.types[value.name] = dtype_of(value)
            for tensor in graph.initializer:
                self.types[tensor.name] = DTYPES.get(tensor.data_type, "other")
            for node in graph.node:
                self._add_node(node)
        self.from_inputs = self._dependent_values(inferred.graph) - self._counts(inferred.graph)

    def _add_node(self, node: NodeProto) -> None:
        inner = [graph for attribute in node.attribute for graph in subgraphs(attribute)]
        given = [*node.input, *(value.name for one in inner for value in one.output)]
        self.maker.update(dict.fromkeys(node.output, node))
        self.reads.update(dict.fromkeys(node.output, given))
        self.reads.update({value.name: list(node.input) for one in inner for value in one.input})

    def _dependent_values(self, graph: onnx.GraphProto) -> set[str]:
        """The graph's inputs, and all values that depend on them."""
        uses: dict[str, list[str]] = {}
        for name, given in self.reads.items():
            for one in given:
                uses.setdefault(one, []).append(name)
        return _reached([value.name for value in graph.input], uses)

    def _counts(self, graph: onnx.GraphProto) -> set[str]:
        """Booleans and the values that only count them, such as the sum of an attention mask. They are exact."""
        counts = {name for name, dtype in self.types.items() if dtype == "bool"}
        for node in graph.node:
            if node.op_type in (*MOVES, "ReduceSum") and node.input[0] in counts:
                counts.update(node.output)
        return counts

    def ancestors(self, name: str) -> set[str]:
        """A value and all values that it is computed from."""
        return _reached([name], self.reads)

    def is_discontinuous(self, node: NodeProto) -> bool:
        """Whether a node is discontinuous in the model's inputs."""
        if node.op_type in REQUANTISE:
            return True
        return (node.op_type in JUMPS or _is_cast_to_integers(node)) and self._reads_floats(node)

    def is_undefined_for_nan(self, node: NodeProto) -> bool:
        """Whether a node's answer to NaN is undefined."""
        return (node.op_type in NAN_OPEN or _is_cast_to_integers(node)) and self._reads_floats(node)

    def _reads_floats(self, node: NodeProto) -> bool:
        floating = [name for name in node.input if self.types.get(name, "float32").startswith("float")]
        return any(name in self.from_inputs for name in floating)


def _is_cast_to_integers(node: NodeProto) -> bool:
    to = next((attribute.i for attribute in node.attribute if attribute.name == "to"), None)
    return node.op_type == "Cast" and to in INTEGERS


def _reached(start: list[str], steps: dict[str, list[str]]) -> set[str]:
    seen: set[str] = set()
    waiting = list(start)
    while waiting:
        one = waiting.pop()
        if one and one not in seen:
            seen.add(one)
            waiting.extend(steps.get(one, ()))
    return seen


def _output(value: onnx.ValueInfoProto, flow: _Flow) -> dict[str, Any]:
    """An output's type, the lowest precision on the way to it, and the discontinuous operators before it."""
    above = flow.ancestors(value.name)
    nodes = {id(node): node for node in (flow.maker.get(name) for name in above) if node is not None}.values()
    types = {flow.types.get(name) for name in above}
    last = flow.maker.get(value.name)
    while last is not None and last.op_type in MOVES:
        last = flow.maker.get(last.input[0])
    jumps = sorted({node.op_type for node in nodes if flow.is_discontinuous(node)})
    return {
        "name": value.name,
        "dtype": dtype_of(value),
        "precision": _precision(types, nodes, has_half_inputs=flow.half),
        "jumps": jumps,
        "probability": last is not None and last.op_type in PROBABILITIES,
        "nan_open": sorted({node.op_type for node in nodes if flow.is_undefined_for_nan(node)}),
    }


def _precision(types: set[str | None], nodes: Iterable[NodeProto], *, has_half_inputs: bool) -> str:
    """The lowest precision of a computation with these types and nodes."""
    if "float16" in types:
        # Half precision gets its wide tolerance only if the model's inputs have it. Otherwise a conversion that loses
        # precision would loosen its own tolerance.
        return "float16" if has_half_inputs else "float32"
    if "float32" in types or any(node.op_type in FLOAT32_INSIDE for node in nodes):
        return "float32"
    return "float64"


def _shape(value: onnx.ValueInfoProto) -> list[int | None]:
    return [d.dim_value if d.HasField("dim_value") else None for d in value.type.tensor_type.shape.dim]


def _without_names(shape: list[Any]) -> list[int | None]:
    return [size if isinstance(size, int) else None for size in shape]


def _size(tensor: TensorProto) -> int:
    size = 1
    for dim in tensor.dims:
        size *= dim
    return size
