"""Rounds arrays as float16 or bfloat16 (a half type) does. numpy has no bfloat16."""

from __future__ import annotations

import numpy as np

from polyshare.toolkit.precision import HALF_TYPES


def rounded(values: np.ndarray, half_type: str) -> np.ndarray:
    step = _step(values, half_type)
    return np.asarray(np.round(values / step) * step)


def moved(values: np.ndarray, half_type: str) -> np.ndarray:
    """Move each float up or down at random, as far as a rounding can. Zeros stay, because they can be padding."""
    if values.dtype.kind != "f":
        return values
    directions = np.random.default_rng(0).choice([-1, 1], values.shape) * np.sign(values)
    return np.asarray(values + directions * _step(values, half_type) / 2, np.float32)


def _step(values: np.ndarray, half_type: str) -> np.ndarray:
    """The distance between the type's numbers near each value."""
    digits, least_exponent = HALF_TYPES[half_type]
    _, exponents = np.frexp(values)
    return np.asarray(np.ldexp(1.0, np.maximum(exponents, least_exponent) - digits))
