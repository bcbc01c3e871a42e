"""Joins a model with the columns and transformers that its signature.json lists, and checks that they fit."""

from __future__ import annotations

import json
from collections.abc import Sequence
from functools import partial
from typing import Any

import numpy as np
import pandas as pd
from scipy.sparse import csr_matrix, issparse
from sklearn.preprocessing import StandardScaler

from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.sklearn import boosted_trees, column_facts, estimator_parts
from polyshare.toolkit.programs.translators.sklearn.chain import ChainedEstimator, ChainStep, as_frame
from polyshare.toolkit.programs.translators.sklearn.description import EstimatorDescription, StatedColumn, StatedStep
from polyshare.toolkit.programs.translators.sklearn.float32_scaler import Float32Scaler
from polyshare.toolkit.programs.translators.sklearn.saved_objects import SavedObjects, with_parameters


def as_described(model: Any, described: EstimatorDescription, saved: SavedObjects) -> Any:
    """The model itself, or a ChainedEstimator if its description has columns or steps. Raises Unsupported."""
    if described.columns or described.steps or described.sparse:
        return chained(model, model, described, saved)
    return model


def chained(model: Any, estimator: Any, described: EstimatorDescription, saved: SavedObjects) -> ChainedEstimator:
    """Put the description's steps before a model. Raises Unsupported if the columns don't fit.

    `estimator` is the same model with the interface of scikit-learn.
    """
    transformers = [saved.transformer(one) if one.file else _scaler(one) for one in described.steps]
    first = transformers[0] if transformers else estimator
    columns = described.columns or tuple(map(StatedColumn, _fitted_names(first)))
    names = [one.name for one in columns] or [""] * column_facts.width_of(first)
    width = len(names)
    steps = []
    for stated, transformer in zip(described.steps, transformers, strict=True):
        steps.append(_step(stated, transformer, names))
        names = _names_after(steps[-1], names, stated)
    check_columns("the model", estimator, names)
    if described.sparse is None:
        _check_zeros(model, steps)
    feed = _as_sparse if described.sparse else partial(_as_fitted, estimator)
    return ChainedEstimator(columns, width, steps, model, estimator, feed, bool(described.sparse))


def check_columns(title: str, estimator: Any, names: Sequence[str]) -> None:
    """Raises Unsupported if an estimator can't take these columns by position. Computed columns have empty names."""
    width = column_facts.width_of(estimator)
    fitted = _fitted_names(estimator)
    if width != len(names):
        listed = f" ({', '.join(fitted)[:500]})" if fitted else ""
        raise Unsupported(
            f"{title} takes {width} {'column' if width == 1 else 'columns'}{listed}, but signature.json gives it "
            f'{len(names)}: correct "columns" or "steps"'
        )
    shared = set(fitted) & set(names)
    for own, given in zip(fitted, names, strict=False):
        if own != given and own in shared and not own.isdecimal():
            raise Unsupported(
                f"{title} was fitted on the columns {json.dumps(fitted)[:500]}, but signature.json puts {own!r} in "
                'another place: correct the order of "columns"'
            )


def _scaler(stated: StatedStep) -> Any:
    if stated.float32:
        return Float32Scaler(stated)
    scaler = StandardScaler()
    scaler.mean_ = np.array(stated.mean)
    scaler.scale_ = np.array(stated.std)
    scaler.var_ = scaler.scale_**2
    scaler.n_features_in_ = len(stated.mean)
    return scaler


def _step(stated: StatedStep, transformer: Any, names: list[str]) -> ChainStep:
    for name in stated.columns:
        if not name or name not in names:
            raise Unsupported(
                f"in signature.json, {stated.title} takes the column {name!r}, but before this step the table has "
                f"these named columns: {', '.join(filter(None, names))[:500] or 'none'}"
            )
    positions = [names.index(name) for name in stated.columns] or list(range(len(names)))
    check_columns(stated.title, transformer, [names[at] for at in positions])
    try:
        outputs = as_frame(_sample_output(transformer)).shape[1]
    except Exception as error:  # the transformer's own code can raise anything
        raise Unsupported(
            f"{stated.title}, a {type(transformer).__name__}, can't transform a row of a table "
            f"({type(error).__name__}: {str(error)[:300]}): use another transformer"
        ) from error
    return ChainStep(transformer, partial(_as_fitted, transformer), len(names), positions, outputs)


def _names_after(step: ChainStep, names: list[str], stated: StatedStep) -> list[str]:
    if stated.columns and step.outputs == len(step.positions):
        return names
    return [names[at] if at < len(names) else "" for at in step.order]


def _sample_output(transformer: Any) -> Any:
    """A transformer's output for one row of values that it knows."""
    row = [_sample_value(facts) for facts in column_facts.columns_of(transformer)]
    return transformer.transform(_as_fitted(transformer, pd.DataFrame([row])))


def _sample_value(facts: column_facts.Facts) -> Any:
    if "text" in facts:
        return "text"
    values = column_facts.categories_of(facts)
    seen = values.known or values.seen
    return seen[-1] if seen else 1.0


def _check_zeros(model: Any, steps: list[ChainStep]) -> None:
    """Raises Unsupported if the answers depend on whether the training made a sparse matrix dense."""
    if "xgboost" not in map(estimator_parts.package_of, with_parameters(model)):
        return
    is_sparse = False
    for step in steps:
        is_sparse = issparse(_sample_output(step.transformer)) or (is_sparse and _stays_sparse(step))
    if is_sparse:
        raise Unsupported(
            "a step returns a sparse matrix, and XGBoost takes zeros for missing values only in such a matrix: add "
            '"sparse": true to signature.json if the model was fitted on a sparse matrix, or "sparse": false if it '
            "was fitted on an array or a DataFrame"
        )


def _stays_sparse(step: ChainStep) -> bool:
    if len(step.positions) < step.width:
        return True
    try:
        return bool(issparse(step.transformer.transform(csr_matrix((1, step.width)))))
    except (TypeError, ValueError):  # it takes only dense tables
        return False


def _fitted_names(estimator: Any) -> list[str]:
    parts = (estimator, *estimator_parts.parts_of(estimator))  # a search or a wrapper lacks the names of CatBoost
    return estimator_parts.trained_names(estimator) or next(filter(None, map(estimator_parts.feature_names, parts)), [])


def _as_fitted(estimator: Any, table: pd.DataFrame) -> Any:
    """A table in the form that an estimator was fitted on: with its own names, as an array, or as a vector."""
    if estimator_parts.package_of(estimator) in boosted_trees.PACKAGES:
        table = table.infer_objects()  # an imputer of texts and numbers returns objects
    for at in estimator_parts.hashed_columns(estimator):
        if table.dtypes.iloc[at].kind == "f":  # the codes of an OrdinalEncoder: CatBoost takes them only as integers
            table = table.astype({table.columns[at]: int})
    if estimator_parts.fitted_width(estimator) is None:
        return table.iloc[:, 0].to_numpy()
    if names := _fitted_names(estimator):
        return table.set_axis(names, axis=1)
    if all(dtype.kind == "f" for dtype in table.dtypes):
        return table.to_numpy(copy=True)  # a transformer with copy=False writes to it
    return table.set_axis(range(table.shape[1]), axis=1)


def _as_sparse(table: pd.DataFrame) -> csr_matrix:
    return csr_matrix(table.to_numpy(dtype=float))
