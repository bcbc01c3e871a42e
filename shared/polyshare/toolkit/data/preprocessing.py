"""Words the warnings and refusals about a model's preprocessing, so that all interfaces give the same ones.

A model takes *prepared* values if its training program changed the raw data, for example by scaling, and the
translation lacks those steps. The registry's services import this module, so it must not need numpy.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from polyshare.toolkit.data import image_plan
from polyshare.toolkit.data.report import Refused
from polyshare.toolkit.data.rules import PreprocessingRules, Rules

COMPUTED = "computed column"  # the words that a `reason` uses for columns whose names it doesn't give
TRANSLATE_AGAIN = (
    "Run polyshare translate on its model, which adds the step or says how. To keep the model's own outputs, add "
    "--own-outputs"
)
_SECTIONS = {  # of docs/recipes.md, by framework
    **dict.fromkeys(("scikit-learn", "XGBoost", "LightGBM", "CatBoost"), "#scikit-learn-and-boosted-trees"),
    "pytorch": "#pytorch",
    **dict.fromkeys(("keras", "tensorflow"), "#keras"),
}


def is_prepared(rules: Rules) -> bool:
    checked = rules.get("preprocessing")
    return checked is not None and checked["takes"] == "prepared"


def needs_declaration(rules: Rules) -> bool:
    """Whether a model answers only rows that its caller declares as prepared."""
    checked = rules.get("preprocessing")
    return is_prepared(rules) or bool(checked and checked.get("ambiguous"))


def notices(rules: Rules) -> list[str]:
    """The warnings of a model's certificate, which go with every answer."""
    return [f"warning: {text}" for text in _warnings(rules)]


def refusal(rules: Rules) -> str:
    """The start of the message that refuses rows which were not declared as prepared. The caller adds how to do so."""
    checked = rules.get("preprocessing")
    assert checked is not None
    if not is_prepared(rules):
        return f"this model may not take raw values: {checked['reason']}. If yours are like those of its training,"
    page = "docs/recipes.md" + _SECTIONS.get(rules.get("framework", ""), "")
    return (
        f"this model takes prepared values, and not raw ones: {checked['reason']}. Put those steps into the model (see "
        f"{_recipe(checked)}{page}), or describe them (docs/reference/descriptions.md). "
        "Or prepare the values as the training program does. Then"
    )


def check_stored(rules: Rules) -> None:
    """Raises Refused if a stored translation lacks a step of its program."""
    if step := rules.get("missing_step"):
        raise Refused(f"this translation doesn't give its program's answers: {step}. {TRANSLATE_AGAIN}")


def _warnings(rules: Rules) -> list[str]:
    checked = rules.get("preprocessing")
    return checked.get("warnings", []) if checked else []


def _recipe(checked: PreprocessingRules) -> str:
    """The start of a reference to the recipe that fits the training's inputs; empty if none does."""
    columns = checked.get("columns", ())
    is_guessed = len(columns) > 1 and not any(column.get("name") for column in columns)
    if is_guessed:  # the observer can't tell which raw column each value is from
        return ""
    if COMPUTED in checked["reason"] or any(column.get("filled") for column in columns):
        return '"Filled gaps and dummy columns" in '
    return '"Scaling by hand" in ' if checked.get("apart") else ""


def tie(names: Iterable[str]) -> str:
    """The warning that inputs may be mixed up, because their columns (`tied`) never changed in the training.

    The predictor searches stored certificates for this message, so don't change its words.
    """
    listed = ", ".join(repr(name[:60]) for name in sorted(names)[:8])
    return (
        f"some columns never changed in the training, so the inputs {listed} may be mixed up, and the answers wrong "
        'when they change: state the order of all inputs in "columns", and translate with --signature'
    )


def pixel_range(steps: Sequence[Mapping[str, Any]]) -> tuple[float, float]:
    """The lowest and the highest value that the steps of polyshare.toolkit.data.image_steps can give."""
    low, high = 0.0, float(image_plan.DEEP if image_plan.is_deep(steps) else image_plan.BYTE)
    for step in steps:
        means = itertools.cycle(step.get("mean", [0]))
        deviations = itertools.cycle(step.get("std", [step.get("divide", 1)]))
        channels = list(itertools.islice(zip(means, deviations, strict=True), 3))
        low = min((low - mean) / std for mean, std in channels)
        high = max((high - mean) / std for mean, std in channels)
    return low, high
