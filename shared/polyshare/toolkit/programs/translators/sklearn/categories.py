"""The values of a model's column in their two forms: as the model's user passes them, and as the ONNX file takes them.

The ONNX file takes numbers and booleans as they are, and all other categories as texts.
"""

from __future__ import annotations

import datetime
import decimal
import numbers
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any

import numpy as np
import pandas as pd

MISSING = ""  # a missing text, in the ONNX file as in a CSV file
EMPTY = '""'  # the empty text, in a column where it differs from a missing value
# The words that pandas.read_csv takes for a missing value.
_NO_VALUE = (
    "#N/A", "#N/A N/A", "#NA", "-1.#IND", "-1.#QNAN", "-NaN", "-nan", "1.#IND", "1.#QNAN", "<NA>", "N/A", "NA", "NULL",
    "NaN", "None", "n/a", "nan", "null",
)  # fmt: skip
_DATES = (datetime.date, np.datetime64, pd.Period)
_LARGEST_EXACT = 2**53  # float64 has all integers up to it


@dataclass(frozen=True)
class FittedCategories:
    """What a fitted model knows about the values of a column."""

    seen: Sequence[Any] = ()  # in training, including missing values
    filled: Sequence[Any] = ()  # the kinds of missing values that imputers replace
    coded: Sequence[Any] = ()  # the pandas categories, in the order of their codes
    replaced: Sequence[Any] = ()  # the other values that imputers replace, such as -1
    is_closed: bool = False  # whether an encoder raises an error for any further value

    def __add__(self, other: FittedCategories) -> FittedCategories:
        return FittedCategories(
            [*self.seen, *other.seen],
            [*self.filled, *other.filled],
            self.coded or other.coded,
            [*self.replaced, *other.replaced],
            self.is_closed or other.is_closed,
        )

    def allowed(self) -> list[str | float | None] | None:
        """The only values that the model takes, as the ONNX file gets them, with None for NaN. None if it takes any."""
        if not self.is_closed:
            return None
        values = [*self.known, *self.replaced, *([np.nan] if self.takes_gaps else [])]
        if self.dtype == "string":
            return list(map(self.text, values))
        return [None if is_missing(value) else float(value) for value in values]

    @cached_property
    def known(self) -> list[Any]:
        """The different values, without missing ones."""
        return list(dict.fromkeys(one for one in (*self.seen, *self.coded) if not is_missing(one)))

    @cached_property
    def gaps(self) -> dict[str, Any]:
        """The missing values that the model has as categories, by their names."""
        return {missing_name(one): one for one in self.seen if is_missing(one)}

    @property
    def takes_gaps(self) -> bool:
        """Whether the model is prepared for missing values."""
        return bool(self.gaps or self.filled or self.coded)

    @cached_property
    def missing(self) -> Any:
        """The value that stood for a missing one in training, such as NaN, None or the empty text."""
        for one in (*self.gaps.values(), *self.filled):
            return one
        if not self.coded and "" in map(str, self.known):
            return ""
        return np.nan

    @cached_property
    def are_dates(self) -> bool:
        return bool(self.known) and all(isinstance(one, _DATES) for one in self.known)

    @property
    def are_float32(self) -> bool:
        """Whether the categories are float32. Inputs must then be rounded to match: 0.1 differs between the types."""
        return bool(self.known) and all(isinstance(one, np.float32) for one in self.known)

    @cached_property
    def dtype(self) -> str | None:
        """The type of the ONNX input; None for floating-point numbers, which can be missing."""
        if not all(map(_is_number, self.known)):
            return "string"
        if self.takes_gaps or not self.known:
            return None
        if all(isinstance(one, bool | np.bool_) for one in self.known):
            return "bool"
        return "int64" if all(isinstance(one, numbers.Integral) for one in self.known) else None

    @cached_property
    def zone(self) -> str:
        """The name or the offset of the dates' time zone; empty unless they all have the same one."""
        found = set(map(_zone_of, self.known))
        return found.pop() if len(found) == 1 else ""

    def text(self, value: Any) -> str:
        """A value as the ONNX file takes it. Dates have the form of ISO 8601, in UTC if they have a time zone."""
        if is_missing(value):
            return MISSING
        if isinstance(value, _DATES) and self.are_dates:
            moment = pd.Timestamp(value.start_time if isinstance(value, pd.Period) else value)
            naive = moment.tz_convert(None) if moment.tzinfo else moment
            return str(naive.floor("us").isoformat(" ")).removesuffix(" 00:00:00")
        if str(value) == "" and is_missing(self.missing):
            return EMPTY
        return str(value)

    def spellings(self) -> dict[str, str]:
        """The texts that cells of a CSV file stand for, where these differ from the cells."""
        known = set(map(self.text, self.known))
        found = {text.lstrip(" "): text for text in sorted(known)}  # parsers can skip the spaces after a separator
        found = dict.fromkeys(_NO_VALUE, MISSING) | found
        return {cell: text for cell, text in found.items() if cell and cell not in known}

    def native(self, array: np.ndarray) -> Any:
        """A column of the ONNX file's input as a pandas.Series with the values and the type of the training data."""
        if array.dtype.kind == "U":
            series = self._of_texts(array.tolist())
        elif self.are_float32:
            series = pd.Series(array.astype(np.float32).astype(np.float64))
        elif all(isinstance(one, np.number | np.bool_) for one in self.seen) and not self.coded:
            series = pd.Series(array)
        else:
            series = self._of_numbers(array.tolist())
        if self.coded:
            codes = pd.Index(self.coded, dtype=object).get_indexer(series)
            return pd.Series(pd.Categorical.from_codes(codes, categories=list(self.coded)))
        return series

    def _of_texts(self, texts: list[str]) -> Any:
        if not self.known:  # free text
            return pd.Series(texts, dtype=object)
        values = {self.text(one): one for one in ("", *self.known)} | {MISSING: self.missing}
        unknown = pd.Timestamp if self.are_dates else str
        series = pd.Series([values[text] if text in values else unknown(text) for text in texts], dtype=object)
        if self.are_dates and isinstance(self.known[0], np.datetime64):
            return pd.to_datetime(series)
        return series

    def _of_numbers(self, given: Iterable[float]) -> Any:
        values = {float(one): one for one in self.known}
        return pd.Series([self.missing if is_missing(one) else values.get(one, one) for one in given], dtype=object)


def is_missing(value: Any) -> bool:
    """Whether a value is None, NaN, NaT or pandas.NA."""
    return bool(pd.isna(value))


def missing_name(value: Any) -> str:
    """The usual name of a missing value."""
    return "NaN" if isinstance(value, float | np.floating) else str(value)


def is_duration(value: Any) -> bool:
    return isinstance(value, datetime.timedelta | np.timedelta64)


def _is_number(value: Any) -> bool:
    """Whether a floating-point input can carry a value."""
    if isinstance(value, numbers.Integral) and not is_duration(value):
        return abs(int(value)) <= _LARGEST_EXACT
    return isinstance(value, float | np.floating | np.bool_ | decimal.Decimal)


def _zone_of(value: Any) -> str:
    """Europe/Vienna or +0100; empty for a value without a zone."""
    if getattr(value, "tzinfo", None) is None:
        return ""
    name = getattr(value.tzinfo, "key", None) or getattr(value.tzinfo, "zone", None)  # of zoneinfo, of pytz
    return str(name) if name not in (None, "UTC") else f"{value:%z}"
