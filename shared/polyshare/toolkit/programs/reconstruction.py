"""Computes an autoencoder's reconstruction error for each row: how far its output is from its own input.

The field "alarm" of the model's description chooses one of the FORMULAS.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

# Names the model's own input after the description's preprocessing, both in an ONNX graph and in a native answer.
RECEIVED = "answer/received"


class Formula(NamedTuple):
    """How the absolute differences of a row become its error."""

    squares: bool
    reduction: str  # mean, sum or max
    root: bool = False


FORMULAS = {
    "mse": Formula(squares=True, reduction="mean"),
    "rmse": Formula(squares=True, reduction="mean", root=True),
    "sse": Formula(squares=True, reduction="sum"),
    "norm": Formula(squares=True, reduction="sum", root=True),
    "mae": Formula(squares=False, reduction="mean"),
    "sae": Formula(squares=False, reduction="sum"),
    "max": Formula(squares=False, reduction="max"),
}


def differences(outputs: np.ndarray, received: np.ndarray) -> np.ndarray:
    rows = len(outputs)
    return np.abs(outputs.reshape(rows, -1) - received.reshape(rows, -1).astype(outputs.dtype))


def errors(differences: np.ndarray, kind: str) -> np.ndarray:
    formula = FORMULAS[kind]
    reduced = getattr(np, formula.reduction)(np.square(differences) if formula.squares else differences, axis=1)
    return np.asarray(np.sqrt(reduced) if formula.root else reduced)
