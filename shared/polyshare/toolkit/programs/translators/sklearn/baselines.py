"""Converts DummyClassifier and DummyRegressor, which give the same answer to every row."""

from __future__ import annotations

from typing import Any

import numpy as np

from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.sklearn import class_labels
from polyshare.toolkit.programs.translators.sklearn.builder import Builder, Table
from polyshare.toolkit.programs.translators.sklearn.class_labels import Answers

_ANY_ROW = np.zeros((1, 1))


def classified(build: Builder, model: Any, table: Table) -> Answers:
    if model.strategy in ("stratified", "uniform"):
        raise Unsupported(f"a DummyClassifier with the strategy {model.strategy!r} answers at random: use 'prior'")
    return class_labels.classified(build, _repeated(build, model.predict_proba(_ANY_ROW), table), model.classes_)


def estimated(build: Builder, model: Any, table: Table) -> Answers:
    return {"predict": _repeated(build, model.predict(_ANY_ROW).reshape(1, -1), table)}


def _repeated(build: Builder, answer: np.ndarray, table: Table) -> str:
    """An answer [1, width], once for each row of the table."""
    shape = build.node("Shape", next(block.name for block in table if block.name))
    rows = build.node("Gather", shape, build.constant(np.array([0])))
    return build.node("Expand", build.number(answer), build.node("Concat", rows, build.constant(np.array([1])), axis=0))
