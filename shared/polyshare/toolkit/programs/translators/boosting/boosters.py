"""Loads and converts models of XGBoost, LightGBM and CatBoost: their own files, and estimators anywhere in a model."""

from __future__ import annotations

import importlib
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np

from polyshare.toolkit.model_files.formats import BOOSTERS, format_of
from polyshare.toolkit.programs.translators.boosting.booster_estimator import BoosterEstimator
from polyshare.toolkit.programs.translators.boosting.forest import ConvertedBooster
from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.sklearn import (
    boosted_trees,
    chaining,
    estimator_outputs,
    estimator_parts,
    saved_file,
    tables,
)
from polyshare.toolkit.programs.translators.sklearn.builder import Block, Builder, Table
from polyshare.toolkit.programs.translators.sklearn.categories import FittedCategories, is_missing
from polyshare.toolkit.programs.translators.sklearn.description import EstimatorDescription
from polyshare.toolkit.programs.translators.sklearn.estimator_parts import package_of
from polyshare.toolkit.programs.translators.sklearn.saved_objects import SavedObjects, with_parameters


@dataclass
class LoadedBooster:
    """A loaded model."""

    package: str  # one of boosted_trees.PACKAGES; empty if only other models of the file have boosted trees
    model: Any  # a booster, an estimator of this package or of scikit-learn, or a ChainedEstimator
    trees: Any  # the booster or estimator itself, if the model has no other parts
    is_file: bool  # in the package's own format, or a pickled booster
    limits: list[str]  # facts that the certificate must name

    @property
    def module(self) -> Any:
        """The module that converts this package's models, such as xgboost_model."""
        return _module_for(self.package)


def read(path: Path) -> tuple[Any, dict[str, Any]]:
    """The content of a file in any supported format, and how it was loaded. Raises Unsupported."""
    package = _format_of(path)
    if not package:
        return saved_file.read(path)
    saved_file.check_versions(path)
    module = _module_for(package)
    try:
        model = module.read(path)
    except Exception as error:  # the packages' errors have no common class, and some include a stack
        message = str(error).partition("Stack trace")[0]
        raise Unsupported(f"{module.NAME} can't read {path.name}: {' '.join(message.split())[:500]}") from error
    return model, {"loaded_by": package, "untrusted_types": [], "limits": []}


def load(saved: SavedObjects, file: str, described: EstimatorDescription) -> LoadedBooster:
    """Load a model with the steps of its description. Raises Unsupported."""
    saved.read(file, read)
    model = saved.model(file, described.key)
    packages = map(package_of, with_parameters(model))
    package = next((one for one in packages if one in boosted_trees.PACKAGES), "")
    if not package and not described.key:
        raise Unsupported(f"{file} has no model of XGBoost, LightGBM or CatBoost")
    is_file = _is_booster(model) or bool(_format_of(saved.folder / file))
    if package_of(model) == "xgboost":
        model = _module(model).as_called(model, described.rounds, described.missing)
    limits = _module(model).limits(model) if is_file and package == "xgboost" else []
    trees = _only_trees(model, described, is_file=is_file)
    if trees is None and is_file:
        model = chaining.chained(model, _as_estimator(model), described, saved)
    elif trees is None:
        model = chaining.as_described(model, described, saved)
    elif described.columns:
        chaining.check_columns("the model", _as_estimator(trees), [one.name for one in described.columns])
    return LoadedBooster(package, model, trees, is_file, limits)


def _only_trees(model: Any, described: EstimatorDescription, *, is_file: bool) -> Any:
    """The booster or estimator, if the model has no other parts and takes only an array of numbers."""
    if (
        described.steps
        or described.sparse
        or described.missing is not None
        or any(one.has_texts for one in described.columns)
    ):
        return None
    first, *others = estimator_parts.steps(model)
    if others or package_of(first) not in boosted_trees.PACKAGES or estimator_parts.takes_categories(first):
        return None
    return first if is_file or not estimator_outputs.targets(first) else None


def _as_estimator(model: Any) -> Any:
    return BoosterEstimator(model, _module(model)) if _is_booster(model) else model


def _is_booster(model: Any) -> bool:
    return type(model).__name__ == "Booster"


def _format_of(path: Path) -> str:
    """The package whose own format a file has, by its first bytes, or ""."""
    saved_as = format_of(path)
    return str(saved_as) if saved_as in BOOSTERS else ""


def converted(trees: Any, classes: list[Any], dtype: str, opset: int) -> ConvertedBooster:
    """The trees of a booster or estimator, with features of `dtype` if the package compares in it."""
    module = _module(trees)
    if package_of(trees) != "lightgbm":
        dtype = "float32"
    return module.convert(module.inner(trees), classes, dtype, opset)


def categories(model: Any) -> dict[int, list[Any]]:
    """The pandas categories that a booster or estimator was trained with, by feature."""
    module = _module(model)
    return module.categories(module.inner(model)) if hasattr(module, "categories") else {}


def facts(estimator: Any, width: int) -> list[dict[str, Any]]:
    """The facts about an estimator's columns, as in column_facts.py."""
    if estimator_parts.hashed_columns(estimator):
        from polyshare.toolkit.programs.translators.boosting import (
            catboost_categories,  # late: other models don't need to import CatBoost
        )

        return catboost_categories.facts(estimator, width)
    known = categories(estimator)
    ranges = converted(estimator, estimator_outputs.labels(estimator), "float64", 13).ranges
    found = []
    for at in range(width):
        if at in known:
            found.append({"used": True, "values": FittedCategories(coded=known[at])})
        else:
            found.append({"used": True, "range": [ranges[at]]})
    return found


def answers(
    build: Builder, estimator: Any, table: Table, trees: ConvertedBooster | None = None, *, raw: bool = False
) -> dict[str, str]:
    """Add an estimator to the graph, and return its outputs by the estimator's method, such as "predict".

    With `raw`, LightGBM's decision_function is included.
    """
    if estimator_parts.hashed_columns(estimator):
        from polyshare.toolkit.programs.translators.boosting import catboost_categories

        estimator, table = catboost_categories.as_numbers(build, estimator, table)
    known = categories(estimator)
    if known:
        columns = build.columns(table)
        table = [_coded(build, block, known[at]) if at in known else block for at, block in enumerate(columns)]
    block = build.joined(table)
    trees = trees or converted(estimator, estimator_outputs.labels(estimator), build.dtype, build.opset)
    build.limits += trees.limits
    features = block.name
    is_xgboost = package_of(estimator) == "xgboost"
    if is_xgboost and block.sparse:  # before the cast, which turns tiny numbers into zeros
        features = _missing(build, features, 0.0, block.kind)
    features = build.cast(features, trees.dtype)
    if is_xgboost and not is_missing(getattr(estimator, "missing", None)):
        features = _missing(build, features, estimator.missing, trees.dtype)
    found = build.embed(trees.model, features=features)
    named = {one["method"]: name for one, name in zip(trees.outputs, found, strict=True)}
    if raw and package_of(estimator) == "lightgbm":
        named["decision_function"] = build.embed(_sums(estimator, build), features=features)[0]
    return named


def _sums(estimator: Any, build: Builder) -> Any:
    """A graph of the decision_function of an estimator of LightGBM: the sums before the link."""
    from polyshare.toolkit.programs.translators.boosting import forest, lightgbm_model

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


def _module(model: Any) -> Any:
    return _module_for(package_of(model))


def _module_for(package: str) -> Any:
    """Import the module that converts a package's models. This happens late, because each package takes a second."""
    return importlib.import_module(f"{__package__}.{package}_model")


boosted_trees.register(boosted_trees.Support(categories, facts, answers))
