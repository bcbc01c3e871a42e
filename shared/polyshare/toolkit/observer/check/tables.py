"""Finds out how a training program turned the registered tables or arrays into its model's inputs and targets.

The result has the columns and the preprocessing steps for the model's description. If no known steps explain the
inputs, the result says that the model takes prepared values.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Any

import numpy as np

from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.report import counted
from polyshare.toolkit.observer.check import prepared, quantities, steps, target, ties, windows
from polyshare.toolkit.observer.check.evidence import ColumnEvidence, Doubt, lacks_mixed_rows
from polyshare.toolkit.observer.check.matching import EMPTY, ColumnMatch, RegisteredColumn, may_have
from polyshare.toolkit.observer.check.outcome import CheckOutcome, bounds_of
from polyshare.toolkit.observer.check.registered import RawTable, RegisteredData
from polyshare.toolkit.observer.notes import SavedModel, Transformer
from polyshare.toolkit.observer.sample import MAX_WIDTH, Sample, positions
from polyshare.toolkit.observer.watch import session

_MAX_UNCHANGED = 64  # inputs that are searched for registered values


def check(
    model: SavedModel, samples: list[Sample], transformers: list[Transformer], data: RegisteredData
) -> CheckOutcome:
    sample = _as_one(samples)
    for table in data.tables:
        with suppress(steps.Inexpressible):
            outcome = _of_table(model, sample, table, transformers, data) if sample else None
            if outcome and (len(samples) == 1 or _are_named_inputs(samples, outcome)):
                return outcome
    for table in data.tables if len(samples) == 1 else ():
        if outcome := windows.check(model, samples[0], table, transformers, data):
            return outcome
    if model.is_network:  # other models have the names of their columns in their own files
        _withhold_computed_names(samples, data)
    nearest = prepared.nearest(samples, data.tables)
    outcome = prepared.describe(samples, nearest, is_complete=data.is_complete and not data.has_unread_table)
    unsaved = sorted({one.kind for one in transformers if not (one.place or one.classes or one.scale)})
    if unsaved and "removed" not in outcome.preprocessing:  # a model of texts contains its vectoriser
        outcome.preprocessing["reason"] += f"; the program fits {', '.join(unsaved)} without saving it"
    inputs = {name for one in samples for name in one.names or ()}
    for table in sorted(data.tables, key=lambda one: one is not nearest):  # the program may have joined them
        if not (nearest.is_array or table.is_array or outcome.target or "target" in outcome.signature):
            others = [column for column in table.columns if column.name not in inputs]
            rows = _rows_of_unchanged_columns(samples, table) if data.is_complete else None
            _add_target(outcome, model, others, transformers, data, rows)
    target.add_inverse(outcome, model, transformers)
    return outcome


def _rows_of_unchanged_columns(samples: list[Sample], table: RawTable) -> ColumnMatch | None:
    """Match the sampled rows by the columns that the program left unchanged; None unless these identify most rows.

    Programs seldom prepare all columns.
    """
    if len(samples) > 1 or len(table.columns) > MAX_WIDTH:
        return None
    rows = EMPTY
    for values in filter(target.is_quantity, samples[0].columns[:_MAX_UNCHANGED]):
        unchanged = (column for column in table.columns if may_have(column, values, is_complete=True))
        rows = next(filter(ColumnMatch.has_rows, (rows.extended(column, values) for column in unchanged)), rows)
    return rows if rows.columns and len(np.unique(rows.own)) > len(rows.own) / 2 else None


def _add_target(
    outcome: CheckOutcome,
    model: SavedModel,
    others: list[RegisteredColumn],
    transformers: list[Transformer],
    data: RegisteredData,
    rows: ColumnMatch | None,
) -> None:
    target.add(outcome, model, others, data.columns, transformers, rows if data.is_complete else None)
    if outcome.target and outcome.target["form"] != "column":
        quantities.add(outcome, model, others, transformers, _located(rows, model))


def _located(rows: ColumnMatch | None, model: SavedModel) -> quantities.Located | None:
    """The registered row of each sampled input; None if the rows or the targets are unknown.

    It is also None if equal inputs have different targets, as ratings do. Such inputs are not copies of one row.
    """
    targets = model.received.target
    if rows is None or targets is None:
        return None
    places = rows.places()
    known = [(place, y) for place, y in zip(places, targets.columns[0], strict=False) if place >= 0]
    if len(set(known)) > len(dict(known)):
        return None
    return quantities.Located(np.arange(len(rows.own)), places)


def _raw_rows(
    received: list[RegisteredColumn], raw: list[RegisteredColumn], sample: Sample
) -> tuple[np.ndarray, dict[str, np.ndarray]]:
    """Implements `CheckOutcome.before_steps`. The steps made the `received` columns from the `raw` ones."""
    match = EMPTY
    for at, values in zip(positions(sample.width), sample.columns, strict=True):
        match = match.extended(received[at], values)
    hashes, first = np.unique(match.own, return_index=True)
    places = np.searchsorted(hashes, match.sampled).clip(max=len(hashes) - 1)
    is_found = hashes[places] == match.sampled
    if sample.width > MAX_WIDTH:  # only some values were compared
        is_found &= match.places() >= 0
    rows = first[places[is_found]]
    return np.flatnonzero(is_found), {f"column/{column.name}": column.values[rows] for column in raw}


def _withhold_computed_names(samples: list[Sample], data: RegisteredData) -> None:
    """Blank the column names that are neither registered nor in the program's source.

    A name such as `owner_Ada`, from get_dummies, contains a value of the data.
    """
    registered = {key(column.name) for column in data.columns}
    source = session.source_text()
    for sample in samples:
        if sample.names:
            sample.names = [name if key(name) in registered or name in source else "" for name in sample.names]


def _as_one(samples: list[Sample]) -> Sample | None:
    """The samples of a model's inputs as one table; None if there are several, and not each is one named column."""
    if len(samples) == 1:
        return samples[0]
    if not all(sample.names and sample.width == 1 for sample in samples):
        return None
    joined = Sample(samples[0].values, (len(samples),), [name for sample in samples for name in sample.names or ()])
    joined.columns = [sample.columns[0] for sample in samples]
    return joined


