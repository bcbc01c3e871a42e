"""Writes the steps of polyshare.toolkit.inference.objects as a graph: boxes in the frame's pixels, or its mask."""

from __future__ import annotations

from collections.abc import Mapping

import numpy as np
import onnx

from polyshare.toolkit.data.rules import MaskRules, Rules
from polyshare.toolkit.inference.objects import UNSEEN
from polyshare.toolkit.inference.tensors import Tensor
from polyshare.toolkit.programs.gate.standalone.assembly import NO_INTEGER, tensor
from polyshare.toolkit.programs.gate.standalone.frames.steps import Placed
from polyshare.toolkit.programs.gate.standalone.graph import Value

_CORNERS = [1, 0, 1, 0]  # x1, y1, x2 and y2, of a height and a width


def add_boxes(values: Mapping[str, Value], placed: Placed, rules: Rules, refused: Value) -> list[onnx.ValueInfoProto]:
    """Add the outputs `boxes`, `labels` and `scores`, and return their declarations.

    An empty list of boxes is a valid answer. So a refused frame gets one box without any valid number.
    """
    graph = refused.graph
    size, scale, offset = (one.take(_CORNERS, axis=0) for one in (placed.frame, placed.scale, placed.offset))
    boxes = ((values["boxes"].cast() - offset) / scale).apply("Max", 0).apply("Min", size).cast("float32")
    classes = np.array(rules.get("classes") or [])
    labels = graph.exact(classes).apply("Gather", values["labels"]) if len(classes) else values["labels"]
    are_texts = classes.dtype.kind == "U"
    answers = {
        "boxes": (boxes, np.full((1, 4), np.nan, np.float32)),
        "labels": (labels, np.array([""])) if are_texts else (labels.cast("int64"), np.array([NO_INTEGER])),
        "scores": (values["scores"], np.array([np.nan], np.float32)),
    }
    is_kept = (~refused).apply("Expand", values["scores"].apply("Shape")).apply("Concat", refused, axis=0)
    for name, (value, invalid) in answers.items():
        value.apply("Concat", graph.exact(invalid), axis=0).apply("Compress", is_kept, axis=0, called=name)
    return [
        tensor("boxes", "float32", ["count", 4]),
        tensor("labels", "string" if are_texts else "int64", ["count"]),
        tensor("scores", "float32", ["count"]),
    ]


def planes_of(output: Value, described: Tensor, *, has_channels_first: bool) -> Value:
    """A segmenter's first output as [planes, rows, columns]. The graph flags a frame whose answer has NaN."""
    planes = output.cast("float32")
    if len(described.shape) == 4:
        planes = planes.take(0, axis=0).apply("Transpose", perm=[0, 1, 2] if has_channels_first else [2, 0, 1])
    output.graph.flag(planes.is_nan().shaped(1, -1).any())
    return planes


def add_mask(planes: Value, placed: Placed, rule: MaskRules, refused: Value) -> list[onnx.ValueInfoProto]:
    graph = refused.graph
    rows, columns = (_Axis(placed, axis, planes) for axis in (0, 1))
    if rule["rule"] == "values":
        mask = rows.nearest(columns.nearest(planes)).take(0, axis=0)
    elif rule["rule"] == "above":
        mask = rows.between(columns.between(planes)).take(0, axis=0) > graph.exact(np.float32(rule["threshold"]))
    else:
        mask = rows.between(columns.between(planes)).apply("ArgMax", axis=0, keepdims=0)
    mask = (rows.is_unseen.column() | columns.is_unseen).choose(graph.exact(np.int32(UNSEEN)), mask.cast("int32"))
    refused.choose(graph.exact(np.int32(NO_INTEGER)), mask).apply("Identity", called="mask")
    return [tensor("mask", "int32", ["rows", "columns"])]


class _Axis:
    def __init__(self, placed: Placed, axis: int, planes: Value) -> None:
        self._axis = axis + 1  # of the planes
        size, scale, offset, seen_from, seen_to, input_length = (one.take(axis, axis=0) for one in placed)
        self._length = planes.apply("Shape").take(self._axis, axis=0).cast()
        centres = planes.graph.value(0.5).apply("Range", size, 1)
        self.is_unseen = (centres < seen_from) | (centres > seen_to)
        in_input = centres * scale + offset
        self._places = (in_input * self._length / input_length - 0.5).apply("Max", 0).apply("Min", self._length - 1)

    def nearest(self, planes: Value) -> Value:
        return self._at(planes, self._places + 0.5)

    def between(self, planes: Value) -> Value:
        before = self._places.apply("Floor")
        share = (self._places - before).cast("float32")
        first, second = self._at(planes, before), self._at(planes, (before + 1).apply("Min", self._length - 1))
        return first + (second - first) * (share.column() if self._axis == 1 else share)

    def _at(self, planes: Value, places: Value) -> Value:
        return planes.apply("Gather", places.cast("int64"), axis=self._axis)
