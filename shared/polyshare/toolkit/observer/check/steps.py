"""Finds the preprocessing steps that lead from the registered columns to a model's training inputs.

It applies the scikit-learn transformers that the program fitted to the registered rows. The transformers whose outputs
the model received become the `steps` of the model's description (its *signature*).
"""

from __future__ import annotations

import operator
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial, reduce
from typing import Any

import numpy as np

from polyshare.toolkit.model_files.formats import Format, format_of
from polyshare.toolkit.observer import failures
from polyshare.toolkit.observer.check import evidence, matching
from polyshare.toolkit.observer.check.matching import RegisteredColumn
from polyshare.toolkit.observer.notes import SaveLocation, Transformer
from polyshare.toolkit.observer.sample import MAX_WIDTH, Sample, column_of


class Inexpressible(Exception):
    """The steps of a signature can't make these columns."""


@dataclass(frozen=True)
class Applied:
    transformer: Transformer
    inputs: list[RegisteredColumn]
    outputs: list[RegisteredColumn]
    doubt: evidence.Doubt | None  # about the inputs
    fitted: Transformer  # as the program has it; `transformer` can be a part of it

    def narrowed(self, columns: list[RegisteredColumn]) -> Applied:
        """The part of a scaler that makes these columns. Many programs scale their whole table, with its target."""
        wanted = set(columns)
        kept = [at for at, output in enumerate(self.outputs) if output in wanted]
        scale = self.transformer.scale
        if not scale or len(kept) == len(self.outputs) or len(self.outputs) > MAX_WIDTH:
            return self
        received = Sample.of(np.column_stack([self.transformer.received.columns[at] for at in kept]), 1)
        part = Transformer(self.fitted.kind, received, {name: [scale[name][at] for at in kept] for name in scale})
        inputs, outputs = ([own[at] for at in kept] for own in (self.inputs, self.outputs))
        return Applied(part, inputs, outputs, self.doubt, self.fitted)


@dataclass(frozen=True)
class StepsPlan:
    """The raw columns and the steps of a signature."""

    columns: list[RegisteredColumn]
    steps: list[dict[str, Any]]
    used: list[Applied]


class Derived:
    """A table's columns, and those that transformers make of them."""

    def __init__(self, raw: list[RegisteredColumn], targets: np.ndarray | None, *, is_complete: bool) -> None:
        self._raw = raw
        self._targets = targets
        self._is_complete = is_complete
        self._applied: list[Applied] = []  # the latest first

    def find(self, sample: Sample) -> evidence.ColumnEvidence | None:
        tables = [*(applied.outputs for applied in self._applied), self._raw]
        return evidence.find(sample, tables, self._targets, is_complete=self._is_complete)

    def apply(self, transformer: Transformer) -> None:
        """Add a transformer's outputs, if it was fitted on columns that are here."""
        with failures.noted(f"applying {transformer.kind}"):
            if (found := self.find(transformer.received)) is None:
                return
            match = found.match
            may_be_sparse = transformer.place is not None and len(match.columns) > MAX_WIDTH
            if transformer.scale and not may_be_sparse:  # loading a scaler would import scikit-learn, for seconds
                numbers = np.column_stack([column.values for column in match.columns])
                table = (numbers - transformer.scale["mean"]) / transformer.scale["std"]
            else:
                table = _transformed(transformer, match.columns)
            width = table.shape[1]
            names = [column.name for column in match.columns] if width == len(match.columns) else [""] * width
            computed = partial(RegisteredColumn, is_computed=True, rounding=match.columns[0].rounding)
            outputs = [computed(name, partial(column_of, table, at)) for at, name in enumerate(names)]
            self._applied.insert(0, Applied(transformer, match.columns, outputs, found.doubt, transformer))

    def tied(self, sample: Sample, match: matching.ColumnMatch) -> set[str]:
        """The names of the columns that can't be told apart, as they have the same constant in all sampled rows."""
        if sample.names:  # they tell the columns apart
            return set()
        is_sampled = np.isin(match.own, match.sampled)
        columns = matching.candidates([*(applied.outputs for applied in self._applied), self._raw])
        found: set[str] = set()
        numbers = (values for values in sample.columns if values.dtype != object)
        constants = {values[0] for values in numbers if (values == values[0]).all()}
        for value in constants:
            codes = ((column.name, *column.codes(np.array([value]))) for column in columns)
            names = {name for name, own, sampled in codes if name and (own[is_sampled] == sampled).all()}
            if len(names) > 1:
                found |= names
        return found

    def plan(self, columns: list[RegisteredColumn]) -> StepsPlan:
        """Undo the transformers one by one, until only raw columns are left. Raises Inexpressible."""
        steps: list[dict[str, Any]] = []
        used: list[Applied] = []
        for whole in self._applied:
            if set(whole.outputs).isdisjoint(columns):
                continue
            applied = whole.narrowed(columns)
            step = _step(applied.transformer)
            if columns != applied.outputs or any("columns" in later for later in steps):
                step["columns"] = [column.name for column in applied.inputs]
            columns = _undone(applied, columns)
            steps.insert(0, step)
            used.insert(0, applied)
        if len(set(columns)) < len(columns) or any("" in step.get("columns", ()) for step in steps):
            raise Inexpressible
        return StepsPlan(columns, steps, used)