def _are_named_inputs(samples: list[Sample], outcome: CheckOutcome) -> bool:
    """Whether each of several inputs takes the raw column of its name."""
    names = [column["name"] for column in outcome.signature.get("columns", ())]
    own = [name for sample in samples for name in sample.names or ()]
    return "steps" not in outcome.signature and list(map(key, names)) == list(map(key, own))


def _can_be_step(transformer: Transformer, model: SavedModel) -> bool:
    """Whether a transformer can be part of the description: any scaler, or a saved one unless the model is a network.

    Of the transformers that the program didn't save, only the numbers of scalers may be published.
    """
    return transformer.scale is not None or (transformer.place is not None and not model.is_network)


def _of_table(
    model: SavedModel,
    sample: Sample,
    table: RawTable,
    transformers: list[Transformer],
    data: RegisteredData,
) -> CheckOutcome | None:
    """The outcome, if the model's inputs come from this table. Raises Inexpressible."""
    derived = steps.Derived(table.columns, target.of(model), is_complete=data.is_complete)
    for transformer in transformers:
        if _can_be_step(transformer, model):
            derived.apply(transformer)
    found = derived.find(sample)
    if found is None:
        return None
    match = found.match
    plan = derived.plan(match.columns)
    has_guessed_step = any(applied.doubt is Doubt.COLUMNS for applied in plan.used)
    if found.doubt is Doubt.COLUMNS or (has_guessed_step and not lacks_mixed_rows(sample, match)):
        return CheckOutcome.in_doubt(f'{Doubt.COLUMNS.value}; state them in "columns", with any "steps"')
    received = dict(zip(match.columns, sample.columns, strict=False))
    for applied in plan.used:
        received.update(zip(applied.inputs, applied.transformer.received.columns, strict=False))
    outcome = _matched(plan, received, found, is_complete=data.is_complete)
    ties.add(outcome, derived.tied(sample, match), plan.columns, table, match.first_place())
    if _needs_columns(model, sample, table, plan):
        texts = {column for column, values in received.items() if values.dtype == object}
        outcome.signature["columns"] = [
            {"name": column.name, "dtype": "string" if column in texts else "float64"} for column in plan.columns
        ]
    if not (table.has_header or table.is_array) and len(table.columns) > len(plan.columns):
        own_names = None if "columns" in outcome.signature else sample.names
        outcome.signature["reading"] = _places(table, dict(zip(plan.columns, own_names or (), strict=False)))
    if units := table.units([column.name for column in plan.columns]):
        outcome.signature.setdefault("reading", {})["below_header"] = units
    if plan.steps:
        outcome.signature["steps"] = [steps.as_one_scale(plan)] if model.is_network else plan.steps
        if model.received.is_sparse is not None:
            outcome.signature["sparse"] = model.received.is_sparse
        outcome.without_steps = prepared.describe([sample], RawTable(plan.columns), is_complete=True).preprocessing
        outcome.before_steps = partial(_raw_rows, match.columns, plan.columns)
    if not table.is_array:
        inputs = set(plan.columns)
        others = [column for column in table.columns if column not in inputs]
        _add_target(outcome, model, others, transformers, data, match)
        target.add_inverse(outcome, model, [one for one in transformers if one.received.width != len(plan.columns)])
    return outcome


