"""Converts XGBoost's model files and estimators."""

from __future__ import annotations

import json
from itertools import pairwise
from pathlib import Path
from typing import Any

import numpy as np
import xgboost

from polyshare.toolkit.programs.translators.boosting import forest
from polyshare.toolkit.programs.translators.boosting.forest import Columns, ConvertedBooster, Forest, chain, tree_of
from polyshare.toolkit.programs.translators.common.harness import Unsupported

NAME, VERSION = "XGBoost", xgboost.__version__
CONVERTER = forest.CONVERTER

_LOGIT, _LOG = lambda p: np.log(p / (1 - p)), np.log
# objective → link function, and the function that turns the base score, stored as an answer, into a sum
_OBJECTIVES: dict[str, tuple[str, Any]] = {
    "binary:logistic": ("binary", _LOGIT),
    "binary:logitraw": ("identity", None),
    "binary:hinge": ("step", None),
    "multi:softprob": ("softmax", None),
    "multi:softmax": ("softmax", None),
    "reg:logistic": ("sigmoid", _LOGIT),
    "count:poisson": ("exp", _LOG),
    "reg:gamma": ("exp", _LOG),
    "reg:tweedie": ("exp", _LOG),
    "survival:cox": ("exp", _LOG),
    "survival:aft": ("exp", _LOG),
    **dict.fromkeys(
        (
            "reg:squarederror", "reg:linear", "reg:squaredlogerror", "reg:pseudohubererror", "reg:absoluteerror",
            "reg:quantileerror", "rank:pairwise", "rank:ndcg", "rank:map",
        ),
        ("identity", None),
    ),
}  # fmt: skip


def read(path: Path) -> Any:
    """The model as its user loads it: an estimator if one wrote the file, else a booster."""
    booster = xgboost.Booster({"nthread": 1}, model_file=str(path))
    written = booster.attr("scikit_learn")
    if written is None:
        return booster
    kinds = {"classifier": xgboost.XGBClassifier, "ranker": xgboost.XGBRanker}
    estimator = kinds.get(json.loads(written).get("_estimator_type"), xgboost.XGBRegressor)(n_jobs=1)
    estimator.load_model(path)
    return estimator


def as_called(model: Any, rounds: int | None, missing: float | None) -> Any:
    """The model as its program calls it: limited to its first `rounds`, and with `missing` as the missing value."""
    if rounds and isinstance(model, xgboost.Booster):
        model = model[: min(rounds, model.num_boosted_rounds())]
    elif rounds:
        model.get_booster().set_attr(best_iteration=str(min(rounds, model.get_booster().num_boosted_rounds()) - 1))
    if missing is not None:
        model.missing = missing
    return model


def limits(model: Any) -> list[str]:
    """Facts about a model file that its user must know."""
    if not isinstance(model, xgboost.Booster):
        is_stated = not np.isnan(model.missing)
        return [] if is_stated else ["XGBoost's files do not keep the parameter `missing`: only NaN counts as missing."]
    best, rounds = int(model.attr("best_iteration") or -1) + 1, model.num_boosted_rounds()
    if not 0 < best < rounds:
        return []
    return [
        f"The answers are those of xgboost.Booster, of all {rounds} rounds; an estimator would stop at round {best}."
    ]


def inner(model: Any) -> xgboost.Booster:
    """The trees that a model predicts with. An estimator stops at its best iteration, a booster does not."""
    if isinstance(model, xgboost.Booster):
        return model
    booster = model.get_booster()
    try:
        return booster[: model.best_iteration + 1]
    except AttributeError:  # trained without early stopping
        return booster


def categories(booster: xgboost.Booster) -> dict[int, list[Any]]:
    """The pandas categories of features, in the order of their codes."""
    if "c" not in (booster.feature_types or []):
        return {}
    gradient = json.loads(bytes(booster.save_raw("json")))["learner"]["gradient_booster"]
    found = {}
    for feature, one in enumerate(gradient.get("gbtree", gradient)["model"].get("cats", {}).get("enc", [])):
        if "offsets" in one:  # texts, joined
            text, ends = np.array(one["values"], dtype=np.int8).tobytes(), one["offsets"]
            if not text.isascii():  # XGBoost 3.2 counts characters as bytes
                name = booster.feature_names[feature] if booster.feature_names else feature
                raise Unsupported(
                    f"XGBoost saves the categories of the column {name!r} incompletely, because some are not ASCII: "
                    "encode that column with OrdinalEncoder or OneHotEncoder in a pipeline, and train again"
                )
            found[feature] = [text[a:b].decode() for a, b in pairwise(ends)]
        else:
            found[feature] = one["values"]
    return {feature: known for feature, known in found.items() if known}


