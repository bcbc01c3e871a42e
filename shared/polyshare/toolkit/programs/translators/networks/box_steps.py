"""Turns an object detector's raw outputs into final boxes, as the field "boxes" of its description requests.

The steps are implemented twice, so that the answers can be compared: in the ONNX graph, and in numpy for the original
(native) model. Both return `boxes` as x1, y1, x2, y2 in the pixels of the input, with their `labels` and `scores`.

| layout | outputs for one image |
| --- | --- |
| torchvision | `boxes`, `labels` and `scores`, in that form already |
| yolov5 | [1, boxes, 5 + classes]: the centre, the size, a score for any object, and one for each class |
| yolov8 | [1, 4 + classes, boxes]: the centre, the size, and a score for each class |
| yolov10 | [1, boxes, 6]: the corners, the score and the class. The model has suppressed overlaps itself |
"""

from __future__ import annotations

import ast
from collections.abc import Mapping
from typing import Any

import numpy as np
import onnx
from onnx import helper

from polyshare.toolkit.programs.box_sets import overlaps
from polyshare.toolkit.programs.onnx_files.graph_builder import KINDS, GraphBuilder
from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.common.harness import Unsupported

_OUTPUTS: dict[str, tuple[str, list[str | int]]] = {
    "boxes": ("float32", ["count", 4]),
    "labels": ("int64", ["count"]),
    "scores": ("float32", ["count"]),
}
_DEFAULTS: dict[str, dict[str, float]] = {  # those of each layout's own library
    "torchvision": {},
    "yolov5": {"min_score": 0.25, "max_overlap": 0.45},
    "yolov8": {"min_score": 0.25, "max_overlap": 0.7},
    "yolov10": {"min_score": 0.25},
}
_BEFORE_CLASSES = {"yolov5": 5, "yolov8": 4}  # how many numbers of a box precede its class scores
_MOST_BOXES = 300
_END = np.iinfo(np.int64).max

Rule = dict[str, Any]


def rule_of(stated: Mapping[str, Any]) -> Rule:
    """The description's "boxes" with its defaults."""
    return _DEFAULTS[stated["layout"]] | {name: value for name, value in stated.items() if value is not None}


def append(model: onnx.ModelProto, signature: ConvertedModel, rule: Rule, classes: list[Any] | None) -> None:
    """Append the steps to the graph, fix its batch size at one image, and update the signature.

    Raises Unsupported if the model doesn't fit the layout.
    """
    if model.graph.input[0].type.tensor_type.shape.dim[0].dim_value > 1:
        raise Unsupported('"boxes" needs a model whose only input is one image, such as [1, 3, 640, 640]')
    signature.classes = classes or _declared_classes(model)
    _check_outputs(model.graph, rule["layout"], len(signature.classes))
    own = _released_outputs(model.graph)
    graph = GraphBuilder("float32", {}, prefix="boxes/")
    found = _suppressed(graph, own[0], rule) if "max_overlap" in rule else _filtered(graph, own, rule)
    del model.graph.output[:]
    for (name, (dtype, shape)), value in zip(_OUTPUTS.items(), found, strict=True):
        graph.node("Identity", graph.cast(value, dtype), called=name)
        model.graph.output.append(helper.make_tensor_value_info(name, KINDS[dtype], shape))
    model.graph.node.extend(graph.nodes)
    model.graph.initializer.extend(graph.constants)
    model.graph.input[0].type.tensor_type.shape.dim[0].dim_value = signature.inputs[0]["shape"][0] = 1
    method = signature.outputs[0]["method"]
    signature.outputs = [{"name": name, "role": "values", "method": method} for name in _OUTPUTS]


def answers(own: list[np.ndarray], rule: Rule) -> dict[str, np.ndarray]:
    """Compute the final boxes, labels and scores from the native model's outputs."""
    if "max_overlap" in rule:
        return dict(zip(_OUTPUTS, _native_suppressed(own[0][0].astype(np.float32), rule), strict=True))
    if rule["layout"] == "yolov10":
        own = [own[0][0, :, :4], own[0][0, :, 5].astype(np.int64), own[0][0, :, 4]]
    is_kept = own[2] > np.float32(rule.get("min_score", -np.inf))
    return {name: values[is_kept] for name, values in zip(_OUTPUTS, own, strict=True)}


def _declared_classes(model: onnx.ModelProto) -> list[Any]:
    """The class names that Ultralytics writes into the file's metadata, as a dict of Python; or none."""
    metadata = {one.key: one.value for one in model.metadata_props}
    if not metadata.get("names", "").startswith("{0: "):
        return []
    return list(map(str, ast.literal_eval(metadata["names"]).values()))