def _places(table: RawTable, own_names: dict[RegisteredColumn, str]) -> dict[str, Any]:
    """The description's field `reading`, which locates a model's columns in a wider table without a header."""
    return {"columns": [own_names.get(column, column.name) for column in table.columns], "header": bool(own_names)}


def _matched(
    plan: steps.StepsPlan, received: dict[RegisteredColumn, np.ndarray], found: ColumnEvidence, *, is_complete: bool
) -> CheckOutcome:
    """The outcome for inputs that were found among the registered rows.

    `received` has the values that the model or a step got from each column.
    """
    kinds = dict.fromkeys(applied.transformer.kind for applied in plan.used)
    after = f" after {', '.join(kinds)}" if kinds else ""
    columns: Sequence[dict[str, Any]] = []
    if len(plan.columns) <= MAX_WIDTH:
        columns = [
            {"name": one.name, "bounds": bounds_of(one.values), "filled": one.has_unseen_gaps(received[one])}
            for one in plan.columns
        ]
    if found.doubt is Doubt.VALUES:
        outcome = CheckOutcome.in_doubt(
            f'{found.doubt.value}; if it takes raw ones, state its "columns"', columns=columns
        )
    elif found.doubt:
        outcome = CheckOutcome.of("unknown", found.doubt.value, columns=columns)
    elif is_complete:
        rows = counted(len(np.unique(found.match.sampled)), "different row")
        outcome = CheckOutcome.of(
            "raw", f"{rows} that the model received equal registered rows{after}", columns=columns
        )
    else:
        reason = f"some rows that the model received equal registered rows{after}, but the data are too large to check"
        outcome = CheckOutcome.of("unknown", reason, columns=columns)
    outcome.used = [applied.fitted for applied in plan.used]
    return outcome


def _needs_columns(model: SavedModel, sample: Sample, table: RawTable, plan: steps.StepsPlan) -> bool:
    """Whether the description must name the columns, because the model's own names or order don't lead to them."""
    if table.is_array:
        return plan.columns != table.columns or any("columns" in step for step in plan.steps)
    if plan.steps or model.is_network or not sample.names:
        return True
    names = [column.name for column in plan.columns]
    if table.has_header:
        return list(map(key, names)) != list(map(key, sample.names))
    return names != sorted(names, key=int)
