"""Converts CatBoost's categorical features, which its own export to ONNX lacks.

The trees compare three kinds of numbers: numeric features, flags of single categories (one-hot), and counters
(statistics of the target for a category or a combination of values). The graph computes these numbers, and a copy of
the model takes all of them as numeric features.
"""

from __future__ import annotations

import itertools
import json
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import catboost
import numpy as np

from polyshare.toolkit.programs.translators.boosting import catboost_hashes, catboost_model, forest
from polyshare.toolkit.programs.translators.boosting.catboost_counters import Counts
from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.sklearn import tables
from polyshare.toolkit.programs.translators.sklearn.builder import Block, Builder, Table
from polyshare.toolkit.programs.translators.sklearn.categories import FittedCategories

_CATEGORY, _THRESHOLD = "cat_feature_value", "float_feature"  # the third kind of element in a combination is a flag
_MAX_LISTED = 20  # columns in a message


def facts(model: catboost.CatBoost, width: int) -> list[dict[str, Any]]:
    """The facts about a model's columns, as in column_facts.py."""
    splits = [(np.full(len(borders), at), np.array(borders)) for at, borders in model.get_borders().items()]
    largest = np.finfo(np.float32).max  # this border separates missing values
    ordinary = [(at[abs(borders) < largest], borders[abs(borders) < largest]) for at, borders in splits]
    found: list[dict[str, Any]] = [{"used": True, "range": [pair]} for pair in forest.ranges(width, ordinary)]
    for at in model.get_cat_feature_indices():
        found[at] = {"used": True, "has_texts": True, "values_of": partial(_values, model, at)}
    return found


def _values(model: catboost.CatBoost, column: int, names: Sequence[str]) -> FittedCategories:
    """The values that the stated names of a column's categories stand for."""
    if set(names) == {"False", "True"} and _has_booleans(model, column):
        return FittedCategories(seen=[np.False_, np.True_])
    return FittedCategories(seen=names, filled=[""])  # CatBoost refuses NaN as a category, but takes the empty text


def _has_booleans(model: catboost.CatBoost, column: int) -> bool:
    features = catboost_hashes.exported(model)["features_info"]["categorical_features"]
    flags = next(one.get("values", []) for one in features if one["flat_feature_index"] == column)
    hashes = catboost_hashes.of_names([_hashed_text(np.False_), _hashed_text(np.True_)])
    return not set(flags).isdisjoint(hashes.values())


def _hashed_text(category: Any) -> str:
    """The text that CatBoost hashes for a category."""
    return str(int(category) if isinstance(category, np.bool_) else category)


def as_numbers(build: Builder, model: catboost.CatBoost, table: Table) -> tuple[catboost.CatBoost, Table]:
    """A model without categorical features, and a table for which it gives the same answers. Raises Unsupported."""
    catboost_model.check_features(model)
    document = catboost_hashes.exported(model)
    info = document["features_info"]
    features = _Features(build, info, table)
    counts = {name: Counts.of(one) for name, one in (document.pop("ctr_data", None) or {}).items()}
    _check_names(build, features, info, counts)

    # The trees refer to their splits by position: first all borders of numbers, then flags, then borders of counters.
    described = list(info.get("float_features", []))
    blocks = [Block(features.number(one["feature_index"]), 1, "float32") for one in described]
    for one in info["categorical_features"]:
        for value in one.get("values", []):
            blocks.append(Block(features.flag(one["feature_index"], value), 1, "bool"))
            described.append({"borders": [0.5]})
    for name, group in itertools.groupby(info.get("ctrs", []), key=lambda one: one["identifier"]):
        counters = list(group)
        blocks.append(features.counters(counters, counts[name]))
        described += [{"borders": one["borders"]} for one in counters]
    return _with_numeric_features(document, described), blocks


@dataclass(frozen=True)
class _Categorical:
    """A categorical feature with its known categories."""

    name: str
    block: Block
    hashes: list[int]  # of block.values.known


