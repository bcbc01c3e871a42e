"""Writes decision trees as a TreeEnsembleRegressor, and adds up their leaves quickly or exactly.

The operator answers in float32. That is enough for scores, but not for the label of a row whose best classes are almost
tied. So `exact_sums` lets the operator only find the leaves, and adds their values in the native type and order.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

import numpy as np
from onnx import numpy_helper

from polyshare.toolkit.programs.translators.sklearn.builder import Builder

_FEW_SPLITS = 256  # different comparisons in all trees together
_MAX_EXACT_VALUES = 2400  # leaf values that one row adds up: exact sums take twice the time
_VALUES_AT_ONCE = 32  # each takes memory for every row of a batch


@dataclass
class DecisionTree:
    """Nodes by index, starting with the root. A node with a feature compares it with `value` and continues at `true` or
    `false`. A node with a negative feature is a leaf with the answer `value`."""

    feature: np.ndarray
    equal: np.ndarray  # compares by ==, not by the forest's `order`
    value: np.ndarray
    true: np.ndarray
    false: np.ndarray
    missing: np.ndarray  # missing values continue at `true`
    target: int = 0

    @property
    def leaves(self) -> np.ndarray:
        return np.flatnonzero(self.feature < 0)


@dataclass(frozen=True)
class LeafWeights:
    """The leaves of one tree: each of the `nodes` adds one of the `values` to one of the `targets`."""

    nodes: np.ndarray
    targets: np.ndarray
    values: np.ndarray


@dataclass(frozen=True)
class Ensemble:
    """Trees that compare the graph's value `rows`, which has this `dtype`, by an `order` such as BRANCH_LT."""

    trees: Sequence[DecisionTree]
    rows: str
    dtype: str
    order: str = "BRANCH_LEQ"


def of_sklearn(tree: Any) -> DecisionTree:
    """The comparisons of a `tree_` of scikit-learn, with the first value of each leaf."""
    is_inner = tree.children_left >= 0
    never = np.zeros(tree.node_count, dtype=bool)
    return DecisionTree(
        feature=np.where(is_inner, tree.feature, -1),
        equal=never,
        value=np.where(is_inner, tree.threshold, tree.value[:, 0, 0]),
        true=tree.children_left,
        false=tree.children_right,
        missing=np.asarray(getattr(tree, "missing_go_to_left", never), dtype=bool),
    )


def needs_exact_sums(trees: Sequence[DecisionTree], values_per_leaf: int = 1) -> bool:
    """Whether a classifier has so few different splits that a tie can concern a large share of all rows."""
    if len(trees) * values_per_leaf > _MAX_EXACT_VALUES:
        return False
    splits: set[tuple[int, float]] = set()
    for tree in trees:
        is_inner = tree.feature >= 0
        splits.update(zip(tree.feature[is_inner].tolist(), tree.value[is_inner].tolist(), strict=True))
        if len(splits) > _FEW_SPLITS:
            return False
    return True


def sums(build: Builder, ensemble: Ensemble, weights: Sequence[LeafWeights], base: np.ndarray) -> str:
    """The sums of the leaves' weights and the `base` of each target, in float32 [rows, targets]."""
    attributes = _comparisons(ensemble)
    attributes["target_treeids"] = _tree_numbers([len(one.nodes) for one in weights])
    attributes["target_nodeids"] = np.concatenate([one.nodes for one in weights]).tolist()
    attributes["target_ids"] = np.concatenate([one.targets for one in weights]).tolist()
    numbers = {
        "nodes_values": _thresholds(ensemble),
        "target_weights": np.concatenate([one.values for one in weights]),
        "base_values": base,
    }
    for name, array in numbers.items():
        if ensemble.dtype == "float64":
            attributes[f"{name}_as_tensor"] = numpy_helper.from_array(array.astype(np.float64))
        else:
            attributes[name] = array.astype(np.float32).tolist()
    attributes |= {"n_targets": len(base), "aggregate_function": "SUM", "post_transform": "NONE"}
    return build.node("TreeEnsembleRegressor", ensemble.rows, domain="ai.onnx.ml", **attributes)


