"""Puts the steps for a frame before a model of images, and the label and the probabilities after it."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

import numpy as np
import onnx

from polyshare.toolkit.data.image_plan import ImagePlan
from polyshare.toolkit.data.rules import Rules
from polyshare.toolkit.inference.answers import unused_name
from polyshare.toolkit.inference.session import Session
from polyshare.toolkit.inference.tensors import Tensor
from polyshare.toolkit.programs.gate.facts import MOVES, PROBABILITIES
from polyshare.toolkit.programs.gate.standalone.assembly import Assembly, described, dtype_of, tensor
from polyshare.toolkit.programs.gate.standalone.frames import steps
from polyshare.toolkit.programs.gate.standalone.graph import Value

FRAME = "frame"


@dataclass(frozen=True)
class Frames:
    """What the file takes."""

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


def build(session: Session, rules: Rules, frames: Frames) -> onnx.ModelProto:
    inner = onnx.load(session.path)
    scores = scores_of(session, rules)
    are_probabilities = scores is not None and _last_operator(inner.graph, scores.name) in PROBABILITIES
    whole = Assembly(inner)
    graph, (wanted,) = whole.graph, session.inputs
    pixels = steps.prepared(Value(graph, FRAME), frames.plan, wanted.dtype, is_deep=frames.is_deep)
    values = whole.run({wanted.name: pixels})

    answers = {output: values[output.name] for output in session.outputs}
    if scores is not None and "label" not in values:
        classes = np.array(rules["classes"])
        label = Tensor("label", "string" if classes.dtype.kind == "U" else str(classes.dtype), (1,))
        answers[label] = graph.exact(classes).apply("Gather", values[scores.name].apply("ArgMax", axis=1, keepdims=0))
    if scores is not None and "probabilities" not in values and scores.dtype.startswith("float"):
        shares = values[scores.name] if are_probabilities else values[scores.name].apply("Softmax", axis=1)
        answers[scores._replace(name="probabilities")] = shares
    flag = unused_name("refused", values)
    whole.answer(answers, graph.flagged(graph.exact([False])), flag)

    outputs = [tensor(one.name, dtype_of(one), [1, *one.shape[1:]]) for one in answers]
    outputs.append(tensor(flag, "bool", [1]))
    description = {"inputs": [frames.description()], "outputs": [described(one, rules) for one in answers]}
    frame = tensor(FRAME, frames.dtype, ["rows", "columns", frames.channels])
    return whole.model([frame], outputs, description | {"refused": flag})


def scores_of(session: Session, rules: Rules) -> Tensor | None:
    """The only output with a score for each class."""
    count = len(rules.get("classes") or ())
    fitting = [output for output in session.outputs if output.shape[1:] == (count,) and output.dtype != "string"]
    return fitting[0] if len(fitting) == 1 else None


def _last_operator(graph: onnx.GraphProto, name: str) -> str:
    node = next(node for node in graph.node if name in node.output)
    is_moved = node.op_type in (*MOVES, "QuantizeLinear", "DequantizeLinear")
    has_maker = any(node.input[0] in other.output for other in graph.node)
    return _last_operator(graph, node.input[0]) if is_moved and has_maker else node.op_type.removeprefix("QLinear")
