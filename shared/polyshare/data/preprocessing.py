"""What every interface says about a model's preprocessing. The functions import this module, so it needs no numpy."""

from __future__ import annotations

import itertools
from collections.abc import Mapping, Sequence
from typing import Any

from polyshare.data.rules import Rules

# Kinds of characters that programs remove from texts, as patterns for Python and JavaScript.
CHARACTERS = {"capitals": "[A-Z]", "digits": "[0-9]", "punctuation": "[.,!?:;()]"}
_REMEDY = (
    "Prepare them as the training program does, or put the preprocessing into the model and train again: use "
    "make_pipeline(scaler, model), save the fitted transformer beside the model, or add a first layer to a network"
)


def is_prepared(rules: Rules) -> bool:
    checked = rules.get("preprocessing")
    return checked is not None and checked["takes"] == "prepared"


def notices(rules: Rules) -> list[str]:
    """The lines that go with every answer of a model."""
    checked = rules.get("preprocessing")
    if checked is None:
        return []
    lines = [f"warning: {text}" for text in checked.get("warnings", ())]
    if is_prepared(rules):
        lines.insert(0, f"notice: this model takes prepared values, without any preprocessing: {checked['reason']}")
    return lines


def refusal(subject: str) -> str:
    """`subject` is a clause, such as "new.csv has raw values"."""
    return f"{subject}, but this model takes prepared values. {_REMEDY}"


def pixel_range(steps: Sequence[Mapping[str, Any]]) -> tuple[float, float]:
    """The lowest and the highest value that the steps of polyshare.data.image_steps can give."""
    low, high = 0.0, 255.0
    for step in steps:
        means = itertools.cycle(step.get("mean", [0]))
        deviations = itertools.cycle(step.get("std", [step.get("divide", 1)]))
        channels = list(itertools.islice(zip(means, deviations, strict=True), 3))
        low = min((low - mean) / std for mean, std in channels)
        high = max((high - mean) / std for mean, std in channels)
    return low, high
