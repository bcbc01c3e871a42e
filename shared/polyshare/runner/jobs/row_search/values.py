"""The form in which the values of a model and of its data are compared."""

from __future__ import annotations

import re
import unicodedata
from array import array
from collections.abc import Iterable
from typing import NamedTuple

COMMON_ROWS = 10  # a value that so many rows share identifies nobody
_WORD = re.compile(r"[^\W_]+")


class Word(NamedTuple):
    """A word of a cell, unlike a whole cell."""

    text: str


Value = str | float | Word


def value_of(cell: str | float) -> str | float:
    """A number in float32, or a folded text."""
    try:
        return array("f", [float(cell)])[0]
    except (ValueError, OverflowError):
        return folded(str(cell))


def words_of(texts: Iterable[str]) -> set[str]:
    return set(_WORD.findall(folded(" ".join(texts))))


def folded(text: str) -> str:
    """A text without its letter case and its outer spaces."""
    return unicodedata.normalize("NFKC", text).casefold().strip()
