"""Converts models of the data's distribution: naive Bayes for yes-or-no columns, Gaussian mixtures and envelopes."""

from __future__ import annotations

from typing import Any

import numpy as np

from polyshare.toolkit.programs import sklearn_internals
from polyshare.toolkit.programs.translators.sklearn.builder import Builder, Table
from polyshare.toolkit.programs.translators.sklearn.class_labels import (
    OUTLIER_AND_INLIER,
    Answers,
    classified,
    second_if,
)


def bernoulli(build: Builder, model: Any, table: Table) -> Answers:
    name, absent = build.joined(table).name, np.log(1 - np.exp(model.feature_log_prob_))
    if model.binarize is not None:
        name = build.cast(build.node("Greater", name, build.number(model.binarize)), build.dtype)
    products = build.node("MatMul", name, build.number((model.feature_log_prob_ - absent).T))
    likelihoods = build.node("Add", products, build.number(model.class_log_prior_ + absent.sum(axis=1)))
    return classified(build, build.node("Softmax", likelihoods, axis=1), model.classes_)


def mixture(build: Builder, model: Any, table: Table) -> Answers:
    """The answers of a Gaussian mixture.

    Each component's log density is its value at the centre, minus half the squared Mahalanobis distance.
    """
    rows, second = build.joined(table), build.constant(np.array([1]))
    highest = np.diag(sklearn_internals.weighted_log_densities(model, model.means_))
    parts = []
    for number, centre in enumerate(model.means_):
        root = model.precisions_cholesky_
        root = root if model.covariance_type == "tied" else root[number]
        root = root if np.ndim(root) == 2 else np.diag(np.broadcast_to(root, rows.width))
        moved = build.node("MatMul", build.node("Sub", rows.name, build.number(centre)), build.number(root))
        distance = build.node("ReduceSum", build.node("Mul", moved, moved), second, keepdims=1)
        parts.append(build.node("Sub", build.number(highest[number]), build.node("Mul", distance, build.number(0.5))))
    shares = build.node("Softmax", build.node("Concat", *parts, axis=1), axis=1)
    return {"predict": build.node("ArgMax", shares, axis=1, keepdims=0), "predict_proba": shares}


def envelope(build: Builder, model: Any, table: Table) -> Answers:
    """The answers of an EllipticEnvelope: rows within a Mahalanobis distance of the centre are inliers."""
    centred = build.node("Sub", build.joined(table).name, build.number(model.location_))
    weighted = build.node("MatMul", centred, build.number(model.get_precision()))
    scores = build.node("Sub", build.number(-model.offset_), build.row_sums(build.node("Mul", weighted, centred)))
    is_inlier = build.node("GreaterOrEqual", scores, build.number(0))
    return {"predict": second_if(build, is_inlier, OUTLIER_AND_INLIER), "decision_function": scores}