def exact_sums(build: Builder, ensemble: Ensemble, values: Sequence[np.ndarray], width: int) -> str:
    """The sums of the leaves' values, in the graph's type [rows, width]. They are added in the order of the trees.

    `values` has an array for each tree, with an entry for each of its leaves. An entry is a row of `width` numbers, or
    a single number if consecutive trees take turns at the columns.
    """
    trees_per_term = 1 if values[0].ndim > 1 else width
    step = trees_per_term * max(1, _VALUES_AT_ONCE // width)
    second_axis = build.constant(np.array(1))
    total = ""  # [rows, 1, width]
    for start in range(0, len(values), step):
        part = replace(ensemble, trees=ensemble.trees[start : start + step])
        terms = _reached_values(build, part, values[start : start + step])
        terms = build.shaped(terms, -1, len(part.trees) // trees_per_term, width)
        if total:
            terms = build.node("Concat", total, terms, axis=1)
        running = build.node("CumSum", terms, second_axis)  # ReduceSum has no defined order
        total = build.node("Gather", running, build.constant(np.array([-1])), axis=1)
    return build.shaped(total, -1, width)


def exact_boosted_sums(build: Builder, ensemble: Ensemble, base: np.ndarray) -> str:
    """Like `exact_sums`, for rounds of one tree for each target. The sums start at the `base`."""
    values = [tree.value[tree.leaves] for tree in ensemble.trees]
    for target, start in enumerate(base):
        values[target] = start + values[target]
    return exact_sums(build, ensemble, values, len(base))


def _reached_values(build: Builder, ensemble: Ensemble, values: Sequence[np.ndarray]) -> str:
    """The value of the leaf that each row reaches in each tree [rows, trees, …]."""
    distinct, positions = np.unique(np.concatenate(values), axis=0, return_inverse=True)
    by_tree = np.split(positions.ravel(), np.cumsum([len(one) for one in values])[:-1])
    weights = [
        LeafWeights(tree.leaves, np.full(len(own), number), own)
        for number, (tree, own) in enumerate(zip(ensemble.trees, by_tree, strict=True))
    ]
    reached = build.cast(sums(build, ensemble, weights, np.zeros(len(weights))), "int64")
    return build.node("Gather", build.number(distinct), reached)


def _comparisons(ensemble: Ensemble) -> dict[str, Any]:
    """The operator's attributes that describe the nodes, apart from their thresholds."""
    trees = ensemble.trees

    def joined(field: str) -> np.ndarray:
        return np.concatenate([getattr(tree, field) for tree in trees])

    is_inner = joined("feature") >= 0
    modes = np.where(joined("equal"), "BRANCH_EQ", ensemble.order)
    return {
        "nodes_treeids": _tree_numbers([len(tree.feature) for tree in trees]),
        "nodes_nodeids": [node for tree in trees for node in range(len(tree.feature))],
        "nodes_featureids": np.where(is_inner, joined("feature"), 0).tolist(),
        "nodes_modes": np.where(is_inner, modes, "LEAF").tolist(),
        "nodes_truenodeids": np.where(is_inner, joined("true"), 0).tolist(),
        "nodes_falsenodeids": np.where(is_inner, joined("false"), 0).tolist(),
        "nodes_missing_value_tracks_true": (joined("missing") & is_inner).astype(int).tolist(),
    }


def _tree_numbers(counts: list[int]) -> list[int]:
    return list(np.repeat(np.arange(len(counts)), counts).tolist())


def _thresholds(ensemble: Ensemble) -> np.ndarray:
    """In float32, each threshold moves to the neighbour that gives the same result for every float32 value.

    x ≤ t holds for the same x with t rounded down, and x < t with t rounded up.
    """
    exact = np.concatenate([np.where(tree.feature >= 0, tree.value, 0.0) for tree in ensemble.trees])
    if ensemble.dtype == "float64":
        return exact
    near = exact.astype(np.float32)
    if ensemble.order == "BRANCH_LEQ":
        return np.where(near > exact, np.nextafter(near, np.float32(-np.inf)), near)
    return np.where(near < exact, np.nextafter(near, np.float32(np.inf)), near)
