"""Compares a model's inputs with those that it received in its training (the certificate's `preprocessing`)."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence

import numpy as np

from polyshare.toolkit.data import bounds, preprocessing, raw_values
from polyshare.toolkit.data.conversion import Values
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Refused, Unreadable
from polyshare.toolkit.data.rules import MOST_CATEGORIES, ObservedColumn, Rules
from polyshare.toolkit.data.windows import Window
from polyshare.toolkit.inference.tensors import Tensor

_OVERRIDE = "If they are prepared, pass --param prepared=true"
_ROUNDING = 1e-6  # of float32
_PIXEL_MARGIN = 0.5  # of the range of a network's pixels


class Received:
    """Only categories are checked for a model whose training was not observed."""

    def __init__(self, rules: Rules, inputs: Sequence[Tensor]) -> None:
        checked = rules.get("preprocessing") or {"takes": "unknown", "reason": ""}
        self._rules = rules
        self._codes = rules.get("codes") or {}
        self._takes_prepared = preprocessing.is_prepared(rules)
        is_in_doubt = any(checked["reason"] in warning for warning in checked.get("warnings", ()))
        self._doubt = checked["reason"] if is_in_doubt else ""
        self._steps = rules.get("image") or []
        self._refuses_images = checked.get("refuses_images", False)
        self._removed = checked.get("removed", [])
        self._apart = checked.get("apart", False)
        self._inputs, self._columns = _aligned(checked.get("columns", []), inputs)
        self._limits = np.array(list(map(bounds.limits, self._columns))).T
        if rules.get("encoding"):  # the reader reports far values, with their places
            self._limits = np.array([-np.inf, np.inf])
            if not self._takes_prepared:
                self._inputs = []
        guarded = list(enumerate(self._columns)) if self._takes_prepared else []
        self._filled = [at for at, column in guarded if column.get("filled")]
        self._changed = [at for at, column in guarded if column.get("raw") and column.get("bounds")]
        self._prepared = np.array([self._columns[at]["bounds"] for at in self._changed])
        self._raw = np.array([self._columns[at]["raw"] for at in self._changed])

    def check(self, file: str, feed: Mapping[str, np.ndarray], report: ReadingReport, *, is_prepared: bool) -> None:
        """Raises Refused for evidently raw rows, unless the caller says that they are prepared."""
        for name, columns in self._codes.items():
            _note_unknown_codes(f"{file}, input {name!r}", feed[name], columns, report)
        if self._removed and not is_prepared:
            self._refuse_raw_texts(file, feed)
        if not self._inputs:
            return
        arrays = [feed[name] for name in self._inputs]
        if len({array.shape[:1] for array in arrays}) != 1 or not all(array.ndim and array.size for array in arrays):
            return
        rows = np.hstack([array.reshape(len(array), -1) for array in arrays])
        if len(self._columns) not in (1, rows.shape[1]):  # the run will say so
            return
        if not is_prepared:
            self._refuse_raw(file, rows)
        is_far = (rows < self._limits[0]) | (rows > self._limits[1])
        if count := np.count_nonzero(is_far):
            name = self._name(int(is_far.any(0).argmax()))
            report.count(int(count), "value", " far outside the training's range", f"{file}, {name}", file)

    def explaining(self, batches: Iterator[Values]) -> Iterator[Values]:
        """Raw rows often have other columns than prepared ones. The reader's error then gets that cause."""
        try:
            yield from batches
        except Unreadable as error:
            if self._takes_prepared:
                raise Unreadable(f"{error}. {preprocessing.refusal('These may be raw rows', self._rules)}") from error
            if self._doubt:
                raise Unreadable(f"{error}. The model may not take raw rows: {self._doubt}") from error
            raise

    def check_image(self, file: str) -> None:
        if self._refuses_images:
            raise self._refusal(f"{file} has raw pixels")

    def check_pixels(self, file: str, array: np.ndarray) -> None:
        """Only image files go through the steps. Raises Refused for an array that evidently needs them."""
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
                f"Pass images, which get the preprocessing of the training, or prepare the pixels. {_OVERRIDE}"
            )

    def _refuse_raw_texts(self, file: str, feed: Mapping[str, np.ndarray]) -> None:
        texts = [str(text) for array in feed.values() if array.dtype.kind in "OU" for text in array.flat]
        for kind in self._removed:
            if any(map(re.compile(preprocessing.CHARACTERS[kind]).search, texts)):
                raise self._refusal(f"{file} has raw texts, with {kind}")

    def _refuse_raw(self, file: str, rows: np.ndarray) -> None:
        for at in self._filled:
            if np.isnan(rows[:, at]).any():
                raise self._refusal(f"{file} has missing values in {self._name(at)}")
        if self._changed:
            changed = rows if len(self._columns) == 1 else rows[:, self._changed]
            if raw_values.are_raw(changed, self._prepared, self._raw, apart=self._apart):
                raise self._refusal(f"{file} has raw values")

    def _refusal(self, subject: str) -> Refused:
        return Refused(f"{preprocessing.refusal(subject, self._rules)}. {_OVERRIDE}")

    def _name(self, at: int) -> str:
        name = self._columns[at % len(self._columns)].get("name")
        return f"column {name!r}" if name else f"value {at + 1} of a row"


