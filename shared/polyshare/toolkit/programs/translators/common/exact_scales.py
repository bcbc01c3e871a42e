"""Keeps ONNX Runtime from rounding the factors of a float64 graph to float32.

Its optimiser merges a MatMul with an adjacent multiplication or division by a single number, and stores the factor in
an attribute of float32. A scaler of one column before a linear model is such a division. The translation must be exact
with the runtime's default options, so the graph separates the two operators by a Sum of one value, which is a copy.
"""

from __future__ import annotations

import math

from onnx import GraphProto, ModelProto, NodeProto, TensorProto, helper

_SCALING = ("Mul", "Div")
_TRANSPARENT = ("Identity", "Cast", "Reshape", "Transpose")  # the optimiser can remove these, or merge them too


def protect(model: ModelProto) -> None:
    """Separate each MatMul from adjacent operators that scale by a single float64 number."""
    graph = model.graph
    makers = {name: node for node in graph.node for name in node.output}
    numbers = _single_numbers(graph)
    if not numbers:
        return

    def scales(node: NodeProto) -> bool:
        return node.op_type in _SCALING and any(_origin(name, makers) in numbers for name in node.input)

    def would_merge(first: NodeProto, second: NodeProto) -> bool:
        if first.op_type == "MatMul":
            return scales(second)
        return second.op_type == "MatMul" and scales(first)

    inserted = 0
    for position, node in enumerate(list(graph.node)):
        for slot, name in enumerate(node.input):
            maker = makers.get(_origin(name, makers))
            if maker is not None and would_merge(maker, node):
                node.input[slot] = f"{name}/unmerged/{inserted}"
                graph.node.insert(position + inserted, helper.make_node("Sum", [name], [node.input[slot]]))
                inserted += 1


def _single_numbers(graph: GraphProto) -> set[str]:
    """The names of the float64 constants with one element."""
    constants = {tensor.name: tensor for tensor in graph.initializer}
    constants |= {node.output[0]: node.attribute[0].t for node in graph.node if node.op_type == "Constant"}
    return {name for name, one in constants.items() if one.data_type == TensorProto.DOUBLE and math.prod(one.dims) == 1}


def _origin(name: str, makers: dict[str, NodeProto]) -> str:
    """The value from which a value comes through transparent operators."""
    while name in makers and makers[name].op_type in _TRANSPARENT:
        name = makers[name].input[0]
    return name
