"""Measures how far a half type (float16 or bfloat16) moves a model's answers from those of its weights in float32.

The result widens the tolerance when the model is compared with its translation.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from polyshare.toolkit.observer.notes import LiveAnswers

_MOST = 0.25  # of an output's largest number. A larger difference is a jump, such as that of a label
_MOST_JUMPS = 0.1  # of the rows. With more, the two are different models


def measured(own: LiveAnswers, half_type: str, wide: Sequence[Sequence[np.ndarray]]) -> LiveAnswers:
    """The model's `own` answers, with the largest rounding error of each output.

    `wide` has the model's outputs in float32: first for the same inputs, and then for any other inputs that round to
    the same values.
    """
    pairs = [_of_output(output, others) for output, *others in zip(own.outputs, *wide, strict=True)]
    outputs, roundings = map(list, zip(*pairs, strict=True))
    return replace(own, outputs=outputs, roundings=roundings, half_type=half_type)


def _of_output(own: np.ndarray, wide: list[np.ndarray]) -> tuple[np.ndarray, float]:
    """One output with its jumps replaced by the float32 answers, and the largest remaining difference.

    If too many rows jump, the output is returned unchanged, with a difference of 0.
    """
    exact = wide[0]
    gaps = np.nan_to_num(np.abs(own.astype(np.float64) - np.array(wide, np.float64))).max(0)
    most = _MOST * np.nan_to_num(np.abs(exact)).max() if own.dtype.kind == "f" else 0
    is_jump = gaps > most
    if is_jump.reshape(len(own), -1).any(1).mean() > _MOST_JUMPS:
        return own, 0.0
    return np.where(is_jump, exact, own), float(gaps[~is_jump].max())
