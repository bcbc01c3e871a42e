"""A scaler that repeats the rounding of scikit-learn's scalers on float32 data, in numpy and in ONNX.

XGBoost splits exactly at values of its training, so the last bit of a scaled value can choose another leaf.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import numpy as np

from polyshare.toolkit.programs.translators.sklearn.builder import Builder, Table
from polyshare.toolkit.programs.translators.sklearn.description import StatedStep

_IN_NUMPY = {"Mul": np.multiply, "Sub": np.subtract, "Div": np.divide}


class Float32Scaler:
    def __init__(self, stated: StatedStep) -> None:
        mean, std = np.array(stated.mean), np.array(stated.std)
        self.n_features_in_ = len(mean)
        if stated.float32 == "MinMaxScaler":
            self.operations = [("Mul", _rounded(1 / std)), ("Sub", _rounded(mean / std))]
        elif stated.float32 == "StandardScaler":
            self.operations = [("Sub", _rounded(mean)), ("Div", _rounded(std))]
        else:
            self.operations = [("Sub", mean), ("Div", std)]

    def transform(self, rows: Any) -> np.ndarray:
        values = _rounded(rows)
        for operator, numbers in self.operations:
            values = _rounded(_IN_NUMPY[operator](values, numbers))
        return values


def converted(build: Builder, step: Float32Scaler, table: Table) -> Table:
    block = build.joined(table)
    name = build.rounded(block.name)
    for operator, numbers in step.operations:
        name = build.rounded(build.node(operator, name, build.number(numbers)))
    return [replace(block, name=name)]


def _rounded(values: Any) -> np.ndarray:
    return np.asarray(values, np.float32).astype(np.float64)