def as_one_scale(plan: StepsPlan) -> dict[str, list[float]]:
    """The steps of a plan that has only scalers, as one step for all columns."""
    place = {column.name: at for at, column in enumerate(plan.columns)}
    mean = np.zeros(len(place))
    std = np.ones(len(place))
    for applied in plan.used:
        assert applied.transformer.scale
        own = [place[column.name] for column in applied.inputs]
        mean[own] += std[own] * applied.transformer.scale["mean"]
        std[own] *= applied.transformer.scale["std"]
    return {"mean": mean.tolist(), "std": std.tolist()}


def _step(transformer: Transformer) -> dict[str, Any]:
    if transformer.scale and transformer.received.is_float32:
        return {**transformer.scale, "float32": transformer.kind}
    if transformer.place is None:
        return dict(transformer.scale or {})
    step: dict[str, Any] = {"file": transformer.place.path.as_posix()}
    if transformer.place.key:
        step["key"] = list(transformer.place.key)
    return step


def _undone(applied: Applied, columns: list[RegisteredColumn]) -> list[RegisteredColumn]:
    """The columns with a transformer's inputs instead of its outputs."""
    if not set(applied.outputs) <= set(columns):
        raise Inexpressible
    if len(applied.inputs) == len(applied.outputs):
        before = dict(zip(applied.outputs, applied.inputs, strict=True))
        return [before.get(column, column) for column in columns]
    start = columns.index(applied.outputs[0])
    end = start + len(applied.outputs)
    if columns[start:end] != applied.outputs:
        raise Inexpressible
    return [*columns[:start], *applied.inputs, *columns[end:]]


def _transformed(transformer: Transformer, columns: Sequence[RegisteredColumn]) -> Any:
    """The answer of the saved transformer, which is the one that a translation gets."""
    import pandas

    assert transformer.place
    sample = transformer.received
    texts = {column for column, values in zip(columns, sample.columns, strict=False) if values.dtype == object}
    cells = [_with_nan(column.texts) if column in texts else column.values for column in columns]
    frame = pandas.DataFrame(dict(zip(sample.names or range(len(cells)), cells, strict=True)))
    fitted = _load(transformer.place)

    def transform(rows: Any) -> Any:
        return fitted.transform(rows if sample.names else rows.to_numpy().reshape(-1, *sample.shape))

    try:
        table = transform(frame)
    except (ValueError, TypeError):  # the program has dropped some rows; another row takes their places
        is_usual = np.all([_is_usual(*pair) for pair in zip(columns, sample.columns, strict=True)], axis=0)
        table = transform(frame.iloc[np.where(is_usual, frame.index, is_usual.argmax())])
    if hasattr(table, "tocsc"):
        return table.tocsc()
    return table if table.ndim == 2 else np.reshape(table, (-1, 1))


def _is_usual(column: RegisteredColumn, sampled: np.ndarray) -> np.ndarray:
    """Whether each row is free of missing values and categories that a transformer has not seen."""
    if sampled.dtype == object and len(set(sampled)) < len(sampled) / 2:
        return np.isin(*column.codes(sampled))
    return np.asarray(~matching.is_missing(column.values) | matching.is_missing(sampled).any())


def _with_nan(texts: np.ndarray) -> np.ndarray:
    return np.array([np.nan if text in matching.MISSING else text for text in texts], object)


def _load(place: SaveLocation) -> Any:
    """Load a saved transformer. That can run code, but this is the sandbox of the program that wrote the file."""
    if format_of(place.path) is Format.SKOPS:
        from skops import io

        content = io.load(place.path, trusted=io.get_untrusted_types(file=place.path))
    else:
        import joblib

        content = joblib.load(place.path)
    return reduce(operator.getitem, place.key, content)
