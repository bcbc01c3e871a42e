"""The canonical form does not depend on names and order."""

import numpy as np
import onnx
import pytest
from onnx import TensorProto, helper, numpy_helper

from harness.translation.canonical_forms import check


def _with_subgraphs() -> onnx.ModelProto:
    value = helper.make_tensor_value_info
    x, y = value("X", TensorProto.FLOAT, ["n", 3]), value("Y", TensorProto.FLOAT, ["n", 3])
    z = value("Z", TensorProto.FLOAT, ["n", 6])
    add = helper.make_node("Add", ["a", "w"], ["t"], name="then")
    then = helper.make_graph([add], "t", [], [value("t", 1, ["n", 3])])
    inner = helper.make_graph([helper.make_node("Neg", ["a"], ["i"])], "i", [], [value("i", 1, ["n", 3])])
    other = helper.make_graph([helper.make_node("Mul", ["b", "u"], ["j"])], "j", [], [value("j", 1, ["n", 3])])
    deeper = helper.make_node("If", ["flag"], ["e"], then_branch=inner, else_branch=other)
    otherwise = helper.make_graph([deeper], "e", [], [value("e", 1, ["n", 3])])
    nodes = [
        helper.make_node("Relu", ["X"], ["a"]), helper.make_node("Sigmoid", ["X"], ["b"]),
        helper.make_node("ReduceSum", ["a"], ["s"], keepdims=0),
        helper.make_node("ReduceSum", ["b"], ["r"], keepdims=0),
        helper.make_node("Greater", ["s", "r"], ["flag"]),
        helper.make_node("If", ["flag"], ["Y"], then_branch=then, else_branch=otherwise),
        helper.make_node("Concat", ["b", "a"], ["Z"], axis=1), helper.make_node("Tanh", ["b"], ["dead"]),
    ]  # fmt: skip
    weights = [numpy_helper.from_array(np.arange(3, dtype=np.float32), name) for name in ("w", "u", "unused")]
    graph = helper.make_graph(nodes, "g", [x], [y, z], weights)
    return helper.make_model(graph, opset_imports=[helper.make_opsetid("", 18)], ir_version=8)


def _with_duplicate_nodes() -> onnx.ModelProto:
    """Nodes that compute the same value and differ only in their consumers."""
    value = helper.make_tensor_value_info
    nodes = [helper.make_node("Relu", ["X"], [f"twin{i}"]) for i in range(4)]
    nodes += [helper.make_node("Neg" if i % 2 else "Abs", [f"twin{i}"], [f"Y{i}"]) for i in range(4)]
    outputs = [value(f"Y{i}", TensorProto.FLOAT, ["n", 2]) for i in range(4)]
    weights = [numpy_helper.from_array(np.ones(2, dtype=np.float32), "w")]
    nodes.append(helper.make_node("Add", ["twin0", "w"], ["S"]))
    outputs.append(value("S", TensorProto.FLOAT, ["n", 2]))
    graph = helper.make_graph(nodes, "g", [value("X", TensorProto.FLOAT, ["n", 2])], outputs, weights)
    return helper.make_model(graph, opset_imports=[helper.make_opsetid("", 18)], ir_version=8)


def _with_a_loop() -> onnx.ModelProto:
    """A Loop whose body returns one value twice and passes another through unchanged."""
    value = helper.make_tensor_value_info
    body = helper.make_graph(
        [
            helper.make_node("Identity", ["going"], ["on"]),
            helper.make_node("Mul", ["state", "w"], ["next"]),
            helper.make_node("Identity", ["next"], ["shown"]),
            helper.make_node("Identity", ["kept"], ["kept_on"]),
        ],
        "body",
        [
            value("i", TensorProto.INT64, []),
            value("going", TensorProto.BOOL, []),
            value("state", 1, [2]),
            value("kept", 1, [2]),
        ],
        [value("on", TensorProto.BOOL, []), value("next", 1, [2]), value("kept_on", 1, [2]), value("shown", 1, [2])],
    )
    nodes = [
        helper.make_node("Loop", ["three", "", "X", "X"], ["last", "same", "all"], body=body),
        helper.make_node("Add", ["last", "same"], ["Y"]), helper.make_node("Neg", ["all"], ["Z"]),
    ]  # fmt: skip
    weights = [numpy_helper.from_array(np.array(3), "three"), numpy_helper.from_array(np.ones(2, np.float32) * 2, "w")]
    outputs = [value("Y", 1, [2]), value("Z", 1, [3, 2])]
    graph = helper.make_graph(nodes, "g", [value("X", 1, [2])], outputs, weights)
    return helper.make_model(graph, opset_imports=[helper.make_opsetid("", 18)], ir_version=8)


@pytest.mark.parametrize("model", [_with_subgraphs, _with_duplicate_nodes, _with_a_loop])
def test_disguised_model_has_the_same_bytes(model):
    check(model())
