"""Cells of free text, as the TF-IDF weights of their words. The page's try.js repeats these rules."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from polyshare.data.table import Cells, texts

_UNSPACED = r"[\p{Han}\p{Hiragana}\p{Katakana}]"  # each character counts as a word
_BETWEEN_WORDS = r"[^\p{L}\p{M}\p{N}]+"
_BATCH = 2000  # rows whose words are in memory at once


@dataclass(frozen=True)
class Weights:
    """The entries of a matrix that are not 0."""

    rows: np.ndarray
    columns: np.ndarray
    values: np.ndarray


def words(cells: Cells) -> Iterator[tuple[np.ndarray, Any]]:
    """All words of a column in lower case, in batches: the row of each word, and the words as an Arrow array."""
    for start in range(0, len(cells), _BATCH):
        batch = texts(cells[start : start + _BATCH]).combine_chunks()
        lower = pc.replace_substring(pc.utf8_lower(pc.utf8_normalize(batch, "NFKC")), "ς", "σ")
        spaced = pc.replace_substring_regex(lower, _UNSPACED, r" \0 ")
        lists = pc.split_pattern_regex(spaced, _BETWEEN_WORDS)
        found = pc.list_flatten(lists)
        is_word = pc.not_equal(found, "")
        yield start + pc.list_parent_indices(lists).filter(is_word).to_numpy(), found.filter(is_word)


def weights(cells: Cells, vocabulary: Sequence[str], idf: Sequence[float]) -> Weights:
    """(1 + the logarithm of its count) × `idf` for each word of a row, scaled so that the row has the length 1."""
    known = pa.array(vocabulary, pa.string())
    places = [np.zeros(0, np.int64)]
    for rows, found in words(cells):
        columns = pc.index_in(found, known).fill_null(-1).to_numpy()
        places.append((rows * len(known) + columns)[columns >= 0])
    distinct, counts = np.unique(np.concatenate(places), return_counts=True)
    rows, columns = np.divmod(distinct, len(known))
    values = (1 + np.log(counts)) * np.array(idf)[columns]
    lengths = np.sqrt(np.bincount(rows, values**2))
    return Weights(rows, columns, values / lengths[rows])
