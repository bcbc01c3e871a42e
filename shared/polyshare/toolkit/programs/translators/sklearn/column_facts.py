"""Collects the facts that a fitted scikit-learn model has about its input columns.

The facts of a column are a dict with `used`, and optionally `values` (its FittedCategories) and hints for generating
test values: `range`, `between` or `text`. `has_texts` marks a column of texts. A categorical feature of CatBoost has
`values_of`, a function from the stated categories to its `values`. An unused column has no facts.
"""

from __future__ import annotations

from typing import Any

import numpy as np

from polyshare.toolkit.programs import sklearn_internals
from polyshare.toolkit.programs.translators.sklearn import boosted_trees
from polyshare.toolkit.programs.translators.sklearn.categories import FittedCategories, is_missing
from polyshare.toolkit.programs.translators.sklearn.chain import ChainedEstimator, ChainStep
from polyshare.toolkit.programs.translators.sklearn.description import StatedColumn
from polyshare.toolkit.programs.translators.sklearn.estimator_parts import (
    column_names,
    fitted_width,
    indices,
    inner_estimators,
    passed_columns,
    steps,
    takes_categories,
)

Facts = dict[str, Any]
Bounds = tuple[Any, Any]  # the lowest and the highest value of each column

MOST_HINTS = 500  # words or categories of a column, as in polyshare.toolkit.data.rules
_ABOVE_ZERO = ("log", "log1p", "log2", "log10", "sqrt")  # functions without an answer to negative numbers
_DEVIATIONS = 3  # the range of a scaled column on each side of its middle


def columns_of(model: Any, width: int | None = None) -> list[Facts]:
    """The facts about each input column that the fitted steps know; an unused column has none."""
    from sklearn.utils.validation import check_is_fitted

    if width is None:
        first = steps(model)[0]
        if hasattr(first, "fit"):
            check_is_fitted(first)
        width = width_of(model)
    found: list[Facts] = [{"used": True} for _ in range(width)]
    origins: list[int | None] = list(range(width))  # of the columns that a step receives; None for computed ones
    for step in steps(model):
        gets_input = origins == list(range(width))
        for origin, theirs in zip(origins, _of_step(step, len(origins)), strict=True):
            if origin is not None and theirs:
                _merge(found[origin], theirs)
            elif origin is not None and gets_input:
                found[origin].clear()
        origins = [None if at is None else origins[at] for at in passed_columns(step, len(origins))]
        if all(origin is None for origin in origins):
            break
    if isinstance(model, ChainedEstimator):
        for facts, column in zip(found, model.columns, strict=False):
            _add_stated(facts, column)
    return found


def width_of(model: Any) -> int:
    return fitted_width(model) or 1  # text, or the single column of IsotonicRegression


def categories_of(facts: Facts) -> FittedCategories:
    found: FittedCategories = facts.get("values", FittedCategories())
    return found


def some(values: list[Any]) -> list[Any]:
    """At most MOST_HINTS of the values, drawn evenly."""
    chosen = np.linspace(0, len(values) - 1, min(len(values), MOST_HINTS)).astype(int)
    return [values[at] for at in chosen]


def plain(value: Any) -> Any:
    """A category or class as a plain Python value."""
    if isinstance(value, np.generic):
        return value.item()
    return value if isinstance(value, int | float) else str(value)


def _merge(mine: Facts, theirs: Facts) -> None:
    """Add the facts of a further step. Earlier hints are kept."""
    if "values" in mine and "values" in theirs:
        mine["values"] += theirs["values"]
    mine.update({key: value for key, value in theirs.items() if key not in mine})


def _add_stated(facts: Facts, column: StatedColumn) -> None:
    if "values_of" in facts:
        _merge(facts, {"values": facts["values_of"](column.categories)})
    if facts and column.has_texts:
        facts["has_texts"] = True


def _of_step(step: Any, width: int) -> list[Facts]:
    if isinstance(step, ChainStep):
        taken = dict(zip(step.positions, columns_of(step.transformer, len(step.positions)), strict=True))
        return [taken.get(at, {"used": True}) for at in range(width)]
    if hasattr(step, "transformers_"):
        return _of_column_transformer(step, width)
    found = _of_inner_estimators(step, width)
    if takes_categories(step):
        return boosted_trees.support().facts(step, width)
    if hasattr(step, "build_analyzer"):
        return [{"used": True, "text": some(sorted(getattr(step, "vocabulary_", {})))}] * width
    if hasattr(step, "categories_"):
        is_closed = getattr(step, "handle_unknown", None) == "error"
        return [{"used": True, "values": FittedCategories(list(one), is_closed=is_closed)} for one in step.categories_]
    if type(step).__name__ in ("LabelEncoder", "LabelBinarizer"):
        is_closed = type(step).__name__ == "LabelEncoder"
        return [{"used": True, "values": FittedCategories(list(step.classes_), is_closed=is_closed)}]
    if type(step).__name__ == "CategoricalNB":
        return [{"used": True, "values": FittedCategories(seen=range(count))} for count in step.n_categories_]
    if type(step).__name__ == "SimpleImputer":
        return [{"used": True, "values": _of_imputer(step.missing_values, one)} for one in step.statistics_]
    if _needs_positive_numbers(step):
        return [{"used": True, "range": [[0.01, 100.0]], "between": [0.01, 1e30]}] * width
    if not inner_estimators(step):
        for mine, low_high in zip(found, _ranges(step), strict=False):
            mine["range"] = [low_high]
    return found


