"""What every interface says about a model's preprocessing. The functions import this module, so it needs no numpy."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from polyshare.toolkit.data.rules import PreprocessingRules, Rules

# Kinds of characters that programs remove from texts, as patterns for Python and JavaScript.
CHARACTERS = {"capitals": "[A-Z]", "digits": "[0-9]", "punctuation": "[.,!?:;()]"}
COMPUTED = "computed column"  # in a reason, for those that it doesn't name
_SECTIONS = {  # of docs/recipes.md, by framework
    **dict.fromkeys(("scikit-learn", "XGBoost", "LightGBM", "CatBoost"), "#scikit-learn-and-boosted-trees"),
    "pytorch": "#pytorch",
    **dict.fromkeys(("keras", "tensorflow"), "#keras"),
}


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


def refusal(subject: str, rules: Rules) -> str:
    """`subject` is a clause, such as "new.csv has raw values"."""
    checked = rules.get("preprocessing") or {"takes": "prepared", "reason": ""}
    seen = f": {checked['reason']}" if checked["reason"] else ""
    page = "docs/recipes.md" + _SECTIONS.get(rules.get("framework", ""), "")
    return (
        f"{subject}, but this model takes prepared values{seen}. Prepare them as the training program does, or put "
        f"those steps into the model: see {_recipe(checked)}{page}"
    )


def _recipe(checked: PreprocessingRules) -> str:
    """The start of a reference to the recipe that fits the training's inputs; empty if none does."""
    if COMPUTED in checked["reason"] or any(column.get("filled") for column in checked.get("columns", ())):
        return '"Filled gaps and dummy columns" in '
    return '"Scaling by hand" in ' if checked.get("apart") else ""


def tie(names: Iterable[str]) -> str:
    """The warning about the columns in `tied`. The predictor finds it in stored certificates, so keep its words."""
    listed = ", ".join(repr(name[:60]) for name in sorted(names)[:8])
    return (
        f"some columns never changed in the training, so the inputs {listed} may be mixed up, and the answers wrong "
        'when they change: state the order of all inputs in "columns", and translate with --signature'
    )


def pixel_range(steps: Sequence[Mapping[str, Any]]) -> tuple[float, float]:
    """The lowest and the highest value that the steps of polyshare.toolkit.data.image_steps can give."""
    low, high = 0.0, 255.0
    for step in steps:
        means = itertools.cycle(step.get("mean", [0]))
        deviations = itertools.cycle(step.get("std", [step.get("divide", 1)]))
        channels = list(itertools.islice(zip(means, deviations, strict=True), 3))
        low = min((low - mean) / std for mean, std in channels)
        high = max((high - mean) / std for mean, std in channels)
    return low, high
