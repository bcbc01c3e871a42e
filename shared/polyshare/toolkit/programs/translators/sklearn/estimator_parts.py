"""Finds the parts of a fitted scikit-learn model, and the columns that each part receives."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import numpy as np

from polyshare.toolkit.programs.translators.sklearn import boosted_trees
from polyshare.toolkit.programs.translators.sklearn.chain import ChainedEstimator, ChainStep


def steps(model: Any) -> list[Any]:
    """The estimators of a pipeline in order, including nested ones. A search counts as its best estimator.

    Samplers of imbalanced-learn are left out: they act only in training.
    """
    if isinstance(model, ChainedEstimator):
        return [*model.before, *steps(model.model)]
    if hasattr(model, "best_estimator_"):
        return steps(model.best_estimator_)
    if hasattr(model, "steps"):
        return [inner for _, step in model.steps if step not in (None, "passthrough") for inner in steps(step)]
    return [] if hasattr(model, "fit_resample") else [model]


def name_of(step: Any) -> str:
    return type(step.transformer if isinstance(step, ChainStep) else step).__name__


def package_of(model: Any) -> str:
    return type(model).__module__.partition(".")[0]


def parts_of(model: Any) -> Iterable[Any]:
    """All estimators in a model that receive the columns of the model's own input."""
    for step in steps(model):
        yield step
        for inner in inner_estimators(step):
            yield from parts_of(inner)
        if not _keeps_columns(step):
            break


def inner_estimators(step: Any) -> list[Any]:
    """The fitted estimators that get the same columns as this one."""
    if type(step).__name__ == "FrozenEstimator":
        return [step.estimator]
    found = [one.estimator for one in getattr(step, "calibrated_classifiers_", [])]
    for name in ("regressor_", "estimator_"):
        if hasattr(step, name) and not hasattr(step, "estimators_"):  # beside those, it is not fitted
            found.append(getattr(step, name))
    if type(step).__name__.startswith(("Voting", "Stacking", "MultiOutput")):
        found += list(step.estimators_)
    return [one for one in found if not isinstance(one, str)]


def passed_columns(step: Any, width: int) -> list[int | None]:
    """For each column of a step's output, the input column that it passes on, perhaps with filled gaps, or None.

    The list is empty if the step passes on no column.
    """
    if isinstance(step, ChainStep):
        outputs = _passed_by_all(steps(step.transformer), step.positions) or [None] * step.outputs
        origins = [*range(width), *outputs]
        return [origins[at] for at in step.order]
    if type(step).__name__ == "SimpleImputer":
        flags = len(step.indicator_.features_) if step.add_indicator else 0
        return [*kept_by_imputer(step), *[None] * flags]
    if not hasattr(step, "transformers_"):
        return list(range(width)) if isinstance(step, str) or _keeps_columns(step) else []
    found: list[int | None] = []
    for name, inner, spec in step.transformers_:
        place = step.output_indices_[name]
        size = place.stop - place.start
        is_unweighted = size and name not in (step.transformer_weights or {})
        passed = _passed_by_all(steps(inner), indices(spec, column_names(step))) if is_unweighted else []
        found += passed or [None] * size
    return found


def kept_by_imputer(step: Any) -> list[int]:
    """The columns that an imputer does not drop: those that had a value in training."""
    is_nan = [isinstance(fill, float | np.floating) and np.isnan(fill) for fill in step.statistics_]
    return [at for at, is_dropped in enumerate(is_nan) if not is_dropped]


def _passed_by_all(parts: list[Any], chosen: list[int]) -> list[int | None]:
    """Like `passed_columns`, for the steps of a pipeline that receives the `chosen` columns."""
    columns: list[int | None] = list(chosen)
    for part in parts:
        columns = [None if at is None else columns[at] for at in passed_columns(part, len(columns))]
        if not columns:
            break
    return columns


def _keeps_columns(step: Any) -> bool:
    kind = type(step).__name__
    return (kind == "SimpleImputer" and not step.add_indicator) or (kind == "FunctionTransformer" and step.func is None)


def fitted_width(model: Any) -> int | None:
    """The number of columns that a model takes; None if it takes a vector, as of texts."""
    for one in (model, *parts_of(model)):
        if package_of(one) == "catboost":  # its files lose n_features_in_
            return len(one.feature_names_)
        if width := getattr(one, "n_features_in_", None):
            return int(width)
    return None


def trained_names(model: Any) -> list[str] | None:
    """The names of the columns that the model was trained with, if it knows them."""
    if isinstance(model, ChainedEstimator):
        return [one.name for one in model.columns] or None
    for one in parts_of(model):
        if package_of(one) not in boosted_trees.PACKAGES or pandas_categories(one):
            names = getattr(one, "feature_names_in_", getattr(one, "feature_name_", None))  # or an older LightGBM's
            if names is not None:
                return [str(name) for name in names]
    return None


def feature_names(model: Any) -> list[str]:
    """The names of the columns that a model or a booster was fitted on; none if they are only numbers."""
    if isinstance(model, ChainedEstimator):
        return [one.name for one in model.columns]
    own = (getattr(model, name, None) for name in ("feature_names_in_", "feature_names", "feature_names_"))
    names: Any = next((one for one in own if one is not None), [])
    if hasattr(model, "feature_name"):  # LightGBM's booster
        names = model.feature_name()
    if all(str(name).removeprefix("Column_").isdecimal() for name in names):
        return []
    return list(map(str, names))


def column_names(transformer: Any) -> list[str]:
    names = getattr(transformer, "feature_names_in_", None)
    if names is None:
        names = range(int(transformer.n_features_in_))
    return [str(one) for one in names]


def indices(spec: Any, names: list[str]) -> list[int]:
    """The positions of the columns that a column transformer selects."""
    if isinstance(spec, str):
        return [names.index(spec)]
    if isinstance(spec, int | np.integer):
        return [int(spec)]
    if isinstance(spec, slice):
        return list(range(len(names)))[spec]
    values = list(np.asarray(spec).tolist())
    if values and all(isinstance(v, bool) for v in values):
        return [i for i, chosen in enumerate(values) if chosen]
    positions = {name: at for at, name in enumerate(names)}
    return [positions[v] if isinstance(v, str) else int(v) for v in values]


def takes_categories(step: Any) -> bool:
    """Whether boosted trees take some columns as categories."""
    return bool(hashed_columns(step) or pandas_categories(step))


def hashed_columns(step: Any) -> list[int]:
    """The positions of CatBoost's categorical features. The model has only hashes of their values."""
    return list(step.get_cat_feature_indices()) if package_of(step) == "catboost" else []


def pandas_categories(step: Any) -> dict[int, list[Any]]:
    """The pandas categories that boosted trees were trained with, by column."""
    if package_of(step) not in boosted_trees.PACKAGES:
        return {}
    return boosted_trees.support().categories(step)