class _Features:
    """Computes the numbers that the trees compare, each as [rows, 1].

    CatBoost numbers its numeric and its categorical features separately.
    """

    def __init__(self, build: Builder, info: dict[str, Any], table: Table) -> None:
        self._build = build
        self._columns = build.columns(table)
        self._numeric = {one["feature_index"]: one for one in info.get("float_features", [])}
        self.categorical: dict[int, _Categorical] = {}
        for one in info["categorical_features"]:
            block = self._columns[one["flat_feature_index"]]
            names = list(map(_hashed_text, block.values.known))
            hashes = catboost_hashes.of_names(names)
            name = block.column or one.get("feature_id") or str(one["flat_feature_index"])
            self.categorical[one["feature_index"]] = _Categorical(name, block, [hashes[name] for name in names])

    def number(self, feature: int) -> str:
        block = self._columns[self._numeric[feature]["flat_feature_index"]]
        return self._build.joined([block], "float32").name

    def flag(self, feature: int, value: int) -> str:
        """Whether a row's category has this hash."""
        hashes = np.array([catboost_hashes.UNKNOWN, *self.categorical[feature].hashes])
        return self._build.node("Gather", self._build.constant(hashes == value), self._category(feature))

    def counters(self, counters: list[dict[str, Any]], counts: Counts) -> Block:
        """The values of counters that share their combination and their counts."""
        build = self._build
        row = build.node(
            "LabelEncoder", self._key(counters[0]["elements"]), domain="ai.onnx.ml", keys_int64s=counts.keys.tolist(),
            values_int64s=list(range(1, len(counts.keys) + 1)), default_int64=0,
        )  # fmt: skip
        values = np.column_stack([counts.values(one) for one in counters])
        return Block(build.node("Gather", build.constant(values), build.shaped(row, -1)), len(counters), "float32")

    def terms(self, elements: list[dict[str, Any]]) -> list[np.ndarray]:
        """The terms of a key for each element of a combination, in the order of `_choice`."""
        choices = []
        for element in elements:
            if element["combination_element"] == _CATEGORY:
                choices.append([catboost_hashes.UNKNOWN, *self.categorical[element["cat_feature_index"]].hashes])
            else:
                choices.append([0, 1])
        return catboost_hashes.terms(choices)

    def _key(self, elements: list[dict[str, Any]]) -> str:
        build = self._build
        total = ""
        for element, terms in zip(elements, self.terms(elements), strict=True):
            term = build.node("Gather", build.constant(terms), self._choice(element))
            total = build.node("Add", total, term) if total else term
        return build.node("Mod", total, build.constant(np.int64(catboost_hashes.MODULUS)))

    def _choice(self, element: dict[str, Any]) -> str:
        """The position of each row's value among the possible values of an element."""
        if element["combination_element"] == _CATEGORY:
            return self._category(element["cat_feature_index"])
        if element["combination_element"] == _THRESHOLD:
            return self._build.cast(self._is_above(element["float_feature_index"], element["border"]), "int64")
        return self._build.cast(self.flag(element["cat_feature_index"], element["value"]), "int64")

    def _category(self, feature: int) -> str:
        block = self.categorical[feature].block
        return self._build.shaped(tables.category_index(self._build, block, block.values.known), -1, 1)

    def _is_above(self, feature: int, border: float) -> str:
        build = self._build
        is_above = build.node("Greater", self.number(feature), build.constant(np.float32(border)))
        if self._numeric[feature]["nan_value_treatment"] == "AsTrue":
            return build.node("Or", is_above, build.node("IsNaN", self.number(feature)))
        return is_above


def _check_names(build: Builder, features: _Features, info: dict[str, Any], counts: dict[str, Counts]) -> None:
    """Raises Unsupported if the model knows a category without a name: the graph would take it for an unknown one."""
    lacking = {
        one["feature_index"]
        for one in info["categorical_features"]
        if not set(one.get("values", [])) <= set(features.categorical[one["feature_index"]].hashes)
    }
    complete: set[int] = set()
    unchecked: set[int] = set()
    combinations = {one["identifier"]: one["elements"] for one in info.get("ctrs", [])}
    for name, elements in sorted(combinations.items(), key=lambda pair: len(pair[1])):
        involved = {one["cat_feature_index"] for one in elements if one["combination_element"] == _CATEGORY}
        if involved & lacking or (involved <= complete and len(elements) > 1):
            continue
        is_covered = catboost_hashes.are_sums(counts[name].keys, features.terms(elements))
        if is_covered is None:
            unchecked |= involved
        elif is_covered:
            complete |= involved
        else:
            lacking |= involved - complete or involved
    if lacking:
        raise _without_names([features.categorical[at].name for at in sorted(lacking)])
    if names := [features.categorical[at].name for at in sorted(unchecked - complete)]:
        build.limits.append(
            f"There are too many combinations to check that signature.json lists all categories of {', '.join(names)}."
        )


def _without_names(columns: list[str]) -> Unsupported:
    example = {"name": columns[0], "dtype": "string", "categories": ["first", "second"]}
    return Unsupported(
        "CatBoost saves only hashes of its categories, and the description lacks names of categories in the columns "
        f"{', '.join(columns[:_MAX_LISTED])}. A training withholds rare categories, because they can identify people. "
        "To publish them, pass its file polyshare-categories.json as --signature; `polyshare fetch MODEL --part work` "
        'gets it. For an imported model, list all columns in "columns" of signature.json, and each categorical one '
        f"with all its values from training as texts, such as {json.dumps(example)}"
    )


def _with_numeric_features(document: dict[str, Any], features: list[dict[str, Any]]) -> catboost.CatBoost:
    defaults = {"has_nans": False, "nan_value_treatment": "AsIs"}
    numbered = [
        defaults | one | {"feature_index": at, "flat_feature_index": at, "feature_id": str(at)}
        for at, one in enumerate(features)
    ]
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "model.json")
        path.write_text(json.dumps({**document, "features_info": {"float_features": numbered}}), "utf-8")
        return catboost_model.read(path, "json")
