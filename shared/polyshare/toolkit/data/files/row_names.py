"""Recognises the row names that R's write.table puts before each row, and for which its header has no name."""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import pairwise

_MIN_ROWS = 5  # fewer unquoted rows can all have a surplus cell by mistake
_FRACTION = re.compile(r"[-+]?\d*[.,]\d+(e[-+]?\d+)?", re.IGNORECASE)
_KEY = re.compile(r"(?i:(.*[\W_])?(id|name|key|index|date|time|timestamp|datetime))|.*[a-z]I[dD]")


def are_present(names: Sequence[str], rows: Sequence[list[str]], *, quoted: bool) -> bool:
    """Whether the first cells are row names, in rows that have one cell more than the header has `names`.

    `quoted` says whether all lines start with a quotation mark, as R writes them by default. Without that sign, a row
    can also end with a separator, or the header can lack its last name.
    """
    first, second, last = ([row[column] for row in rows] for column in (0, 1, _last_column(names, rows)))
    if not _are_unique(first) or not any(last):
        return False
    if quoted:
        return True
    if len(rows) < _MIN_ROWS or not _are_keys(first):
        return False
    if _KEY.fullmatch(names[0]) and not _are_keys(second):  # the first name belongs to the first cells
        return False
    count_from_one = first == [str(number) for number in range(1, len(first) + 1)]
    if count_from_one:
        return True
    return sum(map(bool, last)) > len(last) / 2 and not _could_be_split_numbers(rows)


def _last_column(names: Sequence[str], rows: Sequence[list[str]]) -> int:
    """The position of the last cell of the rows, not counting separators after all lines."""
    end = len(names)
    while end > 1 and not names[end - 1] and not any(row[end] for row in rows):
        end -= 1
    return end


def _could_be_split_numbers(rows: Sequence[list[str]]) -> bool:
    """Whether the surplus cell can come from a comma in a number, as in 10,5 or 10,100."""
    if any(_FRACTION.fullmatch(cell) for row in rows for cell in row):
        return False
    are_whole = [all(cell.lstrip("-").isdecimal() for cell in column) for column in zip(*rows, strict=True)]
    return any(one and following for one, following in pairwise(are_whole[1:]))


def _are_keys(cells: list[str]) -> bool:
    return _are_unique(cells) and not any(map(_FRACTION.fullmatch, cells))


def _are_unique(cells: list[str]) -> bool:
    return all(cells) and len(set(cells)) == len(cells)
