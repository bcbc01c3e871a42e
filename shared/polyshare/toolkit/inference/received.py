"""Checks the inputs of a prediction against the inputs that the model received in its training.

The certificate's field `preprocessing` describes the training's inputs: their bounds, and whether they were raw data or
values that the training program had prepared.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

import numpy as np

from polyshare.toolkit.data import bounds, preprocessing
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Refused
from polyshare.toolkit.data.rules import MOST_CATEGORIES, ColumnRules, Rules
from polyshare.toolkit.inference.tensors import Tensor

Feed = Mapping[str, np.ndarray]
_DECLARE = "pass --param prepared=true"
_ROUNDING = 1e-6  # of float32
_PIXEL_MARGIN = 0.5  # of the range of a network's pixels


class InputCheck:
    """Reports unknown categories and values far outside the training's range, and refuses unprepared pixels.

    If the model's training was not observed, only categories are checked.
    """

    def __init__(self, rules: Rules, inputs: Sequence[Tensor]) -> None:
        preprocessing.check_stored(rules)
        checked = rules.get("preprocessing") or {"takes": "unknown", "reason": ""}
        self._refusal = preprocessing.refusal(rules) if preprocessing.needs_declaration(rules) else ""
        self._codes = rules.get("codes") or {}
        self._steps = rules.get("image") or []
        self._inputs, self._columns = _aligned(checked.get("columns", []), inputs)
        self._limits = np.array(list(map(bounds.usual_limits, self._columns))).T
        are_named = self._inputs == [column.get("name") for column in self._columns]
        if rules.get("encoding") or are_named:  # the loader reports far values, with their places
            self._inputs = []

    def check_declared(self, options: Options) -> None:
        """Raise Refused if the model needs the parameter `prepared`, and the caller has not set it.

        Raw and prepared values can look alike, so only the caller can tell them apart.
        """
        if self._refusal and not options.prepared:
            raise Refused(f"{self._refusal} {_DECLARE}")

    def check(self, file: str, feed: Mapping[str, np.ndarray], report: ReadingReport) -> None:
        for name, columns in self._codes.items():
            _note_unknown_codes(f"{file}, input {name!r}", feed[name], columns, report)
        arrays = [feed[name] for name in self._inputs]
        if len({array.shape[:1] for array in arrays}) != 1 or not all(array.ndim and array.size for array in arrays):
            return
        rows = np.hstack([array.reshape(len(array), -1) for array in arrays])
        if len(self._columns) not in (1, rows.shape[1]):  # ONNX Runtime will report the wrong shape
            return
        is_far = (rows < self._limits[0]) | (rows > self._limits[1])
        if count := np.count_nonzero(is_far):
            name = self._name(int(is_far.any(0).argmax()))
            report.count(int(count), "value", " far outside the training's range", f"{file}, {name}", file)

    def check_pixels(self, file: str, array: np.ndarray) -> None:
        """Raise Refused for an array of pixels that evidently lacks the preprocessing, which only image files get."""
        if not self._steps or array.dtype.kind not in "fiu" or not array.size:
            return
        low, high = preprocessing.pixel_range(self._steps)
        margin = _PIXEL_MARGIN * (high - low)
        lowest, highest = array.min(), array.max()
        are_bytes = lowest >= 0 and highest > high + margin
        are_shares = 0 <= lowest < highest <= 1 and (low, high) != (0, 1)
        if are_bytes or are_shares:
            raise Refused(
                f"{file} has pixels from {lowest:.3g} to {highest:.3g}, but the network takes {low:.3g} to {high:.3g}. "
                f"Pass images, which get the preprocessing of the training, or prepare the pixels and {_DECLARE}"
            )

    def _name(self, at: int) -> str:
        name = self._columns[at % len(self._columns)].get("name")
        return f"column {name!r}" if name else f"value {at + 1} of a row"


class Allowed:
    """The columns whose encoders refuse an unknown category. The ONNX file would give it another category's code."""

    def __init__(self, rules: Rules) -> None:
        self._columns = [
            (name, at, precision_of(values), set(_comparable(np.array(values), precision_of(values))))
            for name, columns in (rules.get("allowed") or {}).items()
            for at, values in enumerate(columns)
            if values
        ]

    def first_other(self, feed: Feed) -> tuple[str, int, int] | None:
        """The input, the row and the column of a value that the model refuses."""
        for name, at, precision, allowed in self._columns:
            has_column = feed[name].ndim == 2 and at < feed[name].shape[1]  # else ONNX Runtime reports the shape
            cells = _comparable(feed[name][:, at], precision) if has_column else []
            if not allowed.issuperset(cells):
                return name, next(row for row, cell in enumerate(cells) if cell not in allowed), at
        return None


