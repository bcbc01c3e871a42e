"""Converts predictors by nearest neighbours. skl2onnx 1.20.0 ignores their weights."""

from __future__ import annotations

from typing import Any

import numpy as np
from onnx import helper
from scipy.sparse import issparse
from scipy.spatial.distance import cdist

from polyshare.toolkit.programs import sklearn_internals
from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.sklearn import class_labels
from polyshare.toolkit.programs.translators.sklearn.builder import Builder, Table

MOST_TIES = 0.02  # share of the training rows
_SAMPLE = 500  # training rows in which ties are counted
_ROUNDING = 1e-13  # relative difference of distances that count as equal
_METRICS = {"manhattan": 1, "euclidean": 2}  # with their powers


def classified(build: Builder, model: Any, table: Table) -> dict[str, str]:
    codes = np.ravel(sklearn_internals.training_targets(model))
    shares = _mean(build, model, table, np.eye(len(model.classes_))[codes])
    return class_labels.classified(build, shares, model.classes_)


def estimated(build: Builder, model: Any, table: Table) -> dict[str, str]:
    targets = sklearn_internals.training_targets(model)
    return {"predict": _mean(build, model, table, targets.reshape(len(targets), -1))}


def _mean(build: Builder, model: Any, table: Table, targets: np.ndarray) -> str:
    """The weighted mean of the neighbours' targets [rows, targets]."""
    if model.weights not in ("uniform", "distance") or getattr(model, "outputs_2d_", False):
        raise Unsupported("nearest neighbours need weights='uniform' or 'distance', and a single target")
    if model.effective_metric_ not in _METRICS:
        raise Unsupported(f"unsupported metric {model.effective_metric_!r}: use 'euclidean' or 'manhattan'")
    _check_ties(build, model, targets)
    distances, index = _nearest(build, _distances(build, model, build.joined(table).name), model.n_neighbors)
    second = build.constant(np.array([1]))
    if model.weights == "uniform":
        weights = build.node("Add", build.node("Mul", distances, build.number(0)), build.number(1))
    else:  # neighbours at distance 0 count alone
        same = build.node("Equal", distances, build.number(0))
        alone = build.cast(same, build.dtype)
        any_alone = build.node("Greater", build.node("ReduceSum", alone, second, keepdims=1), build.number(0))
        weights = build.node("Where", any_alone, alone, build.node("Reciprocal", distances))
    chosen = build.node("Gather", build.number(targets), index)  # [rows, neighbours, targets]
    total = build.node("MatMul", build.node("Unsqueeze", weights, second), chosen)
    # Dividing last keeps equal numbers of votes equal.
    return build.node("Div", build.node("Squeeze", total, second), build.row_sums(weights))


def _nearest(build: Builder, distances: str, count: int) -> tuple[str, str]:
    """The smallest distances with the numbers of their training rows."""
    names = f"nearest/{len(build.nodes)}", f"index/{len(build.nodes)}"
    number = build.constant(np.array([count]))
    build.nodes.append(helper.make_node("TopK", [distances, number], list(names), largest=0))
    return names


def _distances(build: Builder, model: Any, rows: str) -> str:
    """The distances to all training rows [rows, training rows], in scikit-learn's order of computation."""
    known = _known(model)
    power = _METRICS[model.effective_metric_]
    if sklearn_internals.search_method(model) == "brute" and power == 2:
        squares = build.node("ReduceSum", build.node("Mul", rows, rows), build.constant(np.array([1])), keepdims=1)
        products = build.node("MatMul", rows, build.number(-2 * known.T))
        total = build.node("Add", build.node("Add", squares, products), build.number((known**2).sum(axis=1)))
        return build.node("Sqrt", build.node("Max", total, build.number(0)))
    total = ""
    for column, values in enumerate(known.T):
        value = build.node("Gather", rows, build.constant(np.array([column])), axis=1)
        part = build.node("Abs", build.node("Sub", value, build.number(values)))
        part = part if power == 1 else build.node("Mul", part, part)
        total = build.node("Add", total, part) if total else part
    return total if power == 1 else build.node("Sqrt", total)


def _known(model: Any) -> np.ndarray:
    """The training rows."""
    rows = sklearn_internals.training_rows(model)
    return np.asarray(rows.toarray() if issparse(rows) else rows, dtype=float)


def _check_ties(build: Builder, model: Any, targets: np.ndarray) -> None:
    """Raises Unsupported if ties between neighbours often change the answers for the training rows.

    Rarer ties add a sentence to the certificate. scikit-learn chooses among equally distant neighbours by the order in
    its search tree, which ONNX lacks.
    """
    known = _known(model)
    sample = np.linspace(0, len(known) - 1, min(_SAMPLE, len(known))).astype(int)
    ties = 0
    for distances in cdist(known[sample], known, "minkowski", p=_METRICS[model.effective_metric_]):
        limit = np.partition(distances, model.n_neighbors - 1)[model.n_neighbors - 1]
        tied = np.isclose(distances, limit, rtol=_ROUNDING, atol=0)
        free = model.n_neighbors - int((distances[~tied] < limit).sum())
        ties += tied.sum() > free and len(np.unique(targets[tied], axis=0)) > 1
    share = ties / len(sample)
    fact = (
        f"for {share:.1%} of the training rows, neighbours with different answers are equally far, and scikit-learn "
        "chooses among them by an order that ONNX can't reproduce"
    )
    if share > MOST_TIES:
        raise Unsupported(f"{fact}: scale the columns, or use another estimator, such as a random forest")
    if share:
        build.limits.append(f"{fact[0].upper()}{fact[1:]}: the answers to such rows may differ.")
