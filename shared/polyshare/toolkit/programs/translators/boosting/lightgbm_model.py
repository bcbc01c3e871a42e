"""Converts LightGBM's model files and estimators."""

from __future__ import annotations

import re
import sys
from pathlib import Path
from typing import Any

import lightgbm
import numpy as np

from polyshare.toolkit.programs.translators.boosting import forest
from polyshare.toolkit.programs.translators.boosting.forest import Columns, ConvertedBooster, Forest, chain, tree_of
from polyshare.toolkit.programs.translators.common.harness import Unsupported

NAME, VERSION = "LightGBM", lightgbm.__version__
CONVERTER = forest.CONVERTER

_LINKS = {
    "binary": "binary",
    "multiclass": "softmax",
    "multiclassova": "one against all",
    "cross_entropy": "sigmoid",
    "cross_entropy_lambda": "log of one and exp",
    **dict.fromkeys(("poisson", "gamma", "tweedie"), "exp"),
    **dict.fromkeys(
        (
            "regression", "regression_l1", "huber", "fair", "quantile", "mape", "lambdarank", "rank_xendcg", "custom",
        ),
        "identity",
    ),
}  # fmt: skip
_CATEGORICAL, _DEFAULT_LEFT = 1, 2  # bits of decision_type; the two bits above them have the kind of missing values
_NO_MISSING, _ZERO, _NAN = 0, 1, 2
_AFTER_THE_TREES = re.compile(rb"\nend of trees|\nfeature importances:")  # early versions write only the second


def read(path: Path) -> lightgbm.Booster:
    if not _AFTER_THE_TREES.search(path.read_bytes()):  # LightGBM would crash, or read fewer trees
        raise ValueError("the file is cut short")
    return lightgbm.Booster(model_file=str(path))


def inner(model: Any) -> lightgbm.Booster:
    return model if isinstance(model, lightgbm.Booster) else model.booster_


def categories(booster: lightgbm.Booster) -> dict[int, list[Any]]:
    """The pandas categories of features, in the order of their codes."""
    return dict(zip(_category_columns(booster)[0], booster.pandas_categorical or [], strict=True))


def convert(booster: lightgbm.Booster, classes: list[Any], dtype: str, opset: int) -> ConvertedBooster:
    """Convert a booster with features of `dtype`. Raises Unsupported."""
    found = forest.convert(trees(booster, classes), dtype, opset)
    columns, is_certain = _category_columns(booster)
    if not is_certain:
        names = ", ".join(booster.feature_name()[at] for at in columns)[:500]
        found.limits.append(
            f"LightGBM does not save which columns were pandas categories. The translation assumes {names}. "
            "If you set categorical_feature, check that with --example."
        )
    return found


def _category_columns(booster: lightgbm.Booster) -> tuple[list[int], bool]:
    """The columns of the pandas categories, and whether they are the only possible ones. Raises Unsupported.

    LightGBM saves only the lists of categories, in the columns' order. Its categorical features can be other columns,
    so the lists are matched with the values that each column had in training.
    """
    last = [len(words) - 1 for words in booster.pandas_categorical or []]
    if not last:
        return [], True
    text = booster.model_to_string(num_iteration=1)
    categorical = _categorical_features(text)
    largest = _largest_codes(text, categorical)
    possible = [{at for at in largest if largest[at] <= code} for code in last]
    if found := _only_choice(possible):
        return found, True
    exact = [{at for at in largest if largest[at] == code} for code in last]
    found = _only_choice([one & categorical for one in possible])
    if not found:
        found = _only_choice([one & categorical for one in exact])
    if not found or _has_better_choice(found, exact, booster.num_feature()):
        raise Unsupported(
            "LightGBM does not say which columns its pandas categories belong to, because some are ordered, unused or "
            "differ from categorical_feature: use Series.cat.as_unordered and remove_unused_categories, and leave "
            "categorical_feature out"
        )
    return found, False


def _categorical_features(text: str) -> set[int]:
    listed = re.search(r"^\[categorical_feature: ([\d,]+)\]$", text, re.MULTILINE)
    return set(map(int, listed[1].split(","))) if listed else set()


def _largest_codes(text: str, categorical: set[int]) -> dict[int, float]:
    """The largest training value of each column that can hold codes of categories, from the model's text."""
    largest = {}
    for at, info in enumerate(_fields(text)["feature_infos"].split()):  # none, [low:high], or categories and -1
        values = [0.0] if info == "none" else [float(one) for one in info.strip("[]").split(":")]
        if at in categorical or all(one >= 0 and one.is_integer() for one in values):
            largest[at] = max(values)
    return largest


