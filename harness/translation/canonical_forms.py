"""Checks that the canonical form does not depend on names and order, inside the gate's environment.
As a program, it checks the ONNX files that it is given.
"""

from __future__ import annotations

import random
import sys

import numpy as np
import onnx
from onnx import helper, numpy_helper

from polyshare.toolkit.programs.gate.canonical import canonical


def check(model: onnx.ModelProto) -> None:
    onnx.checker.check_model(model)
    once = canonical(model)
    again = onnx.load_model_from_string(once)
    onnx.checker.check_model(again, full_check=True)
    assert canonical(again) == once, "not idempotent"
    for seed in range(20):
        assert canonical(_disguised(model, random.Random(seed))) == once, f"seed {seed} gives other bytes"
    assert canonical(_changed(model)) != once, "a changed number is not seen"


def _disguised(model: onnx.ModelProto, dice: random.Random) -> onnx.ModelProto:
    """The same model as another converter might write it."""
    out = onnx.ModelProto()
    out.CopyFrom(model)
    out.producer_name, out.doc_string, out.graph.name = f"tool{dice.random()}", "made today", "main"
    out.metadata_props.add(key="date", value=str(dice.random()))
    out.opset_import.append(helper.make_opsetid("unused.example", 1))
    keep = {v.name for v in (*model.graph.input, *model.graph.output)}
    _copy_values(out.graph, dice)
    _rename(out.graph, {name: name for name in keep} | {"": ""}, dice)
    nodes, placed = list(out.graph.node), {v.name for v in out.graph.input} | {t.name for t in out.graph.initializer}
    del out.graph.node[:]
    while nodes:
        ready = [n for n in nodes if _reads(n) <= placed | {""}]
        node = dice.choice(ready)
        nodes.remove(node)
        placed |= set(node.output)
        out.graph.node.append(node)
    tensors = list(out.graph.initializer)
    dice.shuffle(tensors)
    del out.graph.initializer[:]
    out.graph.initializer.extend(tensors)
    return out


def _copy_values(graph: onnx.GraphProto, dice: random.Random) -> None:
    """Insert Identity nodes before and after nodes, as some converters do."""
    nodes = list(graph.node)
    ends = {value.name for value in graph.output}
    del graph.node[:]
    for node in nodes:
        for index, name in enumerate(node.input):
            if name and dice.random() < 0.3:
                node.input[index] = f"copy{dice.getrandbits(60)}"
                graph.node.append(helper.make_node("Identity", [name], [node.input[index]]))
        for attribute in node.attribute:
            if attribute.HasField("g"):
                _copy_values(attribute.g, dice)
        shown = []
        for index, name in enumerate(node.output):
            if name in ends and dice.random() < 0.5:
                node.output[index] = f"made{dice.getrandbits(60)}"
                shown.append(helper.make_node("Identity", [node.output[index]], [name]))
        graph.node.extend([node, *shown])


def _reads(node: onnx.NodeProto) -> set[str]:
    names = set(node.input)
    for attribute in node.attribute:
        if attribute.HasField("g"):
            made = {o for n in attribute.g.node for o in n.output} | {v.name for v in attribute.g.input}
            made |= {t.name for t in attribute.g.initializer}
            names |= {name for n in attribute.g.node for name in _reads(n)} - made
    return names


def _rename(graph: onnx.GraphProto, names: dict[str, str], dice: random.Random) -> None:
    for tensor in graph.initializer:
        tensor.name = names.setdefault(tensor.name, f"n{dice.getrandbits(60)}")
    del graph.value_info[:]
    for node in graph.node:
        node.name, node.doc_string = f"node{dice.getrandbits(60)}", "a note"
        node.input[:] = [names[name] for name in node.input]
        node.output[:] = [names.setdefault(name, f"n{dice.getrandbits(60)}") for name in node.output]
        attributes = list(node.attribute)
        dice.shuffle(attributes)
        del node.attribute[:]
        node.attribute.extend(attributes)
        for attribute in node.attribute:
            if attribute.HasField("g"):
                inner = dict(names)
                for value in attribute.g.input:
                    value.name = inner.setdefault(value.name, f"n{dice.getrandbits(60)}")
                _rename(attribute.g, inner, dice)
                for value in attribute.g.output:
                    value.name = inner[value.name]


def _changed(model: onnx.ModelProto) -> onnx.ModelProto:
    """Change one used number by one floating-point step."""
    out = onnx.ModelProto()
    out.CopyFrom(model)
    for tensor in out.graph.initializer:
        used = any(tensor.name in _reads(node) for node in out.graph.node)
        values = numpy_helper.to_array(tensor).copy()
        if used and values.dtype.kind == "f" and values.size:
            values.reshape(-1)[-1] = np.nextafter(values.reshape(-1)[-1], values.dtype.type(np.inf))
            tensor.CopyFrom(numpy_helper.from_array(values, tensor.name))
            return out
    for node in out.graph.node:
        for attribute in node.attribute:
            if attribute.HasField("t"):
                attribute.t.CopyFrom(numpy_helper.from_array(numpy_helper.to_array(attribute.t) + 1))
                return out
            if len(attribute.floats):
                attribute.floats[-1] += 1
                return out
    raise AssertionError("nothing to change")


if __name__ == "__main__":
    for path in sys.argv[1:]:
        check(onnx.load(path))
