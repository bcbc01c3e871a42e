"""Puts the rows of a pretrained model together in batches."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import numpy as np

from polyshare.toolkit.inference.pretrained.preprocessing import Row

MAX_BATCH_TOKENS, MAX_BATCH_CELLS = 512, 1_200_000


def alike(rows: Sequence[Row]) -> Iterator[list[int]]:
    """Positions of rows that make a batch without padding, which changes the answers of some models."""
    groups: dict[object, list[int]] = {}
    for at, row in enumerate(rows):
        groups.setdefault(tuple(array.shape for array in row.values()), []).append(at)
    for group in groups.values():
        first = rows[group[0]]
        cells = sum(array.size for array in first.values())
        size = max(1, min(MAX_BATCH_CELLS // cells, MAX_BATCH_TOKENS // len(first.get("input_ids", [0]))))
        yield from (group[at : at + size] for at in range(0, len(group), size))


def stacked(rows: Sequence[Row], pad: int = 0, side: str = "right") -> dict[str, np.ndarray]:
    """Rows as one batch. Smaller ones are filled with zeros, and tokens with `pad`."""
    columns = {}
    for name in rows[0]:
        arrays = [row[name] for row in rows]
        if len({array.shape for array in arrays}) > 1:
            shape = np.max([array.shape for array in arrays], axis=0)
            value = pad if "input_ids" in name else 0
            sides = [1, 0] if side == "left" and name != "decoder_input_ids" else [0, 1]
            arrays = [np.pad(one, np.outer(shape - one.shape, sides), constant_values=value) for one in arrays]
        columns[name] = np.stack(arrays)
    return columns