def _has_better_choice(chosen: list[int], exact: list[set[int]], width: int) -> bool:
    """Whether a list of words was matched inexactly, although a column between its neighbours fits it exactly."""
    before, after = [-1, *chosen[:-1]], [*chosen[1:], width]
    for left, at, right, best in zip(before, chosen, after, exact, strict=True):
        if at not in best and best & set(range(left + 1, right)):
            return True
    return False


def _only_choice(options: list[set[int]]) -> list[int]:
    """Choose one number from each set, in ascending order. Empty unless there is exactly one way to do so."""
    first, last = [-1], [sys.maxsize]
    for early, late in zip(options, reversed(options), strict=True):
        first.append(min((at for at in early if at > first[-1]), default=sys.maxsize))
        last.insert(0, max((at for at in late if at < last[0]), default=-1))
    return first[1:] if first[1:] == last[:-1] else []


def trees(booster: lightgbm.Booster, classes: list[Any]) -> Forest:
    best = booster.best_iteration if booster.best_iteration and booster.best_iteration > 0 else -1
    head, *blocks = re.split(
        r"\n(?=Tree=\d)", booster.model_to_string(num_iteration=best).partition("\nend of trees")[0]
    )
    fields = _fields(head)
    objective, *settings = fields.get("objective", "custom").split()
    if objective not in _LINKS:
        raise Unsupported(f"unsupported LightGBM objective {objective!r}; supported: {', '.join(_LINKS)}")
    link, factor = _LINKS[objective], 1.0
    if "sqrt" in settings:
        link = "signed square"
    for one in settings:
        if one.startswith("sigmoid:"):
            factor = float(one.removeprefix("sigmoid:"))
    targets = int(fields["num_tree_per_iteration"])
    if any(line == "average_output" for line in head.splitlines()):
        factor *= targets / max(1, len(blocks))
    whole: dict[int, str] = {}
    zeros: set[int] = set()
    found = [_tree(_fields(block), number % targets, whole, zeros) for number, block in enumerate(blocks)]
    if link in forest.CLASSES:
        classes = classes or list(range(max(2, targets)))
    return Forest(
        found, int(fields["max_feature_idx"]) + 1, "BRANCH_LEQ", "float64", np.zeros(targets), link, factor, classes,
        whole, sorted(zeros),
    )  # fmt: skip


def answer(booster: lightgbm.Booster, classes: list[Any]) -> Any:
    """A function that returns LightGBM's own answers to rows, by output name."""
    converted = trees(booster, classes)

    def answers(x: np.ndarray) -> dict[str, Any]:
        return forest.native_outputs(converted, np.asarray(booster.predict(x, num_threads=1)))

    return answers


def _fields(text: str) -> dict[str, str]:
    return dict(line.partition("=")[::2] for line in text.splitlines() if "=" in line)


def _tree(fields: dict[str, str], target: int, whole: dict[int, str], zeros: set[int]) -> Any:
    if fields.get("is_linear", "0") != "0":
        raise Unsupported("trees with linear models in their leaves are not supported: train with linear_tree=false")
    leaves = [float(value) for value in fields["leaf_value"].split()]
    inner = int(fields["num_leaves"]) - 1
    kinds, thresholds = _integers(fields, "decision_type"), [float(v) for v in fields.get("threshold", "").split()]
    features = _integers(fields, "split_feature")
    true, false = (
        [child if child >= 0 else inner + ~child for child in _integers(fields, side)]
        for side in ("left_child", "right_child")
    )
    ends = [0] * len(leaves)
    columns: Columns = {
        "feature": features + [-1] * len(leaves),
        "equal": [False] * (inner + len(leaves)),
        "value": thresholds + leaves,
        "true": true + ends,
        "false": false + ends,
        "missing": [_missing(kind, value) for kind, value in zip(kinds, thresholds, strict=True)]
        + [False] * len(leaves),
    }
    borders, bits = _integers(fields, "cat_boundaries"), _integers(fields, "cat_threshold")
    for node, kind in enumerate(kinds):
        if kind & _CATEGORICAL:
            whole[features[node]] = "Trunc"
            at = int(thresholds[node])
            words = bits[borders[at] : borders[at + 1]]
            members = [32 * i + bit for i, word in enumerate(words) for bit in range(32) if word >> bit & 1]
            chain(columns, node, members, hit=true[node], miss=false[node], missing_hits=False)
        elif kind >> 2 & 3 == _ZERO:
            zeros.add(features[node])
    return tree_of(columns, target)


def _missing(kind: int, threshold: float) -> bool:
    """Whether NaN goes left. If the training data had no missing values, LightGBM treats NaN as zero."""
    return threshold >= 0.0 if kind >> 2 & 3 == _NO_MISSING else bool(kind & _DEFAULT_LEFT)


def _integers(fields: dict[str, str], name: str) -> list[int]:
    return [int(value) for value in fields.get(name, "").split()]
