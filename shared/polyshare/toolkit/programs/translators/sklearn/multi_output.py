"""Converts classifiers with several targets, such as multi-label ones. `label` has a column for each target."""

from __future__ import annotations

import copy
from collections.abc import Callable
from typing import Any

import numpy as np

from polyshare.toolkit.programs import sklearn_internals
from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.sklearn import estimator_outputs, perceptrons, tree_classifiers, tree_nodes
from polyshare.toolkit.programs.translators.sklearn.builder import Block, Builder, Table
from polyshare.toolkit.programs.translators.sklearn.class_labels import Answers, classified

Convert = Callable[..., Answers]  # estimators.answers


def answers(build: Builder, model: Any, table: Table, convert: Convert) -> Answers:
    """Add the classifier to the graph, and return its results by method. Raises Unsupported.

    `convert` converts a classifier with one target.
    """
    kind, classes = type(model).__name__, estimator_outputs.targets(model)
    if kind == "MLPClassifier":
        return above(build, perceptrons.outputs(build, model, table), 0.5)
    if kind.startswith("RidgeClassifier"):
        return above(build, build.affine(build.joined(table).name, model.coef_.T, model.intercept_), 0.0)
    parts = _by_target(build, model, table, convert)
    found = {"predict": build.node("Concat", *(build.shaped(one["predict"], -1, 1) for one in parts), axis=1)}
    if hasattr(model, "predict_proba"):
        joined = build.node("Concat", *(one["predict_proba"] for one in parts), axis=1)
        found["predict_proba"] = build.node("MatMul", joined, build.number(estimator_outputs.score_columns(classes)))
    return found


def above(build: Builder, scores: str, threshold: float) -> Answers:
    """The answers of a model with one score for each label."""
    return {"predict": build.node("Greater", scores, build.number(threshold)), "predict_proba": scores}


def _by_target(build: Builder, model: Any, table: Table, convert: Convert) -> list[Answers]:
    """The answers for each target. Raises Unsupported."""
    kind, classes = type(model).__name__, estimator_outputs.targets(model)
    if kind in ("MultiOutputClassifier", "OneVsRestClassifier"):
        return [_part(build, one, table, convert) for one in model.estimators_]
    if kind == "ClassifierChain" and getattr(model, "chain_method_", "predict") == "predict":
        return _chain(build, model, table, convert)
    if kind == "KNeighborsClassifier":
        parts = []
        for target in range(len(classes)):
            one = copy.copy(model)
            sklearn_internals.keep_one_target(one, target)
            parts.append(convert(build, one, table))
        return parts
    members = getattr(model, "estimators_", [model])
    if all(hasattr(one, "tree_") for one in members):
        return _trees(build, [one.tree_ for one in members], classes, table)
    raise Unsupported(f"this {kind} with several targets is not supported: use MultiOutputClassifier")


def _chain(build: Builder, model: Any, table: Table, convert: Convert) -> list[Answers]:
    """The answers for each target of a ClassifierChain, whose classifiers also receive the earlier ones' labels."""
    parts: list[Answers] = []
    for one in model.estimators_:
        earlier = [Block(build.shaped(part["predict"], -1, 1), 1, "int64") for part in parts]
        parts.append(convert(build, one, [*table, *earlier]))
    return [parts[at] for at in np.argsort(model.order_)]


def _part(build: Builder, model: Any, table: Table, convert: Convert) -> Answers:
    if type(model).__name__ != "_ConstantPredictor":  # for a label that all training rows have, or none
        return convert(build, model, table)
    first = build.constant(np.array([0]))
    rows = build.node("Gather", build.node("Shape", next(block.name for block in table if block.name)), first)
    label = build.node("Expand", build.constant(model.y_.astype(np.int64)), rows)
    return {"predict": label, "predict_proba": build.node("Gather", build.number(np.eye(2)), label)}


def _trees(build: Builder, trees: list[Any], classes: list[np.ndarray], table: Table) -> list[Answers]:
    """The answers for each target of a forest or a tree.

    The leaves' probabilities are added in scikit-learn's type and order, because rounding decides ties.
    """
    rows, total = build.cast(build.joined(table).name, "float32"), build.number(0)
    for tree in trees:
        values = tree_classifiers.leaf_shares(tree)
        ensemble = tree_nodes.Ensemble([tree_nodes.of_sklearn(tree)], rows, "float32")
        reached = tree_nodes.exact_sums(build, ensemble, [values], values[0].size)
        total = build.node("Add", total, build.shaped(reached, -1, *values.shape[1:]))
    mean, parts = build.node("Div", total, build.number(len(trees))), []
    for target, known in enumerate(classes):
        padded = build.node("Gather", mean, build.constant(target), axis=1)
        shares = build.node("Gather", padded, build.constant(np.arange(len(known))), axis=1)
        parts.append(classified(build, shares, known))
    return parts
