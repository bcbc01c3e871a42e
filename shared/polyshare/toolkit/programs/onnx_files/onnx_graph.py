"""Reads ONNX graphs, for the gate and the translators."""

from __future__ import annotations

from onnx import AttributeProto, GraphProto, TensorProto

DTYPES = {
    TensorProto.FLOAT: "float32",
    TensorProto.DOUBLE: "float64",
    TensorProto.FLOAT16: "float16",
    TensorProto.INT64: "int64",
    TensorProto.INT32: "int32",
    TensorProto.INT16: "int16",
    TensorProto.INT8: "int8",
    TensorProto.UINT64: "uint64",
    TensorProto.UINT32: "uint32",
    TensorProto.UINT16: "uint16",
    TensorProto.UINT8: "uint8",
    TensorProto.BOOL: "bool",
    TensorProto.STRING: "string",
}


def graphs(graph: GraphProto) -> list[GraphProto]:
    """A graph and all its subgraphs."""
    found, waiting = [], [graph]
    while waiting:
        one = waiting.pop()
        found.append(one)
        for node in one.node:
            for attribute in node.attribute:
                waiting += subgraphs(attribute)
    return found


def subgraphs(attribute: AttributeProto) -> list[GraphProto]:
    """The graphs directly in an attribute, such as the body of a Loop. Most attributes have none."""
    if attribute.HasField("g"):
        return [attribute.g]
    return list(attribute.graphs)


def tensors(graph: GraphProto) -> list[TensorProto]:
    """All constants of a graph, of its nodes and of its subgraphs. The graph's own initializers come first."""
    inner = graphs(graph)
    found = [tensor for one in inner for tensor in one.initializer]
    sparse = [tensor for one in inner for tensor in one.sparse_initializer]
    for attribute in (attribute for one in inner for node in one.node for attribute in node.attribute):
        found += [attribute.t, *attribute.tensors]
        sparse += [attribute.sparse_tensor, *attribute.sparse_tensors]
    return found + [tensor for one in sparse for tensor in (one.values, one.indices)]
