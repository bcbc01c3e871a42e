"""Describes the outputs and classes of a scikit-learn model, and computes the original model's answers."""

from __future__ import annotations

import json
from collections.abc import Iterable
from typing import Any

import numpy as np

from polyshare.toolkit.programs import sklearn_internals
from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.sklearn.column_facts import plain
from polyshare.toolkit.programs.translators.sklearn.estimator_parts import steps


def outputs_of(model: Any) -> list[dict[str, str]]:
    """The outputs of the translation: name, role (label, scores or values) and native method."""
    kind = (sklearn_internals.old_estimator_type(model) or _kind(model)).replace("DensityE", "density_e")
    label = {"name": "label", "role": "label", "method": "predict"}
    if targets(model):
        each = {"name": "probabilities", "role": "values", "method": "predict_proba"}
        return [label, each] if hasattr(model, "predict_proba") else [label]
    if kind == "classifier":
        if callable(getattr(model, "predict_proba", None)):
            return [label, {"name": "probabilities", "role": "scores", "method": "predict_proba"}]
        if callable(getattr(model, "decision_function", None)):
            return [label, {"name": "scores", "role": "scores", "method": "decision_function"}]
        return [label]  # a vote
    if kind == "clusterer":
        if not hasattr(model, "predict"):
            raise Unsupported(f"a {type(model).__name__} has no clusters for new rows: use one with predict, as KMeans")
        scores = {"name": "scores", "role": "values", "method": "transform"}
        return [label, scores] if hasattr(model, "transform") else [label]
    if kind == "outlier_detector":
        return [label, {"name": "scores", "role": "values", "method": "decision_function"}]
    if kind == "density_estimator":
        return [label, {"name": "probabilities", "role": "scores", "method": "predict_proba"}]
    if kind == "regressor":
        return [{"name": "prediction", "role": "values", "method": "predict"}]
    if hasattr(model, "transform"):
        return [{"name": "features", "role": "values", "method": "transform"}]
    raise Unsupported(f"a {type(model).__name__} neither predicts nor transforms")


def labels(model: Any) -> list[Any]:
    """The classes in the order of their scores; empty for models without classes or with several targets."""
    classes = getattr(model, "classes_", None)
    if classes is None or targets(model):
        return []
    return [json_label(one) for one in classes]


def label_dtype(classes: Iterable[Any]) -> str:
    """The type of the labels of these classes."""
    kinds = {type(plain(one)) for one in classes}
    for kind, dtype in ((str, "string"), (float, "float64"), (bool, "bool")):
        if kind in kinds:
            return dtype
    return "int64"


def targets(model: Any) -> list[np.ndarray]:
    """The classes of each target of a classifier with several targets; empty for other models."""
    last = steps(model)[-1]
    classes: Any = getattr(last, "classes_", None)
    if isinstance(classes, list) and classes and np.ndim(classes[0]):
        return classes
    if classes is not None and hasattr(last, "get_booster"):
        count = int(json.loads(last.get_booster().save_config())["learner"]["learner_model_param"].get("num_target", 1))
        return [np.arange(2)] * count if count > 1 else []
    coder = sklearn_internals.label_binarizer(last)
    if getattr(coder, "y_type_", "") == "multilabel-indicator":
        return [np.arange(2)] * len(classes)
    return []


def score_columns(classes: list[np.ndarray]) -> np.ndarray:
    """A matrix that selects columns from the joined probabilities of all targets.

    If all classes are 0 or 1, it selects class 1 of each target. Otherwise it selects all columns.
    """
    every = np.concatenate(classes)
    if not set(every.tolist()) <= {0, 1}:
        return np.eye(len(every))
    return np.repeat(np.eye(len(classes)), list(map(len, classes)), axis=0) * (every == 1)[:, np.newaxis]


def native_answer(model: Any, method: str, data: Any) -> Any:
    """The answer of a method, as one array."""
    found = getattr(model, method)(data)
    if isinstance(found, list):  # the probabilities of several targets
        return np.hstack(found) @ score_columns(targets(model))
    return found


def json_label(value: Any) -> Any:
    """A class as a JSON value. Booleans and whole floats are integers: the label's dtype tells them apart."""
    label = plain(value)
    is_whole = isinstance(label, bool | float) and label == int(label)
    return int(label) if is_whole else label


def _kind(model: Any) -> str:
    import sklearn.utils

    if not hasattr(sklearn.utils, "get_tags"):  # before scikit-learn 1.6
        return ""
    return sklearn.utils.get_tags(model).estimator_type or ""
