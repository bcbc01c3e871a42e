"""Turns free text into the TF-IDF weights of its words. programs/gate/standalone/words.py repeats these rules."""

from __future__ import annotations

import functools
import math
import re
import unicodedata
from array import array
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

import numpy as np

from polyshare.toolkit.data.table import Cells, texts

# The letters and digits of the scripts Han, Hiragana and Katakana. Each counts as a word.
UNSPACED = (
    "\u3005\u3007\u3021-\u3029\u3038-\u303b\u3400-\u4dbf\u4e00-\u9fff\uf900-\ufad9\U00016fe3\U00016ff0\U00016ff1"
    "\U00020000-\U0003347f\u3041-\u3096\u309d-\u309f\u30a1-\u30fa\u30fd-\u30ff\u31f0-\u31ff\U0001aff0-\U0001b167"
)
_UNSPACED = re.compile(f"[{UNSPACED}]")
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
class SparseWeights:
    """The entries of a matrix that are not 0, row by row."""

    rows: np.ndarray
    columns: np.ndarray
    values: np.ndarray
    empty_rows: bytes = b""  # for each row, whether it has no entry

    def part(self, start: int, stop: int) -> SparseWeights:
        inside = slice(*self.rows.searchsorted((start, stop)))
        return SparseWeights(self.rows[inside] - start, self.columns[inside], self.values[inside])


class Vocabulary:
    """The words that a model knows, and the inverse document frequency of each."""

    def __init__(self, known: Sequence[str], idf: Sequence[float]) -> None:
        self._positions = {word: position for position, word in enumerate(known)}
        self._idf = idf

    def weights(self, cells: Iterable[str]) -> SparseWeights:
        """(1 + the logarithm of its count) × `idf` for each word of a row, scaled so that the row has the length 1."""
        rows, columns, values, empty_rows = array("q"), array("q"), array("d"), bytearray()
        for row, text in enumerate(cells):
            found = sorted([self._positions[word] for word in words(text) if word in self._positions])
            counts = dict.fromkeys(found, 0)
            for position in found:
                counts[position] += 1
            weights = [_frequency(count) * self._idf[position] for position, count in counts.items()]
            squares = 0.0
            for weight in weights:  # `sum` rounds differently from Python 3.12 on
                squares += weight * weight
            length = math.sqrt(squares) or math.nan
            rows.extend([row] * len(counts))
            columns.extend(counts)
            values.extend([weight / length for weight in weights])
            empty_rows.append(not counts)
        in_rows, in_columns = np.frombuffer(rows, np.int64), np.frombuffer(columns, np.int64)
        return SparseWeights(in_rows, in_columns, np.frombuffer(values), bytes(empty_rows))


@functools.lru_cache(1024)
def _frequency(count: int) -> float:
    return float(1 + np.log(count))


def words(text: str) -> list[str]:
    """The words of a text, in lower case."""
    return spelled(text).split()


def spelled(text: str) -> str:
    """A text in lower case, with only spaces between its words."""
    return unicodedata.normalize("NFKC", text).translate(_SPELLING)


def each_text(cells: Cells) -> Iterator[str]:
    for start in range(0, len(cells), _BATCH):
        yield from texts(cells[start : start + _BATCH]).to_pylist()
