"""The result of comparing a model's training inputs with the registered data.

All readers of the model see the result, so it has only names and rounded bounds, and no rows. A model takes "raw"
inputs if polyshare can make them from the registered data, and "prepared" ones if the program changed them in another
way. *Steps* are the preprocessing that a translation will include, such as a scaler.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal

import numpy as np

from polyshare.toolkit.data.training.ranges import rounded_bounds
from polyshare.toolkit.observer.notes import Transformer
from polyshare.toolkit.observer.sample import MAX_WIDTH, Sample

Takes = Literal["raw", "prepared", "unknown"]
# Undoes the steps for a sample. Returns the positions of the rows with known raw values, and these values by name.
BeforeSteps = Callable[[Sample], tuple[np.ndarray, dict[str, np.ndarray]]]
_POOLED_VALUES = 100_000


@dataclass
class CheckOutcome:
    """`preprocessing` is the certificate's field of that name, and `signature` has fields of signature.json."""

    preprocessing: dict[str, Any]
    signature: dict[str, Any] = field(default_factory=dict)
    without_steps: dict[str, Any] | None = None  # the `preprocessing` of the bare model, if the signature has steps
    used: list[Transformer] = field(default_factory=list)
    target: dict[str, str] | None = None  # as polyshare.runner.translation.observed.ObservedTarget
    before_steps: BeforeSteps | None = None  # if the signature has steps

    @classmethod
    def of(cls, takes: Takes, reason: str, **details: Any) -> CheckOutcome:
        return cls({"takes": takes, "reason": reason, **details})

    @classmethod
    def in_doubt(cls, reason: str, **details: Any) -> CheckOutcome:
        """The outcome if the model may not have received raw values. A caller must then declare its inputs."""
        return cls.of("unknown", reason, ambiguous=True, **details)


def bounds_of(*columns: np.ndarray) -> list[float] | None:
    """The rounded bounds of all numbers in some columns, without the extremes."""
    numbers = [column for column in columns if column.dtype != object]
    if not numbers:
        return None
    step = sum(map(len, numbers)) // _POOLED_VALUES + 1
    values = np.concatenate([column[::step] for column in numbers]).astype(np.float64)
    return rounded_bounds(values[np.isfinite(values)])


def is_table(samples: Sequence[Sample]) -> bool:
    """Whether each value of a row deserves its own bounds."""
    return all(len(sample.shape) < 2 for sample in samples) and sum(sample.width for sample in samples) <= MAX_WIDTH


def pooled(sample: Sample) -> list[dict[str, Any]]:
    """The `columns` of a certificate's `preprocessing`, with common bounds for all values of the first input."""
    return [{"bounds": bounds_of(*sample.columns)}]
