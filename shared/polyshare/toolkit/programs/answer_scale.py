"""Converts a model's outputs back to the units of the target, if its training scaled the targets.

The field "answer_scale" of the model's description defines the conversion: function(output × std + mean).
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any

import numpy as np


def applied(outputs: np.ndarray, scale: Mapping[str, Any]) -> np.ndarray:
    mean, std = numbers(scale, list(outputs.shape[1:]))
    values = (outputs * std + mean).astype(outputs.dtype)
    with np.errstate(over="ignore"):
        return np.asarray(getattr(np, scale["function"])(values) if scale.get("function") else values)


def numbers(scale: Mapping[str, Any], row_shape: list[int]) -> tuple[np.ndarray, np.ndarray]:
    """The mean and the deviation, in the shape of an answer. Raises ValueError."""
    return _shaped(scale.get("mean", [0]), row_shape), _shaped(scale.get("std", [1]), row_shape)


def _shaped(stated: list[float], row_shape: list[int]) -> np.ndarray:
    """Shape the stated means or deviations so that they broadcast over one row of the answer.

    There can be one number for the whole row, one for each value, or one for each position on the last axis. In
    `row_shape`, a size of 0 means unknown.
    """
    if len(stated) == 1:
        return np.array(stated[0])
    if len(stated) == math.prod(row_shape):
        return np.reshape(stated, row_shape)
    if row_shape[-1:] in ([len(stated)], [0]):
        return np.array(stated)
    raise ValueError(f'"answer_scale" has {len(stated)} means, but an answer of the model has the shape {row_shape}')
