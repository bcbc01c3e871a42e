"""Converts support vector machines and kernel ridge regression. ONNX's own operators for them have only float32."""

from __future__ import annotations

from typing import Any

import numpy as np
from scipy.sparse import issparse

from polyshare.toolkit.programs import sklearn_internals
from polyshare.toolkit.programs.translators.sklearn import class_labels, duels
from polyshare.toolkit.programs.translators.sklearn.builder import Builder, Table
from polyshare.toolkit.programs.translators.sklearn.class_labels import Answers

_KERNELS = ("linear", "poly", "polynomial", "rbf", "sigmoid")
_VECTORS_AT_ONCE = 128  # each takes memory for every row of a batch


def classified(build: Builder, model: Any, table: Table) -> Answers | None:
    """The answers of an SVC or NuSVC; None for those that skl2onnx converts."""
    if model.kernel not in _KERNELS or hasattr(model, "predict_proba"):
        return None
    if len(model.classes_) == 2:
        scores = _decision(build, model, table)
        is_second = build.node("GreaterOrEqual", scores, build.number(0))
        return {"predict": class_labels.second_if(build, is_second, model.classes_), "decision_function": scores}
    count = len(model.classes_)
    scores = leads = _decisions(build, model, table, _pair_weights(model))
    if model.decision_function_shape == "ovr":
        scores = duels.ranked_votes(build, build.node("GreaterOrEqual", leads, build.number(0)), leads, count)
    ranking = scores if model.break_ties else duels.votes(build, build.node("Greater", leads, build.number(0)), count)
    return {"predict": class_labels.largest(build, ranking, model.classes_), "decision_function": scores}


def estimated(build: Builder, model: Any, table: Table) -> Answers | None:
    """The answers of an SVR or NuSVR; None for other kernels."""
    if model.kernel not in _KERNELS:
        return None
    return {"predict": _decision(build, model, table)}


def one_class(build: Builder, model: Any, table: Table) -> Answers | None:
    """The answers of a OneClassSVM; None for other kernels."""
    if model.kernel not in _KERNELS:
        return None
    return class_labels.decided(build, _decision(build, model, table), class_labels.OUTLIER_AND_INLIER)


def ridge(build: Builder, model: Any, table: Table) -> Answers | None:
    """The answers of a KernelRidge; None for other kernels."""
    if model.kernel not in _KERNELS:
        return None
    known = _dense(model.X_fit_)
    gamma = 1 / known.shape[1] if model.gamma is None else model.gamma
    weights = model.dual_coef_.reshape(len(known), -1)
    return {"predict": _weighted_sums(build, model, build.joined(table).name, known, weights, gamma)}


def _squared_distances(build: Builder, rows: str, known: np.ndarray) -> str:
    """The squared distance to each known row [rows, known rows]."""
    squares = build.row_sums(build.node("Mul", rows, rows))
    return build.node("Add", squares, build.affine(rows, -2 * known.T, (known**2).sum(axis=1)))


def _decision(build: Builder, model: Any, table: Table) -> str:
    """The only decision value of a machine [rows, 1]."""
    return _decisions(build, model, table, _dense(model.dual_coef_).T)


def _decisions(build: Builder, model: Any, table: Table, weights: np.ndarray) -> str:
    """A decision value for each column of the support vectors' weights."""
    rows = build.joined(table).name
    if not model.support_.size:  # all targets of an SVR can be within its epsilon
        return build.affine(rows, np.zeros((model.n_features_in_, 1)), model.intercept_)
    gamma = sklearn_internals.gamma(model)
    total = _weighted_sums(build, model, rows, _dense(model.support_vectors_), weights, gamma)
    return build.node("Add", total, build.number(model.intercept_))


def _weighted_sums(build: Builder, model: Any, rows: str, known: np.ndarray, weights: np.ndarray, gamma: float) -> str:
    """The similarities to the known rows, times their weights."""
    if model.kernel == "rbf":  # centring keeps the rounding errors of distances small
        centre = known.mean(axis=0)
        rows, known = build.node("Sub", rows, build.number(centre)), known - centre
    parts = []
    for start in range(0, len(known), _VECTORS_AT_ONCE):
        part = slice(start, start + _VECTORS_AT_ONCE)
        parts.append(build.node("MatMul", _kernel(build, model, rows, known[part], gamma), build.number(weights[part])))
    return build.node("Sum", *parts)


def _kernel(build: Builder, model: Any, rows: str, known: np.ndarray, gamma: float) -> str:
    """The similarity to each known row [rows, known rows]."""
    if model.kernel == "rbf":
        return build.node("Exp", build.node("Mul", _squared_distances(build, rows, known), build.number(-gamma)))
    if model.kernel == "linear":
        return build.node("MatMul", rows, build.number(known.T))
    products = build.affine(rows, gamma * known.T, model.coef0)
    if model.kernel == "sigmoid":
        return build.node("Tanh", products)
    return build.node("Pow", products, build.number(model.degree))


def _pair_weights(model: Any) -> np.ndarray:
    """The weight of each support vector for each pair of classes. libsvm stores only those of a vector's own class."""
    packed, pairs = _dense(model.dual_coef_), duels.pairs(len(model.classes_))
    owners = np.repeat(np.arange(len(model.classes_)), model.n_support_)
    weights = np.zeros((len(owners), len(pairs)))
    for column, (first, second) in enumerate(pairs):
        weights[owners == first, column] = packed[second - 1, owners == first]
        weights[owners == second, column] = packed[first, owners == second]
    return weights


def _dense(matrix: Any) -> np.ndarray:
    return np.asarray(matrix.toarray() if issparse(matrix) else matrix, dtype=float)
