"""Locates the first disagreement between a translation and its model by comparing intermediate values.

A *stage* is an intermediate value of the original (native) model, such as a layer's output. Converters fuse, split and
rename nodes, so each stage is matched by its numbers against all values of the ONNX graph, within the tolerance. The
first node whose output matches no stage is the place to look.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import numpy as np
import onnx

from polyshare.toolkit.programs.gate.batches import Batches
from polyshare.toolkit.programs.gate.compare import feed
from polyshare.toolkit.programs.gate.facts import dtype_of
from polyshare.toolkit.programs.gate.gate import open_session
from polyshare.toolkit.programs.gate.rows import Columns, InputSpace

ROWS = 2  # with a single row, exchanged axes go unnoticed
MAX_VALUES = 20_000
MAX_NAME = 200  # characters of a stage's name


def sample(space: InputSpace, outside: list[Columns]) -> Batches:
    """A batch of rows that are outside the tolerance. They have one shape, and repeat if there are too few."""
    shape = [array.shape for array in outside[0].values()]
    alike = [row for row in outside if [array.shape for array in row.values()] == shape]
    count = space.batch or ROWS
    batches = Batches()
    columns = {name: np.concatenate([alike[i % len(alike)][name] for i in range(count)]) for name in outside[0]}
    batches.add(columns, ["test"] * count)
    return batches


def first_disagreement(data: bytes, batches: Batches, stages: Any, tolerances: dict[str, Any]) -> dict[str, Any] | None:
    """The first wrong node of the graph, and the first native stage after it that the graph lacks, if any."""
    batch = batches.plan[0]["batch"]
    native = _of_batch(stages, batch)
    native = {name: array.astype(np.float64) for name, array in native.items() if _is_distinctive(array)}
    given = _of_batch(batches.arrays, batch)
    model = onnx.load_model_from_string(data)
    values = _all_values(model, given)
    found, missed = _match_stages(native, values, tolerances)
    node = _first_wrong(model.graph, {*found, *given})
    above = _ancestors(model.graph, node) if node is not None else found
    last = max((found[name] for name in above if name in found), default=-1)
    lost = next((index for index in missed if index > last), None)
    if node is None and lost is None:
        return None
    names = list(native)
    place: dict[str, Any] = {"stage": "", "after": "", "difference": None, "scale": None, "node": "", "operator": ""}
    if lost is not None:
        stage = native[names[lost]]
        place["stage"] = names[lost][:MAX_NAME]
        place["difference"] = _smallest_gap(stage, values, tolerances)
        place["scale"] = _size(stage)
    if last >= 0:
        place["after"] = names[last][:MAX_NAME]
    if node is not None:
        place["node"] = next(name for name in node.output if name)
        place["operator"] = node.op_type
    return place


def _of_batch(arrays: Mapping[str, np.ndarray], batch: str) -> Columns:
    """The arrays with keys `batch/name`, by name."""
    return {key.split("/", 1)[1]: arrays[key] for key in arrays if key.startswith(f"{batch}/")}


def _match_stages(native: Columns, values: Columns, tolerances: dict[str, Any]) -> tuple[dict[str, int], list[int]]:
    """The position of the last stage that each value of the graph equals, and the stages that no value equals."""
    found: dict[str, int] = {}
    missed: list[int] = []
    for index, stage in enumerate(native.values()):
        names = [name for name, value in values.items() if _gap(stage, value, tolerances) == 0.0]
        found.update(dict.fromkeys(names, index))
        if not names:
            missed.append(index)
    return found, missed


def _smallest_gap(stage: np.ndarray, values: Columns, tolerances: dict[str, Any]) -> float | None:
    gaps = [_gap(stage, value, tolerances) for value in values.values()]
    return min((gap for gap in gaps if gap is not None), default=None)


def _first_wrong(graph: onnx.GraphProto, right: set[str]) -> onnx.NodeProto | None:
    """The first node with a wrong output and correct inputs.

    A value is wrong if it equals no native stage, and neither does any value that is computed from it, up to an output:
    a value that leads to a correct one belongs to another way of computing it.
    """
    wrong = {value.name for value in graph.output} - right
    for node in reversed(graph.node):  # the canonical order is topological
        if any(name in wrong for name in node.output):
            wrong |= {name for name in node.input if name and name not in right}
    constants = {tensor.name for tensor in graph.initializer}
    for node in graph.node:
        has_wrong_input = any(name in wrong and name not in constants for name in node.input)
        if not has_wrong_input and any(name in wrong for name in node.output):
            return node
    return None


def _ancestors(graph: onnx.GraphProto, last: onnx.NodeProto) -> set[str]:
    """The inputs of a node, and all values that they are computed from."""
    makers = {name: node for node in graph.node for name in node.output}
    seen: set[str] = set()
    waiting = list(last.input)
    while waiting:
        name = waiting.pop()
        if name and name not in seen:
            seen.add(name)
            if name in makers:
                waiting.extend(makers[name].input)
    return seen


def _is_distinctive(stage: np.ndarray) -> bool:
    """Whether a stage can be recognised by its values: finite numbers that are not all the same."""
    return stage.dtype.kind in "fiu" and stage.size > 1 and bool(np.all(np.isfinite(stage))) and bool(np.ptp(stage) > 0)


def _all_values(model: onnx.ModelProto, given: Columns) -> dict[str, np.ndarray]:
    """All numeric values that the model computes for one batch, and its inputs."""
    inferred = onnx.shape_inference.infer_shapes(model, data_prop=True)
    known = {value.name: value for value in inferred.graph.value_info}
    outputs = [value.name for value in model.graph.output]
    made = [name for node in model.graph.node for name in node.output if name in known and name not in outputs]
    shown = [name for name in made if dtype_of(known[name]).startswith(("float", "int", "uint"))][:MAX_VALUES]
    watched = onnx.ModelProto()
    watched.CopyFrom(model)
    watched.graph.output.extend(known[name] for name in shown)
    names = [*shown, *outputs]
    answers = open_session(watched.SerializeToString()).run(names, feed(given))
    everything = {**given, **dict(zip(names, map(np.asarray, answers), strict=True))}
    return {name: array.astype(np.float64) for name, array in everything.items() if array.dtype.kind in "fiu"}


def _gap(stage: np.ndarray, value: np.ndarray, tolerances: dict[str, Any]) -> float | None:
    """The largest difference of a graph's value from a stage: 0 within float32's tolerance, None if the sizes differ.

    Converters may move the axis of channels.
    """
    if value.size != stage.size:
        return None
    orders = [stage]
    if stage.ndim > 2:
        orders += [np.moveaxis(stage, 1, -1), np.moveaxis(stage, -1, 1)]
    tolerance = tolerances["float32"]
    allowed = tolerance["absolute"] * _size(stage)
    best: float | None = None
    for moved in orders:
        with np.errstate(all="ignore"):
            gap = np.abs(moved.ravel() - value.ravel())
        if np.all(gap <= allowed + tolerance["relative"] * np.abs(moved.ravel())):
            return 0.0
        if np.all(np.isfinite(gap)):
            best = float(gap.max()) if best is None else min(best, float(gap.max()))
    return best


def _size(stage: np.ndarray) -> float:
    return float(np.sqrt(np.mean(stage**2)))
