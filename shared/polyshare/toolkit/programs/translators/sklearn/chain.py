"""Runs a model behind the separately saved transformers that its description (signature.json) lists as "steps".

Together, they behave like one pipeline of scikit-learn.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

import numpy as np
import pandas as pd
from scipy.sparse import issparse

from polyshare.toolkit.programs.translators.sklearn.description import StatedColumn

Feed = Callable[[pd.DataFrame], Any]  # gives a table the form that an estimator takes

_METHODS = ("predict", "predict_proba", "decision_function", "transform")
_FACTS = ("classes_", "_estimator_type", "__sklearn_tags__")


@dataclass(frozen=True)
class ChainStep:
    """A fitted transformer that replaces some or all columns of a table."""

    transformer: Any
    feed: Feed
    width: int  # of the table
    positions: list[int]  # of the transformer's inputs in the table
    outputs: int  # the number of columns that the transformer returns

    @property
    def order(self) -> list[int]:
        """The columns of the new table, as positions among those of the old table followed by the outputs."""
        new = list(range(self.width, self.width + self.outputs))
        if self.outputs == len(self.positions):
            replaced = {at: [output] for at, output in zip(self.positions, new, strict=True)}
        else:
            replaced = {at: [] for at in self.positions}
            replaced[self.positions[0]] = new
        return [column for at in range(self.width) for column in replaced.get(at, [at])]

    def transform(self, data: Any) -> pd.DataFrame:
        table = as_frame(data)
        outputs = as_frame(self.transformer.transform(self.feed(table.iloc[:, self.positions])))
        return pd.concat([table, outputs], axis=1, ignore_index=True).iloc[:, self.order]


@dataclass(frozen=True)
class ChainedEstimator:
    """A model with the transformers `before` it. It offers the methods and the classes of its `estimator`."""

    columns: Sequence[StatedColumn]  # empty if their names are unknown
    n_features_in_: int
    before: Sequence[ChainStep]
    model: Any  # the saved object
    estimator: Any  # the model with the interface of scikit-learn
    feed: Feed
    is_sparse: bool  # whether the model receives a sparse matrix

    def __getattr__(self, name: str) -> Any:
        if name in _METHODS:
            return partial(self._answer, getattr(self.estimator, name))
        if name in _FACTS:
            return getattr(self.estimator, name)
        raise AttributeError(name)

    def prepared(self, data: Any) -> pd.DataFrame:
        table = as_frame(data)
        for step in self.before:
            table = step.transform(table)
        return table

    def _answer(self, method: Callable[[Any], Any], data: Any) -> Any:
        return method(self.feed(self.prepared(data)))


def as_frame(data: Any) -> pd.DataFrame:
    """A dense table with the same values. A vector becomes one column."""
    if isinstance(data, pd.DataFrame):
        return data
    array = np.asarray(data.toarray() if issparse(data) else data)
    return pd.DataFrame(array, dtype=array.dtype)  # without a dtype, pandas turns None among texts into NaN
