"""Converts NearestCentroid, which skl2onnx 1.20.0 does not know."""

from __future__ import annotations

from typing import Any

import numpy as np

from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.sklearn import class_labels
from polyshare.toolkit.programs.translators.sklearn.builder import Builder, Table
from polyshare.toolkit.programs.translators.sklearn.class_labels import Answers


def classified(build: Builder, model: Any, table: Table) -> Answers:
    """The answers of a NearestCentroid.

    With equal priors, the label is that of the nearest centroid, which need not be the most probable class.
    """
    if model.metric != "euclidean":
        raise Unsupported(f"a NearestCentroid with the metric {model.metric!r} is not supported: use 'euclidean'")
    rows = build.joined(table).name
    nearness = _nearness(build, rows, model.centroids_)
    if not hasattr(model, "class_prior_"):  # before scikit-learn 1.6, it has neither priors nor scores
        return {"predict": class_labels.largest(build, nearness, model.classes_)}
    scores = _discriminants(build, model, rows)
    has_equal_priors = np.allclose(model.class_prior_, 1 / len(model.classes_))
    ranking = nearness if has_equal_priors else scores
    return {
        "predict": class_labels.largest(build, ranking, model.classes_),
        "predict_proba": build.node("Softmax", scores, axis=1),
        "decision_function": _decision(build, scores, len(model.classes_)),
    }


def _nearness(build: Builder, rows: str, centroids: np.ndarray) -> str:
    """The negated squared distance to each centroid [rows, classes]."""
    distances = []
    for centroid in centroids:
        offsets = build.node("Sub", rows, build.number(centroid))
        distances.append(build.row_sums(build.node("Mul", offsets, offsets)))
    return build.node("Neg", build.node("Concat", *distances, axis=1))


def _discriminants(build: Builder, model: Any, rows: str) -> str:
    """The scores [rows, classes]. They measure each column in its deviation within the classes, if it has one."""
    units = np.where(model.within_class_std_dev_ == 0, 1, model.within_class_std_dev_)
    scaled = build.node("Div", rows, build.number(units))
    nearness = _nearness(build, scaled, model.centroids_ / units)
    return build.node("Add", nearness, build.number(2 * np.log(model.class_prior_)))


def _decision(build: Builder, scores: str, classes: int) -> str:
    """The decision_function: for two classes, the lead of the second."""
    if classes > 2:
        return scores
    first = build.node("Gather", scores, build.constant(np.array([0])), axis=1)
    second = build.node("Gather", scores, build.constant(np.array([1])), axis=1)
    return build.node("Sub", second, first)
