"""Converts the curves that calibrate scores. skl2onnx 1.20.0 takes an isotonic curve's nearest value instead."""

from __future__ import annotations

from typing import Any

import numpy as np

from polyshare.toolkit.programs.translators.sklearn.builder import Builder, Table
from polyshare.toolkit.programs.translators.sklearn.class_labels import (
    Answers,
)


def sigmoid(build: Builder, calibrator: Any, score: str) -> str:
    """The probability from a sigmoid calibrator, computed with Exp.

    ONNX Runtime's own Sigmoid rounds tiny probabilities to zero, but their ratios matter if all of them are tiny.
    """
    line = build.node("Add", build.node("Mul", score, build.number(calibrator.a_)), build.number(calibrator.b_))
    return build.node("Div", build.number(1), build.node("Add", build.node("Exp", line), build.number(1)))


def isotonic(build: Builder, model: Any, table: Table) -> Answers:
    x = build.joined(table).name
    found = interpolated(build, model, x)
    if model.out_of_bounds != "nan" or len(model.X_thresholds_) == 1:
        return {"predict": found}
    is_below = build.node("Less", x, build.number(model.X_min_))
    is_above = build.node("Greater", x, build.number(model.X_max_))
    return {"predict": build.node("Where", build.node("Or", is_below, is_above), build.number(np.nan), found)}


def interpolated(build: Builder, calibrator: Any, score: str) -> str:
    """Interpolate between the two thresholds around each score [rows, 1]."""
    x, y = calibrator.X_thresholds_, calibrator.y_thresholds_
    if len(x) == 1:
        return build.node("Add", build.node("Mul", score, build.number(0)), build.number(y[0]))
    score = build.node("Min", build.node("Max", score, build.number(x[0])), build.number(x[-1]))
    above = build.cast(build.node("Greater", score, build.number(x[1:-1][np.newaxis])), "int64")
    left = build.node("ReduceSum", above, build.constant(np.array([1])), keepdims=1)
    slopes = (y[1:] - y[:-1]) / (x[1:] - x[:-1])
    start, slope, base = (build.node("Gather", build.number(one), left) for one in (x[:-1], slopes, y[:-1]))
    return build.rounded(build.node("Add", build.node("Mul", build.node("Sub", score, start), slope), base))
