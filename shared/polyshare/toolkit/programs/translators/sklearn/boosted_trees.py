"""Lets the translator of scikit-learn convert estimators of XGBoost, LightGBM and CatBoost inside a model.

It doesn't import those packages. If their translator is in use, boosting/boosters.py registers its functions here.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from polyshare.toolkit.programs.translators.common.harness import Unsupported

PACKAGES = ("xgboost", "lightgbm", "catboost")


@dataclass(frozen=True)
class Support:
    """The functions that read and convert an estimator of one of PACKAGES."""

    categories: Callable[[Any], dict[int, list[Any]]]  # as estimator_parts.pandas_categories
    facts: Callable[[Any, int], list[dict[str, Any]]]  # as column_facts.columns_of
    answers: Callable[..., dict[str, str]]  # as estimators.answers


_registered: list[Support] = []


def register(support: Support) -> None:
    _registered.append(support)


def support() -> Support:
    if not _registered:
        raise Unsupported('the model contains boosted trees: name their package as "framework" in signature.json')
    return _registered[-1]