def precision_of(categories: Sequence[str | float | None]) -> str:
    """The type in which cells are compared with these categories. Those with fractions may have passed float32."""
    if isinstance(categories[0], str):
        return "object"
    return "float32" if any(float(category or 0) % 1 for category in categories) else "float64"


def _comparable(cells: np.ndarray, precision: str) -> list[object]:
    """The cells as a list in this type. NaN becomes infinity, because NaN doesn't equal itself."""
    typed = cells.astype(precision)
    return list((typed if precision == "object" else np.nan_to_num(typed, nan=np.inf)).tolist())


class Tie:
    """Detects rows whose answer depends on *tied* columns.

    Columns are tied if they had the same constant value in the training, so that polyshare can't tell which input of
    the model each one is. Their order matters only if a row has other values in them, and the model reacts to these.
    """

    def __init__(self, rules: Rules, inputs: Sequence[Tensor]) -> None:
        checked = rules.get("preprocessing") or {"takes": "unknown", "reason": ""}
        tied = checked.get("tied", {})
        names, columns = _aligned(checked.get("columns", []), inputs)
        # `tied` maps each column to its constant. If a constant is unknown (None), no row can be checked.
        self._input = names[0] if len(names) == 1 and tied and None not in tied.values() else ""
        self.message = preprocessing.tie(tied) if self._input else ""
        self._values = np.array([tied.get(column.get("name", "")) for column in columns], float)  # NaN if not tied
        if window := rules.get("window"):  # the input joins several consecutive rows, so it repeats each column
            self._values = (np.repeat if window.get("by_column") else np.tile)(self._values, window["rows"])

    def first_affected(self, feed: Feed, outputs: Feed, run: Callable[[Feed], Feed]) -> int | None:
        """The first row whose answer depends on the order of the tied columns, or None.

        Some models, such as trees, ignore a column that was constant in their training. So this runs the model again
        with other values in the tied columns, and a row counts only if its answer changes.
        """
        given = feed.get(self._input)
        if given is None or given.size != len(given) * len(self._values):
            return None
        rows, is_tied = given.reshape(len(given), -1), ~np.isnan(self._values)
        is_changed = ~np.isclose(rows, self._values, _ROUNDING, 0)[:, is_tied].all(1)
        if not is_changed.any():
            return None
        largest = np.nan_to_num(np.abs(rows - self._values)[:, is_tied], nan=1).max(1, keepdims=True)
        is_affected = np.zeros(len(rows), bool)
        for change in (0, largest, -largest):
            other = np.where(is_tied, self._values + change, rows).astype(given.dtype).reshape(given.shape)
            for name, output in run({**feed, self._input: other}).items():
                is_affected |= ~_are_same(output, outputs[name]).reshape(len(rows), -1).all(1)
        return next(iter(np.flatnonzero(is_changed & is_affected).tolist()), None)


def _are_same(first: np.ndarray, second: np.ndarray) -> np.ndarray:
    return np.asarray(np.isclose(first, second, _ROUNDING, 0) if first.dtype.kind == "f" else first == second)


def _note_unknown_codes(place: str, rows: np.ndarray, columns: list[list[float]], report: ReadingReport) -> None:
    if rows.shape[1:] != (len(columns),):
        return
    for values, known in zip(rows.T, columns, strict=True):
        is_unknown = ~np.isin(values, np.array(known, rows.dtype)) & ~np.isnan(values)
        if len(known) < MOST_CATEGORIES and is_unknown.any():
            report.count(int(is_unknown.sum()), "unknown number", ", in no category", place, place)


def _aligned(columns: list[ColumnRules], inputs: Sequence[Tensor]) -> tuple[list[str], list[ColumnRules]]:
    """The inputs of numbers that the columns describe, and the columns in the order of their values."""
    numbers = [one for one in inputs if one.is_array and one.dtype != "string"]
    by_name = {column.get("name"): column for column in columns}
    if named := [one.name for one in numbers if one.name in by_name and one.width == 1]:
        return named, [by_name[name] for name in named]
    if len(columns) == 1:
        return [one.name for one in inputs[:1] if one in numbers], columns
    return [one.name for one in numbers if columns], columns
