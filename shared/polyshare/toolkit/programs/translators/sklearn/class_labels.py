"""Derives a classifier's label from its scores, as scikit-learn does."""

from __future__ import annotations

from typing import Any

import numpy as np

from polyshare.toolkit.programs.translators.sklearn.builder import Builder

Answers = dict[str, str]  # an estimator's method, such as "predict" → the name of its result in the graph
OUTLIER_AND_INLIER = (-1, 1)  # the labels of an outlier detector


def label(build: Builder, index: str, classes: Any) -> str:
    """The class at each position."""
    known = np.asarray(classes)
    dtype = str if known.dtype.kind in "OUST" else np.int64
    return build.node("Gather", build.constant(known.astype(dtype)), index)


def largest(build: Builder, scores: str, classes: Any) -> str:
    """The class with the largest score. The first one wins a tie."""
    return label(build, build.node("ArgMax", scores, axis=1, keepdims=0), classes)


def second_if(build: Builder, condition: str, classes: Any) -> str:
    """The second of two classes where the condition [rows, 1] holds, and the first elsewhere."""
    return label(build, build.shaped(build.cast(condition, "int64"), -1), classes)


def classified(build: Builder, probabilities: str, classes: Any) -> Answers:
    return {"predict": largest(build, probabilities, classes), "predict_proba": probabilities}


def decided(build: Builder, scores: str, classes: Any) -> Answers:
    """The answers for a decision_function, which has a single column if there are two classes."""
    if len(classes) > 2:
        return {"predict": largest(build, scores, classes), "decision_function": scores}
    is_positive = build.node("Greater", scores, build.number(0))
    return {"predict": second_if(build, is_positive, classes), "decision_function": scores}


def of_logits(build: Builder, logits: str, classes: Any) -> str:
    """The probabilities for logits, which have a single column if there are two classes."""
    if len(classes) > 2:
        return build.node("Softmax", logits, axis=1)
    second = build.node("Sigmoid", logits)
    return build.node("Concat", build.node("Sub", build.number(1), second), second, axis=1)
