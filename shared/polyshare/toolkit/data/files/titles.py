"""Recognises the title of a further block of rows: a lone text, perhaps between two empty rows."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

import numpy as np
import pyarrow as pa

from polyshare.toolkit.data.files.header import Top, kind_of
from polyshare.toolkit.data.table import Cells, Piece

_HEIGHT = 3  # rows of a title with its empty rows


def find(first: Cells, lone: np.ndarray, empty: np.ndarray, headers: np.ndarray, top: Top) -> np.ndarray:
    """The titles among the `lone` rows, which have nothing but their cell in the column `first`.

    A title stands above one of the repeated `headers`, or above further rows in a column of numbers or dates.
    """
    below = lone + 1 + np.isin(lone + 1, empty)
    is_above_rows = (below < len(first)) & ~np.isin(below, lone)
    rows = lone[np.isin(below, headers) | (is_above_rows & top.starts_with_values)]
    cells = first.take(rows).to_pylist()
    are_texts = [cell[:1].isalpha() and kind_of(cell) == "text" and cell not in top.categories for cell in cells]
    return np.compress(np.array(are_texts, bool), rows)


def undivided(pieces: Iterable[Piece]) -> Iterator[Piece]:
    """The same rows, in pieces that don't end with a possible title.

    Such rows move to the next piece, because only the rows below show whether they are a title.
    """
    held: Piece | None = None
    for columns, lines in pieces:
        if held:
            columns = [pa.chunked_array([*old.chunks, *new.chunks]) for old, new in zip(held[0], columns, strict=True)]
            lines = np.append(held[1], lines)
        end = len(lines)
        while end > max(0, len(lines) - _HEIGHT) and not any(cells[end - 1].as_py().strip() for cells in columns[1:]):
            end -= 1
        held = ([cells[end:] for cells in columns], lines[end:]) if end < len(lines) else None
        yield ([cells[:end] for cells in columns], lines[:end]) if held else (columns, lines)
    if held:
        yield held
