"""The values that a model's training had, so that static/notices.js can give the notices of `polyshare run`."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from polyshare.toolkit.rules import Options, Rules


@dataclass(frozen=True, slots=True)
class UsualValues:
    """Of one column."""

    range: Sequence[float] | None = None  # of the training's numbers, or of the years of its dates
    limits: Sequence[float] | None = None  # beyond which a value is far outside that range; for dates, days since 1970
    gap_codes: Sequence[float] = ()  # numbers that stand for a missing value
    gap_notice: str | None = None  # what follows "missing value" in a notice; None if a gap gets no notice
    ignores_case: bool = False  # of categories


def usual_values(rules: Rules) -> dict[str, UsualValues]:
    """By column."""
    stated = (rules.get("reading") or {}).get("parameters", {})
    options = Options.of({"missing": stated["missing"]} if "missing" in stated else {})
    found = {}
    for name, features in _features_by_column(rules).items():
        if "equals" in features[0]:
            found[name] = _of_categories(features)
        elif "word" not in features[0]:
            found[name] = _of_quantity(features[0], options.for_column(name))
    return found


def _features_by_column(rules: Rules) -> dict[str, list[Mapping[str, Any]]]:
    """A model that encodes its columns itself has only the bounds that its training was seen with."""
    found: dict[str, list[Mapping[str, Any]]] = {}
    for feature in rules.get("encoding", ()):
        found.setdefault(feature["column"], []).append(feature)
    observed = rules.get("preprocessing")
    if found or not observed:
        return found
    return {
        column["name"]: [column] for column in observed.get("columns", ()) if "name" in column and "bounds" in column
    }


def _of_categories(features: Sequence[Mapping[str, Any]]) -> UsualValues:
    of_gaps = next((feature["equals"] for feature in features if feature.get("missing")), None)
    notice = ", in no category" if of_gaps is None else f", read as the category {of_gaps!r}"
    return UsualValues(gap_notice=notice, ignores_case=True)


def _of_quantity(feature: Mapping[str, Any], options: Options) -> UsualValues:
    # Imported here because it loads numpy, which slows the start of a function.
    from polyshare.toolkit.rules import limits_of_days, usual_limits

    limits = limits_of_days(feature) if "years" in feature else usual_limits(feature)
    notice = ", filled with the training median" if "missing" in feature else ""
    return UsualValues(
        range=feature.get("bounds") or feature.get("clock") or feature.get("years"),
        limits=limits if all(map(math.isfinite, limits)) else None,
        gap_codes=_numbers_among(options.missing or ()),
        gap_notice=None if feature.get("imputed") else notice,
    )


def _numbers_among(words: Sequence[str]) -> list[float]:
    found = []
    for word in words:
        with suppress(ValueError):
            found.append(float(word))
    return found
