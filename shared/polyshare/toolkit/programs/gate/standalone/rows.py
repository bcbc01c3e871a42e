"""Makes up rows on which standalone.onnx is compared with polyshare's predictor.

The values come from the model's rules for its columns, which its certificate shows anyway. No cell comes from a
dataset.
"""

from __future__ import annotations

import itertools

import numpy as np

from polyshare.toolkit.data import raw_columns
from polyshare.toolkit.data.raw_columns import Cells, RawColumn
from polyshare.toolkit.programs.gate.standalone.model import StandalonePlan

_DAY = 86_400  # seconds
_START = 20_000 * _DAY  # of readings, in 2024
_STRIDE = 0.618  # spreads the rows evenly over a range
_WORDS = 4  # in a text
_EDGE_COLUMNS = 12
_DATES = (
    "", "2024-02-29", "2023-02-29", "2024-04-31", "1999-12-31T23:59:59.5", "2031-03-30 02:30", "2025-01-01T00:30Z",
    "2024-07-31T23:30:00-04:00", "2024-10-27T02:30+01:00", "31.01.2024", "1970-01-01 00:00:05",
)  # fmt: skip
_EDGES = {
    "number": (np.nan, 0, -1, 1e6, -999, np.inf),
    "text": ("", "Ünknown WORDS, 12 µm²"),
    "date": _DATES,
    "datetime": _DATES,
    "time": ("", "00:00", "23:59:59.5", "25:00"),
}


def ordinary(plan: StandalonePlan, count: int) -> Cells:
    """Rows that the model should answer. The readings of a window follow each other at the training's interval."""
    window = plan.conversion.window
    found = {}
    for at, column in enumerate(plan.columns):
        shares = (np.arange(count) + at) * _STRIDE % 1
        if window and column.name in window.time:
            times = _START + np.arange(count) * (window.interval or 1.0)
            found[column.name] = times - _START if column.kind == "number" else raw_columns.written(times, column.kind)
        elif column.kind == "number":
            found[column.name] = _numbers(plan, column, at, shares)
        else:
            found[column.name] = _strings(column, shares)
    return found


def at_edges(plan: StandalonePlan, *, unknown: bool) -> Cells:
    """Ordinary rows, some of which have one unusual cell. For a model of windows, a whole window fits between two such.

    `unknown` selects the columns with categories, and otherwise the rest. They are tested apart, because some models
    fail for the whole batch if one category is unknown.
    """
    window = plan.conversion.window
    distance = window.rows + 1 if window else 1
    columns = [column for column in plan.columns if bool(column.categories) == unknown]
    chosen = columns[:: len(columns) // _EDGE_COLUMNS + 1][: 2 if window else None]
    edges = [(column.name, cell) for column in chosen for cell in _edges(column)]
    found = ordinary(plan, distance * (len(edges) + 1))
    for row, (name, cell) in zip(itertools.count(distance, distance), edges):
        found[name][row] = cell
    return found


def _edges(column: RawColumn) -> tuple[object, ...]:
    if column.kind == "category":
        first = column.categories[0]
        return "", "NA", "an unknown category", first.upper(), first.swapcase(), f" {first} "
    words = " ".join(feature.get("word", "") for feature in column.features[-_WORDS:])
    repeated = (f"{words.upper()}; {words.title()}",) if words.strip() else ()
    return *_EDGES[column.kind], *repeated


def _numbers(plan: StandalonePlan, column: RawColumn, at: int, shares: np.ndarray) -> np.ndarray:
    wanted, feature = column.input or plan.conversion.inputs[0], column.features[0]
    constant = plan.tied.get(column.name)
    by_column = plan.rules.get("allowed", {}).get(wanted["name"])
    allowed = by_column[column.positions[0] if column.positions else 0] if by_column else None
    if allowed and allowed[0] is not None:
        constant = allowed[0]
    span = feature.get("bounds") or feature.get("clock")
    if constant is not None:
        return np.full(len(shares), constant, float)
    if span and wanted["name"] not in plan.rules.get("codes", {}):
        values = np.round(span[0] + shares * (span[1] - span[0]), 4)
        return values if wanted["dtype"].startswith("float") else np.round(values)
    valid = plan.rules.get("valid_values", {}).get(wanted["name"]) or [0]
    position = column.positions[0] if column.positions else at
    return np.full(len(shares), feature.get("missing", valid[position % len(valid)] or 0), float)


def _strings(column: RawColumn, shares: np.ndarray) -> np.ndarray:
    if column.categories:
        return np.array(column.categories, object)[(shares * len(column.categories)).astype(int)]
    if column.kind == "text":
        known = np.array([feature.get("word", "text") for feature in column.features])
        positions = np.outer(shares, range(1, _WORDS + 1)) % 1 * len(known)
        return np.array(list(map(" ".join, known[positions.astype(int)])), object)
    usual = column.features[0].get("missing", 0) // 1 * _DAY
    return raw_columns.written(np.round((usual + shares * 30 * _DAY) / 60) * 60, column.kind)
