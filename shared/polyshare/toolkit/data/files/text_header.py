"""Weighs the evidence that a row is the header of a table that has only texts."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

_RARE = 0.05  # a cell is unusual if at most this share of its column's cells are like it
_MAX_NAME_WORDS = 3


def stands_out(row: list[str], others: Sequence[list[str]], columns: Sequence[int]) -> bool:
    """Whether more of the row's cells are unusual for their columns than are ordinary sentences."""
    unusual = {column for column in columns if _is_unusual(row[column], [other[column] for other in others])}
    sentences = {column for column in columns if len(row[column].split()) > _MAX_NAME_WORDS}
    return len(unusual) > len(sentences - unusual)


def _is_unusual(cell: str, column: Sequence[str]) -> bool:
    """Whether a cell is new in a column whose texts repeat, or is shorter than nearly all of the column's texts."""
    counts = Counter(filter(None, column))
    if cell in counts:
        return False
    singles = sum(times == 1 for times in counts.values())
    as_short = sum(times for text, times in counts.items() if len(text) <= len(cell))
    return min(singles, as_short) <= _RARE * counts.total()
