"""Recognises the rows of units between a logger's header and its data, and compares them with the training's.

Such a row can also state each column's format, or how each value was aggregated.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from polyshare.toolkit.data import units
from polyshare.toolkit.data.cells import words
from polyshare.toolkit.data.decisions import by_key
from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import Unreadable

UnitRow = Mapping[str, str]  # the texts by column
_FORMAT = re.compile(r"\d+[sndSND]|[AIFE]\d+(\.\d+)?|%[-+]?\d*(\.\d+)?[sdifeg]")
_AGGREGATION = re.compile(r"avg|smp|min|max|tot|std", re.IGNORECASE)  # of each value of a TOA5 file
_QUANTITY = re.compile(r"\W*\d(?!/[^\W\d])")  # 1/min is a unit
_BRACKETS = re.compile(r"^[(\[]([^][()]*)[)\]]$")


def are_formats(row: Sequence[str], later: Sequence[Sequence[str]]) -> bool:
    """Whether a row has the format of each column, unlike the `later` rows: 5s and 12n as in RDB, F8.2, or %6.1f."""
    has_only_formats = len(row) > 1 and all(map(_FORMAT.fullmatch, row))
    return has_only_formats and bool(later) and not any(_FORMAT.fullmatch(cell) for other in later for cell in other)


def is_known(row: UnitRow, trained: Sequence[UnitRow]) -> bool:
    """Whether the training data had one of these texts below the header."""
    own = by_key(row).items()
    return any(own & by_key(other).items() for other in trained)


def has_expected_unit(row: UnitRow, expected: UnitRow) -> bool:
    """Whether a row has no quantity, and only a unit in a column that has one in the model."""
    if any(map(_QUANTITY.match, row.values())):
        return False
    pairs = zip(row.values(), map(_lookup(expected), row), strict=True)
    candidates = ((text, unit) for text, unit in pairs if unit and not _is_gap(text))
    return any(
        units.are_same(text, unit) or units.differ(text, unit) or units.is_known(text) for text, unit in candidates
    )


def units_in(rows: Sequence[UnitRow]) -> Callable[[str], str]:
    """Returns a function that gives the unit which these rows state for a column, or "" if they state none."""
    found: dict[str, str] = {}
    for number, row in enumerate(rows):
        for name, cell in row.items():
            text = _BRACKETS.sub(r"\1", unicodedata.normalize("NFKC", cell))
            are_minutes = text == "min" and not number
            is_other_text = _FORMAT.fullmatch(text) or (_AGGREGATION.fullmatch(text) and not are_minutes)
            is_better = name not in found or not units.is_known(found[name])  # a row of descriptions can come first
            if units.is_unit(text) and not (is_other_text or _is_gap(text)) and is_better:
                found[name] = text
    return _lookup(found)


def of_model(features: Iterable[Mapping[str, Any]], trained: Sequence[UnitRow]) -> dict[str, str]:
    """The unit of each feature of numbers that has one: in the training's cells, its row of units, or its name."""
    below_header = units_in(trained)
    found = {}
    for feature in features:
        name = feature["column"]
        unit = feature.get("unit")
        if unit is None:
            unit = below_header(name) or units.in_name(name)
        if unit:
            found[name] = unit
    return found


def compare(
    file: str, rows: Sequence[UnitRow], trained: Sequence[UnitRow], expected: UnitRow, options: Options
) -> None:
    """Raises Unreadable if a column has another unit than in the `trained` rows, or than the `expected` one."""
    pairs: list[tuple[str, str, str]] = []
    for row, earlier in zip(rows, trained, strict=False):
        pairs += zip(row, row.values(), map(_lookup(earlier), row), strict=True)
    if rows:
        pairs += zip(expected, map(units_in(rows), expected), expected.values(), strict=True)
    others: dict[str, tuple[str, str]] = {}
    for name, text, unit in pairs:
        if text and unit and not _mean_the_same(text, unit):
            others.setdefault(name, (text, unit))
    different = {name: pair for name, pair in others.items() if units.differ(*pair)}
    refused = different if different or options.same_units else others
    if refused:
        problems = (
            f"the unit {text[:80]!r} for column {name[:80]!r}, but the training data had {unit[:80]!r}"
            for name, (text, unit) in refused.items()
        )
        advice = units.advice("the training's units, and correct the row of units", may_be_same=not different)
        raise Unreadable(f"{file} states {'; '.join(problems)}. {advice}")


def _is_gap(text: str) -> bool:
    return text.lower() in words.NO_VALUE and text != "nA"


def _mean_the_same(text: str, expected: str) -> bool:
    are_aggregations = _AGGREGATION.fullmatch(text) and _AGGREGATION.fullmatch(expected)
    return bool(units.are_same(text, expected) or are_aggregations or _FORMAT.fullmatch(text))


def _lookup(row: UnitRow) -> Callable[[str], str]:
    """Returns a function that gives a column's text in this row, or "".

    The exact name comes before a similar one: MM can be the month, and mm the minute.
    """
    if not row:
        return lambda _: ""
    similar = by_key(row)
    return lambda name: row.get(name) or similar.get(key(name), "")
