"""Finds the category that a cell stands for, whatever its spelling or its type."""

from __future__ import annotations

import decimal
import re
from collections.abc import Callable, Hashable, Sequence

from polyshare.toolkit.data.cells import words
from polyshare.toolkit.data.table import as_text

UNKNOWN = -1
# The texts that pandas.read_csv turns into NaN.
LOST_BY_PANDAS = frozenset((
    "#N/A", "#N/A N/A", "#NA", "-1.#IND", "-1.#QNAN", "-NaN", "-nan", "1.#IND", "1.#QNAN", "<NA>", "N/A", "NA", "NULL",
    "NaN", "None", "n/a", "nan", "null",
))  # fmt: skip
_NUMBER = re.compile(r"[-+]?(\d{1,40}\.?\d{0,40}|\.\d{1,40})(e[-+]?\d{1,3})?", re.ASCII | re.IGNORECASE)
_TRUTHS = {"false": 0, "true": 1}
_AT_MIDNIGHT = re.compile(r"(\d{4}-\d\d-\d\d)([T ]00:00:00(\.0+)?)?", re.ASCII)


class Categories:
    """The categories of a column."""

    def __init__(self, known: Sequence[str]) -> None:
        self._exact = {text: position for position, text in enumerate(known)}
        self._by_spelling = _positions(known, words.fold)
        self._by_value = _positions(known, _value)  # empty if all are words
        self._by_truth = words.truth_positions(known)

    def __contains__(self, text: str) -> bool:
        return text in self._exact

    def position(self, text: str) -> int:
        """The position of this text, of its only other spelling, or of its only other type; else UNKNOWN."""
        if text in self._exact:
            return self._exact[text]
        found = self._by_spelling.get(words.fold(text))
        return self.position_of_value(text) if found is None else found

    def position_of_value(self, text: str) -> int:
        """The position of the category that a program has read as a value, and written as this text.

        pandas reads 007 as 7, and as 7.0 if the column has a gap; a database reads yes as true.
        But no program writes 1.10 for 1.1.
        """
        value = _value(text) if self._by_value else None
        if value not in self._by_value:
            return self._by_truth.get(text.lower(), UNKNOWN)
        if isinstance(value, decimal.Decimal) and text not in _written_by_programs(value):
            return UNKNOWN
        return self._by_value[value]


def spellings_of_value(text: str) -> tuple[str, ...]:
    """The ways in which programs write the number, the truth value or the day that a text spells."""
    value = words.TRUTHS.get(text.lower(), _value(text))
    if value is None:
        return ()
    if isinstance(value, str):
        return value, f"{value} 00:00:00", f"{value}T00:00:00"
    cases = (str, str.upper, str.capitalize)
    truths = [case(word) for word, own in words.TRUTHS.items() if own == value for case in cases]
    return *_written_by_programs(decimal.Decimal(value)), *truths


def _positions(known: Sequence[str], key: Callable[[str], Hashable]) -> dict[Hashable, int]:
    """Maps the `key` of each category to the category's position; to UNKNOWN if several categories share the key."""
    found: dict[Hashable, int] = {}
    for position, text in enumerate(known):
        if (own := key(text)) is not None:
            found[own] = UNKNOWN if own in found else position
    return found


def _value(text: str) -> decimal.Decimal | int | str | None:
    """The number, the truth value or the day that a text spells."""
    if _NUMBER.fullmatch(text):
        return decimal.Decimal(text)
    if day := _AT_MIDNIGHT.fullmatch(text):
        return day[1]
    return _TRUTHS.get(text.lower())


def _written_by_programs(number: decimal.Decimal) -> tuple[str, ...]:
    return f"{number.normalize():f}", str(float(number)), as_text(float(number))
