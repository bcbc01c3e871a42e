"""Converts scikit-learn's tree classifiers so that ties go to the same class as in the native model.

skl2onnx adds up shares of votes in float32, so rounding errors would decide between tied classes. Ties are common in
forests, and in any model of a small table.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import numpy as np

from polyshare.toolkit.programs import sklearn_internals
from polyshare.toolkit.programs.translators.sklearn import class_labels, tree_nodes
from polyshare.toolkit.programs.translators.sklearn.builder import Builder, Table
from polyshare.toolkit.programs.translators.sklearn.class_labels import Answers
from polyshare.toolkit.programs.translators.sklearn.tree_nodes import DecisionTree, Ensemble, LeafWeights


def forest(build: Builder, model: Any, table: Table) -> Answers:
    """The answers of a forest or a single tree."""
    fitted = [one.tree_ for one in getattr(model, "estimators_", [model])]
    trees = [tree_nodes.of_sklearn(one) for one in fitted]
    shares = [leaf_shares(one)[:, 0] for one in fitted]
    ensemble = Ensemble(trees, build.cast(build.joined(table).name, "float32"), "float32")
    count = len(model.classes_)
    if len(trees) == 1 or tree_nodes.needs_exact_sums(trees, count):
        votes = tree_nodes.exact_sums(build, ensemble, shares, count)
    else:  # most leaves have one class, and whole votes are exact in float32 too
        weights = list(map(_votes, trees, shares))
        votes = build.cast(tree_nodes.sums(build, ensemble, weights, np.zeros(count)), build.dtype)
    return class_labels.classified(build, build.node("Div", votes, build.number(len(trees))), model.classes_)


def leaf_shares(tree: Any) -> np.ndarray:
    """The probabilities of a `tree_` [leaves, targets, classes]. scikit-learn before 1.4 stores counts."""
    values = tree.value[tree.children_left < 0]
    totals = values.sum(axis=2, keepdims=True)
    if np.allclose(totals, 1):
        return np.asarray(values)
    return np.asarray(values / np.where(totals == 0, 1, totals))


def gradient_boosting(build: Builder, model: Any, table: Table) -> Answers | None:
    """The answers of a small GradientBoostingClassifier; None for those that skl2onnx converts."""
    if model.loss != "log_loss" or model.init not in (None, "zero"):
        return None
    trees = [_shrunk(tree_nodes.of_sklearn(one.tree_), model.learning_rate) for one in model.estimators_.ravel()]
    if not tree_nodes.needs_exact_sums(trees):
        return None
    ensemble = Ensemble(trees, build.cast(build.joined(table).name, "float32"), "float32")
    base = sklearn_internals.boosting_baseline(model)
    return _boosted(build, tree_nodes.exact_boosted_sums(build, ensemble, base), model.classes_, "GreaterOrEqual")


def hist_gradient_boosting(build: Builder, model: Any, table: Table) -> Answers | None:
    """The answers of a small HistGradientBoostingClassifier; None for those that skl2onnx converts."""
    if np.any(model.is_categorical_):
        return None
    trees = [_of_histograms(nodes) for nodes in sklearn_internals.histogram_trees(model)]
    if not tree_nodes.needs_exact_sums(trees):
        return None
    ensemble = Ensemble(trees, build.joined(table).name, build.dtype)
    base = sklearn_internals.histogram_baseline(model)
    return _boosted(build, tree_nodes.exact_boosted_sums(build, ensemble, base), model.classes_, "Greater")


def _votes(tree: DecisionTree, shares: np.ndarray) -> LeafWeights:
    leaves, classes = np.nonzero(shares)
    return LeafWeights(tree.leaves[leaves], classes, shares[leaves, classes])


def _shrunk(tree: DecisionTree, rate: float) -> DecisionTree:
    return replace(tree, value=np.where(tree.feature < 0, rate * tree.value, tree.value))


def _of_histograms(nodes: np.ndarray) -> DecisionTree:
    is_leaf = nodes["is_leaf"].astype(bool)
    return DecisionTree(
        feature=np.where(is_leaf, -1, nodes["feature_idx"].astype(int)),
        equal=np.zeros(len(nodes), dtype=bool),
        value=np.where(is_leaf, nodes["value"], nodes["num_threshold"]),
        true=nodes["left"],
        false=nodes["right"],
        missing=nodes["missing_go_to_left"].astype(bool),
    )


def _boosted(build: Builder, sums: str, classes: np.ndarray, comparison: str) -> Answers:
    """The answers for these sums. The second of two classes wins if its `comparison` with zero holds."""
    if len(classes) > 2:
        label = class_labels.largest(build, sums, classes)
    else:
        label = class_labels.second_if(build, build.node(comparison, sums, build.number(0)), classes)
    return {"predict": label, "predict_proba": class_labels.of_logits(build, sums, classes), "decision_function": sums}
