"""Builds the graph of standalone.onnx for a model of images.

The graph prepares one *frame* (a decoded image of any size), runs the model, and derives the label, boxes or mask.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

import numpy as np
import onnx

from polyshare.toolkit.data.image_plan import ImagePlan
from polyshare.toolkit.data.rules import Rules
from polyshare.toolkit.inference.answers import unused_name
from polyshare.toolkit.inference.objects import finds_objects
from polyshare.toolkit.inference.session import RuntimeSession
from polyshare.toolkit.inference.tensors import Tensor
from polyshare.toolkit.programs.gate.facts import MOVES, PROBABILITIES
from polyshare.toolkit.programs.gate.standalone.assembly import Assembly, described, dtype_of, tensor
from polyshare.toolkit.programs.gate.standalone.frames import objects, steps
from polyshare.toolkit.programs.gate.standalone.graph import Value
from polyshare.toolkit.programs.onnx_files.onnx_graph import DTYPES

FRAME = "frame"


@dataclass(frozen=True)
class Frames:
    """The kind of frames that the standalone file takes, and the steps that prepare them."""

    plan: ImagePlan
    is_deep: bool  # whether a frame is grey, and has 16 bits

    @property
    def dtype(self) -> str:
        return "uint16" if self.is_deep else "uint8"

    @property
    def channels(self) -> int:
        return 1 if self.is_deep else 3

    def description(self) -> dict[str, Any]:
        found = {"name": FRAME, "kind": "frame", "dtype": self.dtype, "channels": self.channels}
        limits = {kind: step[kind] for step in self.plan.steps for kind in ("size", "proportions") if kind in step}
        return found | {"upright": self.plan.is_upright} | limits


def build(session: RuntimeSession, rules: Rules, frames: Frames) -> onnx.ModelProto:
    inner = onnx.load(session.path)
    scores = scores_of(session, rules)
    are_probabilities = scores is not None and _last_operator(inner.graph, scores.name) in PROBABILITIES
    whole = Assembly(inner)
    graph, (wanted,) = whole.graph, session.inputs
    pixels, placed = steps.prepared(Value(graph, FRAME), frames.plan, wanted.dtype, is_deep=frames.is_deep)
    values = whole.run({wanted.name: pixels})
    flag = unused_name("refused", values)

    description: dict[str, Any] = {"inputs": [frames.description()]}
    if finds_objects(rules):
        outputs = _objects(session, rules, frames, values, placed, flag)
        meanings = [{"name": one.name, "dtype": DTYPES[one.type.tensor_type.elem_type]} for one in outputs]
        description |= {"outputs": meanings, "finds": outputs[0].name, "classes": rules["classes"]}
    else:
        answers = _with_label(session, rules, values, are_probabilities=are_probabilities)
        whole.answer(answers, graph.flagged(graph.exact([False])), flag)
        outputs = [tensor(one.name, dtype_of(one), [1, *one.shape[1:]]) for one in answers]
        description["outputs"] = [described(one, rules) for one in answers]
    frame = tensor(FRAME, frames.dtype, ["rows", "columns", frames.channels])
    return whole.model([frame], [*outputs, tensor(flag, "bool", [1])], description | {"refused": flag})


def _with_label(
    session: RuntimeSession, rules: Rules, values: dict[str, Value], *, are_probabilities: bool
) -> dict[Tensor, Value]:
    answers = {output: values[output.name] for output in session.outputs}
    if (scores := scores_of(session, rules)) is None:
        return answers
    own = values[scores.name]
    if "label" not in values:
        classes = np.array(rules["classes"])
        label = Tensor("label", "string" if classes.dtype.kind == "U" else str(classes.dtype), (1,))
        answers[label] = own.graph.exact(classes).apply("Gather", own.apply("ArgMax", axis=1, keepdims=0))
    if "probabilities" not in values and scores.dtype.startswith("float"):
        answers[scores._replace(name="probabilities")] = own if are_probabilities else own.apply("Softmax", axis=1)
    return answers


def _objects(
    session: RuntimeSession, rules: Rules, frames: Frames, values: dict[str, Value], placed: steps.Placed, flag: str
) -> list[onnx.ValueInfoProto]:
    graph, first = placed.frame.graph, session.outputs[0]

    def refused() -> Value:
        return graph.flagged(graph.exact([False])).apply("Identity", called=flag)

    if mask := rules.get("mask"):
        planes = objects.planes_of(values[first.name], first, has_channels_first=frames.plan.has_channels_first)
        return objects.add_mask(planes, placed, mask, refused())
    return objects.add_boxes(values, placed, rules, refused())


def scores_of(session: RuntimeSession, rules: Rules) -> Tensor | None:
    """The only output with a score for each class."""
    count = len(rules.get("classes") or ())
    fitting = [output for output in session.outputs if output.shape[1:] == (count,) and output.dtype != "string"]
    return fitting[0] if len(fitting) == 1 and not finds_objects(rules) else None


def _last_operator(graph: onnx.GraphProto, name: str) -> str:
    node = next(node for node in graph.node if name in node.output)
    is_moved = node.op_type in (*MOVES, "QuantizeLinear", "DequantizeLinear")
    has_maker = any(node.input[0] in other.output for other in graph.node)
    return _last_operator(graph, node.input[0]) if is_moved and has_maker else node.op_type.removeprefix("QLinear")