class Tie:
    """Warns only of rows for which the tied columns matter. The certificate's own warning holds for all rows."""

    def __init__(self, rules: Rules, inputs: Sequence[Tensor]) -> None:
        checked = rules.get("preprocessing") or {"takes": "unknown", "reason": ""}
        tied = checked.get("tied", {})
        self.warning = preprocessing.tie(tied) if tied else ""
        self._inputs, columns = _aligned(checked.get("columns", []), inputs)
        self._width = len(columns)
        self._places = [at for at, column in enumerate(columns) if column.get("name") in tied]
        self._values = np.array([tied[columns[at]["name"]] for at in self._places], float)
        self._window = Window.of(rules, Options())

    def check(self, feed: Mapping[str, np.ndarray], report: ReadingReport) -> None:
        if self.warning and not self._have_their_values([np.atleast_1d(feed[name]) for name in self._inputs]):
            report.warn(self.warning)

    def _have_their_values(self, arrays: list[np.ndarray]) -> bool:
        if not self._places or len(set(map(len, arrays))) != 1 or not arrays[0].size:
            return False
        rows = np.hstack([array.reshape(len(array), -1) for array in arrays])
        if self._window and rows.shape[1] == self._window.rows * self._width:
            rows = self._window.readings_of(rows)
        return rows.shape[1] == self._width and np.allclose(rows[:, self._places], self._values, _ROUNDING, 0)


def _note_unknown_codes(place: str, rows: np.ndarray, columns: list[list[float]], report: ReadingReport) -> None:
    if rows.shape[1:] != (len(columns),):
        return
    for values, known in zip(rows.T, columns, strict=True):
        is_unknown = ~np.isin(values, np.array(known, rows.dtype)) & ~np.isnan(values)
        if len(known) < MOST_CATEGORIES and is_unknown.any():
            report.count(int(is_unknown.sum()), "unknown number", ", in no category", place, place)


def _aligned(columns: list[ObservedColumn], inputs: Sequence[Tensor]) -> tuple[list[str], list[ObservedColumn]]:
    """The inputs of numbers that the columns describe, and the columns in the order of their values."""
    numbers = [one for one in inputs if one.is_array and one.dtype != "string"]
    by_name = {column.get("name"): column for column in columns}
    if named := [one.name for one in numbers if one.name in by_name and one.width == 1]:
        return named, [by_name[name] for name in named]
    if len(columns) == 1:
        return [one.name for one in inputs[:1] if one in numbers], columns
    return [one.name for one in numbers if columns], columns