def _check_outputs(graph: onnx.GraphProto, layout: str, classes: int) -> None:
    """Raises Unsupported unless the outputs' shapes fit the layout. An unknown size (0) fits anything."""
    shapes = {one.name: [size.dim_value for size in one.type.tensor_type.shape.dim] for one in graph.output}
    first = next(iter(shapes.values()))
    may_have_more = layout == "yolov5" and classes > 0  # early exports also have the outputs of each layer
    if layout == "torchvision":
        fits = list(shapes) == list(_OUTPUTS)
    elif len(first) != 3 or (len(shapes) > 1 and not may_have_more):
        fits = False
    elif layout == "yolov10":
        fits = first[2] in (0, 6)
    else:
        count, width = (first[1], first[2]) if layout == "yolov5" else (first[2], first[1])
        is_plausible = _BEFORE_CLASSES[layout] < width < (count or _END)
        fits = not width or (width == _BEFORE_CLASSES[layout] + classes if classes else is_plausible)
    if not fits:
        found = ", ".join(f"{name} {[size or '?' for size in shape]}" for name, shape in shapes.items())
        counted = f" with {classes} classes" if classes else ""
        raise Unsupported(
            f'the outputs {found[:300]} don\'t have the layout "{layout}"{counted}: correct the "layout" of "boxes", '
            'or the "classes" (docs/detectors.md)'
        )


def _released_outputs(graph: onnx.GraphProto) -> list[str]:
    """Frees the names of our outputs. Returns the names that the model's own outputs then have."""
    new = {name: f"{name}/own" for name in _OUTPUTS}
    for node in graph.node:
        for names in (node.input, node.output):
            names[:] = [new.get(name, name) for name in names]
    return [new.get(output.name, output.name) for output in graph.output]


def _filtered(graph: GraphBuilder, own: list[str], rule: Rule) -> list[str]:
    if rule["layout"] == "yolov10":
        rows = _taken(graph, graph.cast(own[0], "float32"), 0, axis=0)
        own = [_taken(graph, rows, [0, 1, 2, 3]), _taken(graph, rows, 5), _taken(graph, rows, 4)]
    if "min_score" not in rule:
        return own
    is_kept = graph.node("Greater", own[2], graph.number(rule["min_score"]))
    return [graph.node("Compress", values, is_kept, axis=0) for values in own]


def _suppressed(graph: GraphBuilder, output: str, rule: Rule) -> list[str]:
    """Add non-maximum suppression, and return the boxes, labels and scores that remain.

    Each box counts only for its best class, and suppresses only boxes of that class.
    """
    rows = _taken(graph, graph.cast(output, "float32"), 0, axis=0)
    if rule["layout"] == "yolov8":
        rows = graph.node("Transpose", rows)
    scores = graph.node("Slice", rows, *(graph.constant([at]) for at in (_BEFORE_CLASSES[rule["layout"]], _END, 1)))
    if rule["layout"] == "yolov5":
        scores = graph.node("Mul", scores, _taken(graph, rows, [4]))
    centres, halves = _taken(graph, rows, [0, 1]), graph.node("Mul", _taken(graph, rows, [2, 3]), graph.number(0.5))
    boxes = graph.node("Concat", graph.node("Sub", centres, halves), graph.node("Add", centres, halves), axis=1)

    best = graph.node("TopK", scores, graph.constant([1]), outputs=2)
    class_count = _taken(graph, graph.node("Shape", scores), 1, axis=0)
    numbers = graph.node("Range", graph.constant(0), class_count, graph.constant(1))
    is_best = graph.node("Equal", graph.shaped(numbers, 1, -1, 1), graph.shaped(f"{best}/1", 1, 1, -1))
    by_class = graph.node("Where", is_best, graph.shaped(best, 1, 1, -1), graph.number(-1))
    limits = graph.constant([_MOST_BOXES]), graph.number([rule["max_overlap"]]), graph.number([rule["min_score"]])
    kept = _taken(graph, graph.node("NonMaxSuppression", graph.shaped(boxes, 1, -1, 4), by_class, *limits), 2)

    best_scores, labels = graph.shaped(best, -1), graph.shaped(f"{best}/1", -1)
    count = graph.node("Min", graph.node("Shape", kept), graph.constant([_MOST_BOXES]))
    ranking = graph.node("TopK", graph.node("Gather", best_scores, kept), count, outputs=2)
    ranked = graph.node("Gather", kept, f"{ranking}/1")
    return [graph.node("Gather", values, ranked) for values in (boxes, labels, best_scores)]


def _taken(graph: GraphBuilder, value: str, positions: int | list[int], axis: int = 1) -> str:
    return graph.node("Gather", value, graph.constant(positions), axis=axis)


def _native_suppressed(output: np.ndarray, rule: Rule) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    rows = output.T if rule["layout"] == "yolov8" else output
    by_class = rows[:, 4:] if rule["layout"] == "yolov8" else rows[:, 5:] * rows[:, 4:5]
    labels, scores = by_class.argmax(1), by_class.max(1)
    boxes = np.hstack([rows[:, :2] - rows[:, 2:4] / 2, rows[:, :2] + rows[:, 2:4] / 2])
    waiting = np.argsort(-scores, kind="stable")[: np.count_nonzero(scores > np.float32(rule["min_score"]))]
    kept: list[int] = []
    while len(waiting) and len(kept) < _MOST_BOXES:
        best, others = waiting[0], waiting[1:]
        kept.append(best)
        is_overlapping = overlaps(boxes[[best]], boxes[others])[0] > rule["max_overlap"]
        waiting = others[~(is_overlapping & (labels[others] == labels[best]))]
    return boxes[kept], labels[kept], scores[kept]
