"""Loads and converts models of XGBoost, LightGBM and CatBoost: their own files, and estimators anywhere in a model."""

from __future__ import annotations

import importlib
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import estimator_outputs
import estimator_parts
import numpy as np
import saved_file
import tables
from builder import Block, Builder, Table
from categories import Categories, is_missing
from forest import Converted
from harness import Unsupported


@dataclass
class Model:
    """A loaded model."""

    package: str  # one of estimator_parts.BOOSTERS
    model: Any  # a booster, or an estimator of this package or of scikit-learn
    trees: Any  # the booster or estimator itself, if the model has no other parts
    is_file: bool  # in the package's own format, or a pickled booster
    how: dict[str, Any]

    @property
    def module(self) -> Any:
        """The module for this package."""
        return importlib.import_module(f"{self.package}_model")


def load(path: Path) -> Model:
    """Load a model. Raises Unsupported if it has no boosted trees."""
    package = package_of(path)
    if package:
        saved_file.check_versions(path)
        module = importlib.import_module(f"{package}_model")
        try:
            model = module.read(path)
        except Exception as error:  # the packages' errors have no common class, and some include a stack
            message = str(error).partition("Stack trace")[0]
            raise Unsupported(f"{module.NAME} can't read {path.name}: {' '.join(message.split())[:500]}") from error
        return _without_estimator(path, model, {"loaded_by": package, "untrusted_types": [], "limits": []})
    model, how = saved_file.load(path)
    if type(model).__name__ == "Booster":
        return _without_estimator(path, model, how)
    packages = map(_package, (model, *model.get_params().values()))
    inside = [package for package in packages if package in estimator_parts.BOOSTERS]
    if not inside:
        raise Unsupported(f"{path.name} has no model of XGBoost, LightGBM or CatBoost")
    first, *others = estimator_parts.steps(model)
    is_only_step = not others and _package(first) == inside[0]
    alone = is_only_step and not categories(first) and not estimator_outputs.targets(first)
    return Model(inside[0], model, first if alone else None, False, how)


def _without_estimator(path: Path, model: Any, how: dict[str, Any]) -> Model:
    if known := categories(model):
        names = estimator_parts.feature_names(model.get_booster() if hasattr(model, "get_booster") else model)
        columns = ", ".join(names[at] if names else str(at) for at in known)[:500]
        raise Unsupported(
            f"{path.name} takes pandas categories in the columns {columns}, which only an estimator supports: "
            "train an estimator such as LGBMClassifier or XGBRegressor, and save it with joblib"
        )
    found = Model(_package(model), model, model, True, how)
    if hasattr(found.module, "limits"):
        how["limits"] += found.module.limits(model)
    return found


def package_of(path: Path) -> str:
    """The package whose own format a file has, by its first bytes, or ""."""
    with path.open("rb") as file:
        start = file.read(64)
    if start[:4] == b"CBM1":
        return "catboost"
    if start[:5] == b"tree\n":
        return "lightgbm"
    if start.lstrip()[:1] == b"{" or start[:4] == b"binf":
        return "xgboost"
    return ""


def converted(trees: Any, classes: list[Any], dtype: str, opset: int) -> Converted:
    """The trees of a booster or estimator, with features of `dtype` if the package compares in it."""
    module = importlib.import_module(f"{_package(trees)}_model")
    if _package(trees) != "lightgbm":
        dtype = "float32"
    return module.convert(module.inner(trees), classes, dtype, opset)


def categories(model: Any) -> dict[int, list[Any]]:
    """The pandas categories that a booster or estimator was trained with, by feature."""
    module = importlib.import_module(f"{_package(model)}_model")
    return module.categories(module.inner(model)) if hasattr(module, "categories") else {}


def facts(estimator: Any, width: int) -> list[dict[str, Any]]:
    """The facts about an estimator's columns, as in column_facts.py."""
    known = categories(estimator)
    ranges = converted(estimator, estimator_outputs.labels(estimator), "float64", 13).ranges
    found = []
    for at in range(width):
        if at in known:
            found.append({"used": True, "values": Categories(coded=known[at])})
        else:
            found.append({"used": True, "range": [ranges[at]]})
    return found


def answers(
    build: Builder, estimator: Any, table: Table, trees: Converted | None = None, *, raw: bool = False
) -> dict[str, str]:
    """The answers of an estimator by native method; `raw` ones include decision_function."""
    known = categories(estimator)
    if known:
        columns = [build.pick(table, [at])[0] for at in range(sum(block.width for block in table))]
        table = [_coded(build, block, known[at]) if at in known else block for at, block in enumerate(columns)]
    block = build.joined(table)
    trees = trees or converted(estimator, estimator_outputs.labels(estimator), build.dtype, build.opset)
    build.limits += trees.limits
    features = block.name
    is_xgboost = _package(estimator) == "xgboost"
    if is_xgboost and block.sparse:  # before the cast, which turns tiny numbers into zeros
        features = _missing(build, features, 0.0, block.kind)
    features = build.cast(features, trees.dtype)
    if is_xgboost and not is_missing(getattr(estimator, "missing", None)):
        features = _missing(build, features, estimator.missing, trees.dtype)
    found = build.embed(trees.model, features=features)
    named = {one["method"]: name for one, name in zip(trees.outputs, found, strict=True)}
    if raw and _package(estimator) == "lightgbm":
        named["decision_function"] = build.embed(_sums(estimator, build), features=features)[0]
    return named


def _sums(estimator: Any, build: Builder) -> Any:
    """A graph of the decision_function of an estimator of LightGBM: the sums before the link."""
    import forest
    import lightgbm_model

    found = lightgbm_model.trees(estimator.booster_, estimator_outputs.labels(estimator))
    found.link, found.factor = "identity", 1.0
    return forest.convert(found, build.dtype, build.opset).model


def _coded(build: Builder, block: Block, known: list[Any]) -> Block:
    """The numbers of a column's categories; others count as missing."""
    codes = build.number([[np.nan], *([code] for code in range(len(known)))])
    return Block(build.node("Gather", codes, tables.category_index(build, block, known)), 1, build.dtype)


def _missing(build: Builder, features: str, number: float, dtype: str) -> str:
    """The features with NaN for a number that XGBoost takes for a missing value."""
    equal = build.node("Equal", features, build.constant(np.array(number, dtype=dtype)))
    return build.node("Where", equal, build.constant(np.array(np.nan, dtype=dtype)), features)


def _package(model: Any) -> str:
    return type(model).__module__.partition(".")[0]
