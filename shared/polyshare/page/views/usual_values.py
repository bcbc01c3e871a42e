"""Describes the values that each column had in a model's training.

With these descriptions, static/notices.js warns about unusual inputs in the browser, as `polyshare run` does.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from polyshare.toolkit.rules import Options, Rules


@dataclass(frozen=True, slots=True)
class UsualValues:
    """The values that one column had in the training."""

    range: Sequence[float] | None = None  # of the training's numbers, or of the years of its dates
    limits: Sequence[float] | None = None  # beyond which a value is far outside that range; for dates, days since 1970
    gap_codes: Sequence[float] = ()  # numbers that stand for a missing value
    gap_notice: str | None = None  # the text after "missing value" in a notice; None if a missing value gets no notice
    ignores_case: bool = False  # whether categories match regardless of upper and lower case


def usual_values(rules: Rules) -> dict[str, UsualValues]:
    """Return the usual values by column name, from the preprocessing `rules` of a model's certificate."""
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
    """Group the features of the model's encoding by the column from which they are computed.

    A model that encodes its columns itself lists no features. Each column then gets one entry, with the bounds that
    were observed during the training.
    """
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
