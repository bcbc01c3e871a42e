"""Converts linear classifiers. skl2onnx computes most of them in float32, and a binary discriminant wrongly."""

from __future__ import annotations

from typing import Any

import numpy as np
from scipy.sparse import issparse

from polyshare.toolkit.programs.translators.sklearn import class_labels
from polyshare.toolkit.programs.translators.sklearn.builder import Builder, Table
from polyshare.toolkit.programs.translators.sklearn.class_labels import Answers

WITHOUT_PROBABILITIES = (
    "LinearSVC", "PassiveAggressiveClassifier", "Perceptron", "RidgeClassifier", "RidgeClassifierCV",
)  # fmt: skip


def decided(build: Builder, model: Any, table: Table) -> Answers:
    weights = model.coef_.toarray() if issparse(model.coef_) else np.atleast_2d(model.coef_)
    scores = build.affine(build.joined(table).name, weights.T, model.intercept_)
    return class_labels.decided(build, scores, model.classes_)


def discriminant(build: Builder, model: Any, table: Table) -> Answers:
    """The answers of a LinearDiscriminantAnalysis."""
    found = decided(build, model, table)
    return {**found, "predict_proba": class_labels.of_logits(build, found["decision_function"], model.classes_)}
