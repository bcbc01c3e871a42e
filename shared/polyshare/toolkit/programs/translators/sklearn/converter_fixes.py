"""Fixes errors of skl2onnx 1.20.0 that give wrong answers or invalid graphs. Each fix has a test that needs it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import numpy as np
import onnx
from onnx import TensorProto, helper, numpy_helper
from skl2onnx.common import tree_ensemble
from skl2onnx.operator_converters import decision_tree, gradient_boosting, isolation_forest, random_forest

FLOAT32_OPERATORS = ("SVMRegressor", "TreeEnsembleRegressor", "TreeEnsembleClassifier")
_HIST: list[tuple[dict[str, list[Any]], list[float]]] = []  # attributes of a node being converted, its thresholds


def trees() -> None:
    """Make the conversion of trees exact.

    scikit-learn's trees compare float32 values with float64 thresholds. A threshold that is rounded down gives the same
    result for every float32 value; one that is rounded to the nearest does not. skl2onnx also ignores the direction of
    missing values, except for HistGradientBoosting. That one compares in float64: `types` restores its thresholds.

    skl2onnx's own rounding never ends for an infinite threshold, which separates missing values from all others.
    """
    tree_ensemble.sklearn_threshold = lambda threshold, *_: threshold
    for module in (decision_tree, gradient_boosting, isolation_forest, random_forest):
        if not hasattr(module.add_tree_to_attribute_pairs, "exact"):
            module.add_tree_to_attribute_pairs = _exact(module.add_tree_to_attribute_pairs)
    original = random_forest.add_tree_to_attribute_pairs_hist_gradient_boosting
    if not hasattr(original, "exact"):
        random_forest.add_tree_to_attribute_pairs_hist_gradient_boosting = _recorded(original)


def _exact(original: Callable[..., None]) -> Callable[..., None]:
    def exact(attrs: dict[str, list[Any]], is_classifier: bool, tree: Any, *args: Any, **named: Any) -> None:
        start = len(attrs["nodes_values"])
        original(attrs, is_classifier, tree, *args, **named)
        inner = tree.children_left >= 0
        attrs["nodes_values"][start:] = rounded_down(np.where(inner, tree.threshold, 0))
        directions = getattr(tree, "missing_go_to_left", None)
        if directions is not None:
            attrs["nodes_missing_value_tracks_true"][start:] = [int(d) for d in directions.astype(bool) & inner]

    exact.exact = True  # type: ignore[attr-defined]
    return exact


def _recorded(original: Callable[..., None]) -> Callable[..., None]:
    def exact(attrs: dict[str, list[Any]], *args: Any, **named: Any) -> None:
        start = len(attrs["nodes_values"])
        original(attrs, *args, **named)
        if named.get("dtype") is not np.float64:
            attrs["nodes_values"][start:] = rounded_down(np.array(attrs["nodes_values"][start:]))
            return
        if not any(one is attrs for one, _ in _HIST):
            _HIST.append((attrs, []))
        kept = next(values for one, values in _HIST if one is attrs)
        kept[:] = [float(value) for value in attrs["nodes_values"]]

    exact.exact = True  # type: ignore[attr-defined]
    return exact


def rounded_down(thresholds: np.ndarray) -> list[float]:
    """The largest float32 that is not above each threshold."""
    below = thresholds.astype(np.float32)
    return [float(v) for v in np.where(below > thresholds, np.nextafter(below, np.float32(-np.inf)), below)]


def opset(model: onnx.ModelProto, version: int) -> None:
    """State the requested operator set: skl2onnx uses it, but states an older one."""
    for one in model.opset_import:
        if one.domain in ("", "ai.onnx"):
            one.version = version


def types(model: onnx.ModelProto) -> None:
    """Fix the types of float64 graphs.

    Trees compare in scikit-learn's type: float32, or float64 for HistGradientBoosting. SVMRegressor gets float32, which
    is all that ONNX Runtime supports. All of them return float32, whatever skl2onnx declares.
    """
    if not any(v.type.tensor_type.elem_type == TensorProto.DOUBLE for v in model.graph.input):
        return
    declared = {v.name: v.type.tensor_type.elem_type for v in (*model.graph.output, *model.graph.value_info)}
    for node in model.graph.node:
        if node.op_type == "Identity" and declared.get(node.output[0]) == TensorProto.DOUBLE:
            declared[node.input[0]] = TensorProto.DOUBLE
    nodes = []
    for count, node in enumerate(model.graph.node):
        before, after = [], []
        if node.op_type in FLOAT32_OPERATORS:
            if _widen(node):
                for opset in model.opset_import:
                    opset.version = max(3, opset.version) if opset.domain == "ai.onnx.ml" else opset.version
            else:
                before.append(helper.make_node("Cast", [node.input[0]], [f"narrow_{count}"], to=TensorProto.FLOAT))
                node.input[0] = f"narrow_{count}"
            last = node.output[-1]
            if declared.get(last) == TensorProto.DOUBLE:
                after.append(helper.make_node("Cast", [f"wide_{count}"], [last], to=TensorProto.DOUBLE))
                node.output[len(node.output) - 1] = f"wide_{count}"
        nodes += [*before, node, *after]
    del model.graph.node[:]
    model.graph.node.extend(nodes)
    del model.graph.value_info[:]


def _widen(node: onnx.NodeProto) -> bool:
    """Restore the float64 thresholds of a node of HistGradientBoosting; returns False for other nodes."""
    attributes = {one.name: one for one in node.attribute}
    values = np.array(attributes["nodes_values"].floats) if "nodes_values" in attributes else np.zeros(0)
    for _, kept in _HIST:
        if len(kept) == len(values) and np.array_equal(
            np.array(kept, np.float32), values.astype(np.float32), equal_nan=True
        ):
            break
    else:
        return False
    for name in ("nodes_values", "nodes_hitrates", "class_weights", "target_weights", "base_values"):
        if name in attributes:
            numbers = np.array(kept if name == "nodes_values" else attributes[name].floats, dtype=np.float64)
            node.attribute.remove(attributes[name])
            node.attribute.append(helper.make_attribute(f"{name}_as_tensor", numpy_helper.from_array(numbers)))
    return True