def _of_column_transformer(step: Any, width: int) -> list[Facts]:
    found: list[Facts] = [{} for _ in range(width)]
    names = column_names(step)
    for _, inner, spec in step.transformers_:
        chosen = indices(spec, names)
        if not chosen or inner == "drop":  # a transformer without columns is not fitted
            continue
        facts = [{"used": True}] * len(chosen) if inner == "passthrough" else columns_of(inner, len(chosen))
        for at, one in zip(chosen, facts, strict=True):
            _merge(found[at], one)
    return found


def _of_inner_estimators(step: Any, width: int) -> list[Facts]:
    """The merged facts of the estimators in a feature union, an ensemble or a wrapper."""
    parts = [inner for _, inner in getattr(step, "transformer_list", []) if not isinstance(inner, str)]
    found: list[Facts] = [{"used": True} for _ in range(width)]
    for inner in [*parts, *inner_estimators(step)]:
        for mine, theirs in zip(found, columns_of(inner, width), strict=True):
            _merge(mine, theirs)
    return found


def _of_imputer(replaced: Any, fill: Any) -> FittedCategories:
    """The categories that an imputer reveals by the value that it replaces, and by its `fill` value.

    Only texts count as seen categories, because a column of floats can be filled with an integer.
    """
    texts = [one for one in (replaced, fill) if isinstance(one, str)]
    if is_missing(replaced):
        return FittedCategories(seen=texts, filled=[replaced])
    return FittedCategories(seen=texts, replaced=[replaced])


def _needs_positive_numbers(step: Any) -> bool:
    if not hasattr(step, "transform"):  # the `func` of a TransformedTargetRegressor is for the target
        return False
    function = getattr(getattr(step, "func", None), "__name__", "")
    return function in _ABOVE_ZERO or getattr(step, "method", "") == "box-cox"


def _ranges(step: Any) -> list[list[float]]:
    """The range of each column in the training data, for meaningful generated inputs. Empty if the step lacks it."""
    bounds = _bounds_of_transformer(step) or _bounds_of_predictor(step)
    if bounds is None:
        return []
    low, high = bounds
    if low is None or high is None or np.ndim(low) != 1 or not np.all(np.isfinite([low, high])):
        return []
    return [[float(a), float(b)] for a, b in zip(low, high, strict=True)]


def _bounds_of_transformer(step: Any) -> Bounds | None:
    if hasattr(step, "data_min_"):
        return step.data_min_, step.data_max_
    for name in ("mean_", "center_"):
        middle = getattr(step, name, None)
        if middle is not None and getattr(step, "scale_", None) is not None:
            return middle - _DEVIATIONS * step.scale_, middle + _DEVIATIONS * step.scale_
    if hasattr(step, "bin_edges_"):
        return np.array([edges[0] for edges in step.bin_edges_]), np.array([edges[-1] for edges in step.bin_edges_])
    if hasattr(step, "quantiles_"):
        return step.quantiles_[0], step.quantiles_[-1]
    return None


def _bounds_of_predictor(step: Any) -> Bounds | None:
    if hasattr(step, "cluster_centers_"):
        return _bounds_of_rows(step.cluster_centers_)
    if hasattr(step, "estimators_") or hasattr(step, "tree_"):
        return _bounds_of_trees(step)
    for rows in (sklearn_internals.training_rows(step), getattr(step, "X_train_", None)):
        if isinstance(rows, np.ndarray):
            return _bounds_of_rows(rows)
    if hasattr(step, "X_thresholds_"):
        return step.X_thresholds_[:1], step.X_thresholds_[-1:]
    if isinstance(getattr(step, "support_vectors_", None), np.ndarray):
        return _bounds_of_rows(step.support_vectors_)
    if thresholds := sklearn_internals.bin_thresholds(step):
        edges = [t if len(t) else np.zeros(1) for t in thresholds]
        return np.array([e[0] - 1 for e in edges]), np.array([e[-1] + 1 for e in edges])
    return None


def _bounds_of_rows(rows: np.ndarray) -> Bounds | None:
    if not len(rows):  # an SVR can have no support vectors
        return None
    return rows.min(axis=0), rows.max(axis=0)


def _bounds_of_trees(step: Any) -> Bounds | None:
    """Bounds that enclose zero and all thresholds, with a margin of 1."""
    width = int(step.n_features_in_)
    low, high = np.zeros(width), np.zeros(width)
    parts = getattr(step, "estimators_", [step])
    parts = parts.ravel() if isinstance(parts, np.ndarray) else parts
    if not any(hasattr(one, "tree_") for one in parts):
        return None
    for one, columns in zip(parts, getattr(step, "estimators_features_", [np.arange(width)] * len(parts)), strict=True):
        tree = getattr(one, "tree_", None)
        if tree is not None:
            inner = (tree.feature >= 0) & np.isfinite(tree.threshold)
            np.minimum.at(low, columns[tree.feature[inner]], tree.threshold[inner])
            np.maximum.at(high, columns[tree.feature[inner]], tree.threshold[inner])
    return low - 1, high + 1
