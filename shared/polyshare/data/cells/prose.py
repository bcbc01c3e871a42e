"""Cells of free text, as the TF-IDF weights of their words. The page's try.js repeats these rules."""

from __future__ import annotations

import re
import unicodedata
from array import array
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

import numpy as np

from polyshare.data.table import Cells, texts

# The letters and digits of the scripts Han, Hiragana and Katakana. Each counts as a word.
_UNSPACED = re.compile(
    "[\u3005\u3007\u3021-\u3029\u3038-\u303b\u3400-\u4dbf\u4e00-\u9fff\uf900-\ufad9\U00016fe3\U00016ff0\U00016ff1"
    "\U00020000-\U0003347f\u3041-\u3096\u309d-\u309f\u30a1-\u30fa\u30fd-\u30ff\u31f0-\u31ff\U0001aff0-\U0001b167]"
)
_LAST_CACHED = 0xFFFF  # later characters are rare, and would fill the memory
_BATCH = 2000  # rows whose texts are in memory at once


class _Spelling(dict[int, str]):
    """The table for `str.translate` that writes words in lower case, with only spaces between them."""

    def __missing__(self, code: int) -> str:
        character = chr(code).lower()[0].replace("ς", "σ")
        if unicodedata.category(character)[0] not in "LMN":  # letters, marks and numbers
            character = " "
        elif _UNSPACED.match(character):
            character = f" {character} "
        if code <= _LAST_CACHED:
            self[code] = character
        return character


_SPELLING = _Spelling()


@dataclass(slots=True)
class Weights:
    """The entries of a matrix that are not 0, row by row."""

    rows: np.ndarray
    columns: np.ndarray
    values: np.ndarray


class Vocabulary:
    """The words that a model knows, and the inverse document frequency of each."""

    def __init__(self, known: Sequence[str], idf: Sequence[float]) -> None:
        self._positions = {word: position for position, word in enumerate(known)}
        self._idf = np.array(idf)

    def weights(self, cells: Iterable[str]) -> Weights:
        """(1 + the logarithm of its count) × `idf` for each word of a row, scaled so that the row has the length 1."""
        rows, columns, counts = array("q"), array("q"), array("q")
        for row, text in enumerate(cells):
            counted = Counter(map(self._positions.get, words(text)))
            found = sorted(position for position in counted if position is not None)
            rows.extend([row] * len(found))
            columns.extend(found)
            counts.extend(map(counted.__getitem__, found))
        in_rows, in_columns = np.asarray(rows), np.asarray(columns)
        values = (1 + np.log(counts)) * self._idf[in_columns]
        lengths = np.sqrt(np.bincount(in_rows, values**2))
        return Weights(in_rows, in_columns, values / lengths[in_rows])


def words(text: str) -> list[str]:
    """The words of a text, in lower case."""
    return unicodedata.normalize("NFKC", text).translate(_SPELLING).split()


def each_text(cells: Cells) -> Iterator[str]:
    for start in range(0, len(cells), _BATCH):
        yield from texts(cells[start : start + _BATCH]).to_pylist()
