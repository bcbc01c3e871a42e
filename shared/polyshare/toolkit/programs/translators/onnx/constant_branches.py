"""Replaces If nodes whose condition is known by the branch that they take.

A model may choose by an input that became a constant, such as a sampling rate. ONNX Runtime fails on some such nodes.
"""

from __future__ import annotations

from onnx import GraphProto, ModelProto, NodeProto, helper
from onnx.reference import ReferenceEvaluator

from polyshare.toolkit.programs.onnx_files.onnx_graph import subgraphs


def without_known_branches(model: ModelProto) -> None:
    """Replace each If node with a constant condition by the branch that it takes, in place."""
    graph = model.graph
    while True:
        made = {name: node for node in graph.node for name in node.output}
        known = ((i, _value(model, made, node.input[0])) for i, node in enumerate(graph.node) if node.op_type == "If")
        position, taken = next(((i, value) for i, value in known if value is not None), (None, None))
        if position is None:
            return
        node, after = graph.node[position], list(graph.node[position + 1 :])
        branches = {attribute.name: attribute.g for attribute in node.attribute}
        inner = _renamed(branches["then_branch" if taken else "else_branch"], node)
        del graph.node[position:]
        graph.node.extend([*inner.node, *after])
        graph.initializer.extend(inner.initializer)


def _value(model: ModelProto, made: dict[str, NodeProto], name: str) -> bool | None:
    """The condition's value; None if it depends on the model's inputs."""
    constants = {tensor.name: tensor for tensor in model.graph.initializer}
    wanted, nodes = [name], dict[int, NodeProto]()
    while wanted:
        one = wanted.pop()
        if one in constants or not one:
            continue
        node = made.get(one)
        if node is None or any(attribute.HasField("g") for attribute in node.attribute):
            return None
        if id(node) not in nodes:
            nodes[id(node)] = node
            wanted.extend(node.input)
    ordered = [node for node in model.graph.node if id(node) in nodes]
    read = {one for node in ordered for one in node.input} | {name}
    outputs = [helper.make_empty_tensor_value_info(name)]
    part = helper.make_graph(ordered, "condition", [], outputs, [constants[one] for one in read & constants.keys()])
    alone = helper.make_model(part, opset_imports=model.opset_import, ir_version=model.ir_version)
    return bool(ReferenceEvaluator(alone).run(None, {})[0])


def _renamed(branch: GraphProto, node: NodeProto) -> GraphProto:
    """The branch with names of its own, except its outputs, which get the node's names."""
    own = {name for one in branch.node for name in one.output} | {tensor.name for tensor in branch.initializer}
    names = {name: f"{node.output[0]}/{name}" for name in own if name}
    out = GraphProto()
    out.CopyFrom(branch)
    for given, wanted in zip(branch.output, node.output, strict=True):
        source = names.get(given.name, given.name)
        out.node.append(helper.make_node("Identity", [source], [wanted]))
    for tensor in out.initializer:
        tensor.name = names[tensor.name]
    for one in out.node[: len(branch.node)]:
        _rename(one, names)
    return out


def _rename(node: NodeProto, names: dict[str, str]) -> None:
    node.input[:] = [names.get(name, name) for name in node.input]
    node.output[:] = [names.get(name, name) for name in node.output]
    for attribute in node.attribute:
        for graph in subgraphs(attribute):
            for one in graph.node:
                _rename(one, names)
            for value in graph.output:
                value.name = names.get(value.name, value.name)
