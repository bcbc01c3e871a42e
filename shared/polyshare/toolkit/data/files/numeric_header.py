"""Recognises a header of numbers: the positions of the columns, as pandas writes them, or years or wavelengths."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence

_PLAIN_NUMBER = re.compile(r"-?\d+\.?\d*")
_MIN_NUMBERS = 2
_MIN_SERIES = 3  # consecutive numbers that are unlikely to be chance
_MIN_WIDTH_FROM_ONE = 4  # a narrower row such as 1, 2, 3 is too common in data
_YEARS_AFTER = 1800
_MIN_RANGE_VALUES = 10  # values that show the range of a column
_RARE_SHARE = 0.25  # whole numbers are unusual in a column that has a smaller share of them


def is_header(row: list[str], others: Sequence[list[str]], examined: Collection[int], *, has_names: bool) -> bool:
    """Whether the numbers of a row are column names. They must ascend, and stand out from the `others` rows.

    Only the `examined` columns are compared. `has_names` says whether the row's texts look like names.
    """
    numbers = {at: float(cell) for at, cell in enumerate(row) if _PLAIN_NUMBER.fullmatch(cell)}
    values = list(numbers.values())
    if len(values) < _MIN_NUMBERS or not others or values != sorted(set(values)):
        return False
    columns = {at: _filled_cells(others, at) for at in numbers if at in examined}
    if _are_positions([row[at] for at in numbers], len(row)):
        strict = len(values) >= _MIN_SERIES
        return has_names or any(
            _is_outside(numbers[at], cells, strict=strict) or _has_few_whole_numbers(cells)
            for at, cells in columns.items()
        )
    if _are_years(values):
        return True
    return len(columns) >= _MIN_NUMBERS and all(_is_outside(numbers[at], cells) for at, cells in columns.items())


def _filled_cells(rows: Sequence[list[str]], column: int) -> list[str]:
    return [row[column] for row in rows if row[column]]


def _are_positions(cells: list[str], width: int) -> bool:
    """Whether the cells count from 0, or in a wide row from 1."""
    from_zero = [str(at) for at in range(len(cells))]
    from_one = [str(at + 1) for at in range(len(cells))]
    return cells == from_zero or (cells == from_one and width >= _MIN_WIDTH_FROM_ONE)


def _are_years(values: list[float]) -> bool:
    are_consecutive = values == [values[0] + step for step in range(len(values))]
    return are_consecutive and len(values) >= _MIN_SERIES and values[0] > _YEARS_AFTER


def _is_outside(value: float, cells: list[str], *, strict: bool = False) -> bool:
    """Whether a value is outside the range of a column. Unless `strict`, the range is extended by its own length."""
    values = [float(cell) for cell in cells if _PLAIN_NUMBER.fullmatch(cell)]
    if len(values) < _MIN_RANGE_VALUES:
        return False
    low, high = min(values), max(values)
    margin = 0 if strict else high - low
    return not low - margin <= value <= high + margin


def _has_few_whole_numbers(cells: list[str]) -> bool:
    return sum(map(str.isdecimal, cells)) < _RARE_SHARE * len(cells)