def convert(booster: xgboost.Booster, classes: list[Any], dtype: str, opset: int) -> ConvertedBooster:
    """Convert a booster with features of `dtype`. Raises Unsupported."""
    found = forest.convert(trees(booster, classes), dtype, opset)
    if "c" in (booster.feature_types or []) and not categories(booster):
        found.limits.append("The model has no names of its categories: pass their codes, as in Series.cat.codes.")
    return found


def trees(booster: xgboost.Booster, classes: list[Any]) -> Forest:
    learner = json.loads(bytes(booster.save_raw("json")))["learner"]
    objective = learner["objective"]["name"]
    if objective not in _OBJECTIVES:
        raise Unsupported(f"unsupported XGBoost objective {objective!r}; supported: {', '.join(_OBJECTIVES)}")
    link, to_sum = _OBJECTIVES[objective]
    gradient = learner["gradient_booster"]
    if gradient["name"] not in ("gbtree", "dart"):
        raise Unsupported(f"unsupported XGBoost booster {gradient['name']!r}; supported: gbtree, dart")
    drops = gradient.get("weight_drop")
    model = (gradient["gbtree"] if drops else gradient)["model"]
    shape = learner["learner_model_param"]
    targets = max(1, int(shape["num_class"]), int(shape.get("num_target", 1)))
    base = np.array(json.loads(shape["base_score"]), dtype=np.float32).reshape(-1)
    base = np.broadcast_to(base if to_sum is None else to_sum(base.astype(np.float64)), targets)
    if link == "binary" and targets > 1:
        link = "sigmoid"  # a probability for each label
    whole: dict[int, str] = {}
    found = []
    for number, (tree, target) in enumerate(zip(model["trees"], model["tree_info"], strict=True)):
        found.append(_tree(tree, target, drops[number] if drops else 1.0, whole))
    if link in forest.CLASSES:
        classes = classes or list(range(max(2, targets)))
    return Forest(found, int(shape["num_feature"]), "BRANCH_LT", "float32", base, link, classes=classes, whole=whole)


def answer(model: Any, classes: list[Any]) -> Any:
    """A function that returns XGBoost's own answers to rows, by output name."""
    converted = trees(inner(model), classes)
    if not isinstance(model, xgboost.Booster):
        if converted.link not in forest.CLASSES:
            has_labels = converted.link == "sigmoid" and len(converted.base) > 1 and hasattr(model, "predict_proba")
            return lambda x: {"prediction": model.predict_proba(x) if has_labels else model.predict(x)}
        return lambda x: {
            "label": np.array(converted.classes)[model.predict(x).astype(int)],
            "probabilities": model.predict_proba(x),
        }
    model.set_param({"nthread": 1})
    if converted.link == "softmax":
        model.set_param({"objective": "multi:softprob"})

    def answers(x: np.ndarray) -> dict[str, Any]:
        features = {"feature_names": model.feature_names, "feature_types": model.feature_types}
        missing = getattr(model, "missing", np.nan)
        matrix = xgboost.DMatrix(x, **features, missing=missing, enable_categorical=True, nthread=1)
        return forest.native_outputs(converted, model.predict(matrix))

    return answers


def _tree(tree: dict[str, Any], target: int, weight: float, whole: dict[int, str]) -> Any:
    if int(tree["tree_param"]["size_leaf_vector"]) > 1:
        raise Unsupported("trees with a vector in each leaf are not supported: train with one_output_per_tree")
    left, right = tree["left_children"], tree["right_children"]
    leaf = [child < 0 for child in left]
    values = np.array(tree["split_conditions"], dtype=np.float32).astype(np.float64)
    values[leaf] = (values[leaf].astype(np.float32) * np.float32(weight)).astype(np.float64)
    columns: Columns = {
        "feature": [-1 if end else index for end, index in zip(leaf, tree["split_indices"], strict=True)],
        "equal": [False] * len(leaf),
        "value": values.tolist(),
        "true": list(left),
        "false": list(right),
        "missing": [bool(one) for one in tree["default_left"]],
    }
    starts = tree["categories_segments"]
    for node, start, size in zip(tree["categories_nodes"], starts, tree["categories_sizes"], strict=True):
        whole[columns["feature"][node]] = "Floor"
        goes_left = columns["missing"][node]
        chain(
            columns, node, tree["categories"][start : start + size], hit=right[node], miss=left[node],
            missing_hits=not goes_left,
        )  # fmt: skip
    return tree_of(columns, target)
