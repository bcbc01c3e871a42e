"""The groups of rows that get scores of their own, such as sites or devices."""

from __future__ import annotations

from collections import Counter

import numpy as np

from polyshare.toolkit.data.cells import words
from polyshare.toolkit.data.table import Cells
from polyshare.toolkit.inference.answers import unused_name
from polyshare.toolkit.inference.evaluation.failure import Failure

MAX_GROUPS = 200
_EMPTY = "(empty)"


def rows_by_group(cells: Cells, column: str) -> dict[str, np.ndarray]:
    """The positions of each group's rows, sorted by name. Spellings are merged as in categories. Raises Failure."""
    texts, codes = words.read(cells)
    counts: Counter[str] = Counter()
    for text, count in zip(texts, np.bincount(codes).tolist(), strict=True):
        counts[text] += count
    spellings = sorted(words.spellings(counts))
    if len(spellings) > MAX_GROUPS:
        raise Failure(
            "data",
            f"column {column!r} has {len(spellings):,} different values, and the limit is {MAX_GROUPS} groups: "
            "choose another column for --by",
        )
    places = {text: at for at, group in enumerate(spellings) for text in group}
    groups = np.array([places[text] for text in texts])[codes]
    names = [group[0] or unused_name(_EMPTY, counts) for group in spellings]
    return {name: np.flatnonzero(groups == at) for at, name in enumerate(names)}
