"""Removes Identity nodes, which converters add at will."""

from __future__ import annotations

from onnx import AttributeProto, GraphProto, NodeProto


def without_identities(graph: GraphProto, outer: dict[str, str] | None = None) -> GraphProto:
    """A copy of the graph without Identity nodes, except where several outputs are the same value.

    Nodes must be in topological order. `outer` has the new names of values from enclosing graphs.
    """
    out = GraphProto()
    out.CopyFrom(graph)
    del out.node[:]
    source = _sources(graph)
    kept = [node for node in graph.node if not _is_identity(node)]
    computed = {name for node in kept for name in node.output if name}
    renamed = dict(outer or {})
    copies: list[tuple[str, str]] = []
    seen: set[str] = set()
    for position, value in enumerate(graph.output):
        origin = source.get(value.name, value.name)
        if origin in computed and origin not in seen:
            seen.add(origin)
            renamed[origin] = value.name
        elif origin in computed or value.name in source:
            out.output[position].name = value.name if outer is None else f"{value.name}/{position}"
            copies.append((origin, out.output[position].name))
    for name, origin in source.items():
        renamed[name] = renamed.get(origin, origin)
    for node in kept:
        out.node.append(_renamed(node, renamed))
    for origin, name in copies:
        out.node.add(op_type="Identity", input=[renamed.get(origin, origin)], output=[name])
    return out


def _sources(graph: GraphProto) -> dict[str, str]:
    """The original value behind the output of each Identity node."""
    source: dict[str, str] = {}
    for node in graph.node:
        if _is_identity(node):
            source[node.output[0]] = source.get(node.input[0], node.input[0])
    return source


def _is_identity(node: NodeProto) -> bool:
    return node.op_type == "Identity" and node.domain in ("", "ai.onnx")


def _renamed(node: NodeProto, renamed: dict[str, str]) -> NodeProto:
    computed = NodeProto()
    computed.CopyFrom(node)
    computed.input[:] = [renamed.get(name, name) for name in node.input]
    computed.output[:] = [renamed.get(name, name) for name in node.output]
    for attribute in computed.attribute:
        if attribute.type == AttributeProto.GRAPH:
            attribute.g.CopyFrom(without_identities(attribute.g, renamed))
        for inner in attribute.graphs:
            inner.CopyFrom(without_identities(inner, renamed))
    return computed
