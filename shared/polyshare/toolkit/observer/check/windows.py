"""Describes a model whose training inputs were *windows*: runs of consecutive rows of a registered table.

The description gets the window's length, columns and scaling, and the distance to its targets.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Any

import numpy as np

from polyshare.toolkit.data.public_reading import public_reading
from polyshare.toolkit.data.report import counted
from polyshare.toolkit.observer.check import prepared, quantities, scales, target, ties
from polyshare.toolkit.observer.check.matching import EMPTY, RegisteredColumn
from polyshare.toolkit.observer.check.outcome import CheckOutcome, bounds_of
from polyshare.toolkit.observer.check.registered import RawTable, RegisteredData
from polyshare.toolkit.observer.check.series import RawSeries
from polyshare.toolkit.observer.check.window_search import FoundWindows, WindowSearch
from polyshare.toolkit.observer.notes import SavedModel, Transformer
from polyshare.toolkit.observer.sample import MAX_WIDTH, Sample, spread

_ARRAYS = "the model takes arrays of consecutive rows, which polyshare doesn't cut for it"
_DROPPED = "the program left out {} before it cut its windows, and changed nothing else"
_MIN_WINDOWS = 16  # fewer can be whole recordings that happen to have the same length
_FARTHEST = 2000  # rows from a window to its target
_MAX_ROWS = 2_000_000  # of the windows that show the machine and the time


def check(
    model: SavedModel, sample: Sample, table: RawTable, transformers: list[Transformer], data: RegisteredData
) -> CheckOutcome | None:
    """The outcome, if the model's inputs are windows of this table. A model with named inputs keeps taking those."""
    has_texts = any(values.dtype == object for values in sample.columns)
    if table.is_array or len(table.columns) > MAX_WIDTH or sample.names or has_texts:
        return None
    series = RawSeries(table)
    found = WindowSearch(sample, series, transformers, is_complete=data.is_complete).find()
    if found is None:
        return None
    if found.doubt:
        return CheckOutcome.in_doubt(f'{found.doubt.value}; state them in "columns", with "window" and any "steps"')
    outcome = _matched(found, table, is_complete=data.is_complete)
    bare = prepared.describe([sample], table, is_complete=True) if outcome.used else CheckOutcome.of("unknown", _ARRAYS)
    has_several_lengths = any("sizes" in one for one in model.signature.get("inputs", ()))
    if has_several_lengths or found.count < _MIN_WINDOWS:
        target.add(bare, model, table.columns, data.columns, transformers)
        if bare.target and bare.target["form"] != "column":
            quantities.add(bare, model, table.columns, transformers, None)
        target.add_inverse(bare, model, transformers)
        return bare
    if outcome.used:
        outcome.signature["steps"] = [_step(found) if model.is_network else _step(found) | _rounding(outcome.used)]
        outcome.before_steps = partial(_raw_windows, found)
    outcome.without_steps = bare.preprocessing
    ahead = _add_target(outcome, model, found, table, transformers)
    target.add_inverse(outcome, model, transformers)

    starts = spread(found.starts[found.starts >= 0], _MAX_ROWS // found.rows)
    rows = found.order.rows[starts[:, np.newaxis] + np.arange(found.rows)]
    if len(rows):
        ties.add(outcome, found.tied, [one.column for one in found.columns], table, rows[0, 0])
    dropped = series.dropped(found.order, rows, outcome.signature["columns"])
    if dropped and not _predicts_dropped_rows(model, found, series, rows):
        outcome.preprocessing |= {"takes": "prepared", "reason": _DROPPED.format(dropped)}
    keys, timing = series.described(found.order, rows, [*outcome.signature["columns"], *_labels(outcome)])
    if keys:
        outcome.signature["series"] = keys
    outcome.signature["reading"] = public_reading(outcome.signature, [*outcome.signature["columns"], *_labels(outcome)])
    takes_missing = any(np.isnan(values).any() for values in sample.columns)
    fields = {"by_column": found.by_column, "ahead": ahead, **timing, "takes_missing": takes_missing}
    outcome.signature["window"] = {"rows": found.rows, **{name: value for name, value in fields.items() if value}}
    return outcome


def _matched(found: FoundWindows, table: RawTable, *, is_complete: bool) -> CheckOutcome:
    used = scales.scalers_of(found.columns)
    reason = f"{counted(found.count, 'different window')} that the model received equal {found.rows} consecutive rows"
    if used:
        reason += f" after {', '.join(dict.fromkeys(scaler.kind for scaler in used))}"
    if not is_complete:
        reason += ", but the data are too large to check all"
    columns = [{"name": one.column.name, "bounds": bounds_of(one.column.values)} for one in found.columns]
    outcome = CheckOutcome.of("raw" if is_complete else "unknown", reason, columns=columns)
    outcome.used = used
    outcome.signature["columns"] = [one.column.name for one in found.columns]
    outcome.signature["reading"] = {"columns": [one.name for one in table.columns], "header": table.has_header}
    if units := table.units(outcome.signature["columns"]):
        outcome.signature["reading"]["below_header"] = units
    return outcome


def _step(found: FoundWindows) -> dict[str, Any]:
    """The scaling step: a mean and a std for each column, or for each value if the program scaled whole windows."""
    rows = found.rows if any(np.ndim(one.mean) for one in found.columns) else 1
    step = {}
    for name in ("mean", "std"):
        by_column = np.array([np.broadcast_to(getattr(one, name), rows) for one in found.columns])
        step[name] = (by_column if found.by_column else by_column.T).ravel().tolist()
    return step


def _raw_windows(found: FoundWindows, sample: Sample) -> tuple[np.ndarray, dict[str, np.ndarray]]:
    """Implements `CheckOutcome.before_steps`. Windows with other values than registered ones are left out."""
    windows = sample.as_array().astype(np.float64, order="C")
    is_found = np.ones(len(windows), bool)
    for channel, scaled in zip(_channels(found, windows), found.columns, strict=True):
        values = scaled.unscaled(channel, np.arange(found.rows))
        is_found &= scaled.rounded.contains(values).all(1)
        channel[:] = scaled.nearest(values)
    return np.flatnonzero(is_found), {"tensor/0": windows[is_found]}


def _predicts_dropped_rows(model: SavedModel, found: FoundWindows, series: RawSeries, rows: np.ndarray) -> bool:
    """Whether the program also predicted rows that it left out of the training.

    An outlier detector learns only from normal rows, but answers all. `rows` has the rows of the training's windows.
    """
    scaled = max(found.columns, key=lambda one: len(np.unique(one.column.values)))
    at = found.columns.index(scaled)
    is_kept = np.isin(np.arange(len(scaled.column.values)), found.order.rows)
    for flag in series.flags(found.order, rows):
        is_kept &= flag.values == flag.values[rows[0, 0]]
    only_dropped = np.setdiff1d(scaled.column.values[~is_kept], scaled.column.values[is_kept])
    for answered in model.answered:
        windows = _raw_windows(found, answered.inputs[0])[1]["tensor/0"]
        if np.isin(_channels(found, windows)[at], only_dropped).any():
            return True
    return False


def _channels(found: FoundWindows, windows: np.ndarray) -> np.ndarray:
    """A view with the values of each column, for each window and each of its rows."""
    if found.by_column:
        return windows.reshape(-1, len(found.columns), found.rows).transpose(1, 0, 2)
    return windows.reshape(-1, found.rows, len(found.columns)).transpose(2, 0, 1)


def _rounding(scalers: list[Transformer]) -> dict[str, str]:
    kind = scalers[0].kind
    return {"float32": kind} if all(one.kind == kind and one.received.is_float32 for one in scalers) else {}


def _add_target(
    outcome: CheckOutcome, model: SavedModel, found: FoundWindows, table: RawTable, transformers: list[Transformer]
) -> list[int]:
    """Describe the answers. Returns the distances from a window's last row to its targets, if they are known."""
    if model.received.target is None:
        return []
    located = quantities.Located(found.order.rows, found.ends, _FARTHEST)
    ahead = quantities.add(outcome, model, table.columns, transformers, located)
    if ahead is not None:
        return ahead
    ahead = _add_labels(outcome, model, found, table, transformers)
    has_fractions = any(y.dtype.kind == "f" and np.any(y % 1) for y in model.received.target.columns)
    if has_fractions and not ahead:
        outcome.target = {"form": "computed"}
    return ahead


def _add_labels(
    outcome: CheckOutcome, model: SavedModel, found: FoundWindows, table: RawTable, transformers: list[Transformer]
) -> list[int]:
    """Find the column of the classes. Returns its distance from a window's last row in a list, or an empty list.

    It tries the label of each window's last row, then that of the next row, and then only windows with one label.
    """
    assert model.received.target
    ends = found.ends
    others = [column for column in table.columns if column.name not in outcome.signature["columns"]]
    is_known = (ends >= 0) & (ends + 1 < len(found.order.rows))
    for steps, is_compared in ((0, is_known), (1, is_known), (0, is_known & _are_calm(found, others))):
        windows = np.flatnonzero(is_compared)
        rows = found.order.rows[ends[windows] + steps]
        cells = [_in_rows(column, rows) for column in (table.columns if steps else others)]
        own = replace(model, received=replace(model.received, target=model.received.target.take(windows)))
        if not (len(windows) and cells):
            continue
        outcome.target = None
        target.add(outcome, own, cells, [], transformers, EMPTY.tied(windows, windows))
        if _labels(outcome):
            return [steps]
    return []


def _labels(outcome: CheckOutcome) -> list[str]:
    """The columns from which the targets are known to come."""
    found = outcome.signature.get("target") or (outcome.target or {}).get("column") or []
    return [found] if isinstance(found, str) else found


def _are_calm(found: FoundWindows, columns: list[RegisteredColumn]) -> np.ndarray:
    """For each window, whether no column of labels changes in it. Else many programs take the most frequent label."""
    is_calm = np.ones(len(found.starts), bool)
    for column in columns:
        values = column.values[found.order.rows]
        changes = np.cumsum(np.r_[False, values[1:] != values[:-1]])
        if changes[-1] * found.rows <= len(values):
            is_calm &= changes[found.starts] == changes[found.starts + found.rows - 1]
    return is_calm


def _in_rows(column: RegisteredColumn, rows: np.ndarray) -> RegisteredColumn:
    return RegisteredColumn(
        column.name, partial(column.values.take, rows), lambda: column.texts[rows], rounding=column.rounding
    )
