"""Searches for inputs on which a translation and its model disagree.

Each round of the search makes a limited number of new rows near the rows with the largest differences so far.
"""

from __future__ import annotations

import numpy as np

from polyshare.toolkit.programs.gate.batches import MAX_CELLS, Batches
from polyshare.toolkit.programs.gate.rows import Columns, InputSpace, generated

ROWS = 192  # per round; a third as many random rows hide which ones the search chose
STEPS = (0.3, 0.1, 0.03)  # step size of each round, as a share of the data's range


def searched(space: InputSpace, worst: list[tuple[float, Columns]], seed: int, number: int) -> Batches:
    """The inputs of search round `number` (from 0). No batches if no row differs."""
    batches = Batches()
    inner = {one["name"]: tuple(space.inner(one)) for one in space.inputs}
    parents = [row for _, row in worst if all(row[name].shape[1:] == inner[name] for name in inner)]
    if not parents:
        return batches
    random = np.random.Generator(np.random.PCG64((seed + number + 1) % 2**64))
    count = max(12, min(ROWS, MAX_CELLS // 8 // space.cost, (space.batch or ROWS) * 48))
    decoys = generated(space, count // 3, random)
    children = _children(space, parents, count, random, STEPS[number])
    origins = ["searched"] * count + ["random"] * (count // 3)
    order = random.permutation(len(origins))
    rows = {name: np.concatenate([children[name], decoys[name]])[order] for name in inner}
    batches.cut(space, rows, [origins[i] for i in order], (256,))
    return batches


def _children(
    space: InputSpace, parents: list[Columns], count: int, random: np.random.Generator, step: float
) -> Columns:
    """Rows close to their parents; parents with larger differences get more. A third moves in some numbers only."""
    chosen = (len(parents) * random.random(count) ** 2).astype(int)
    other = generated(space, count, random)
    children: Columns = {}
    for one in space.inputs:
        name = one["name"]
        base = np.concatenate([parent[name] for parent in parents])[chosen]
        some = random.random(base.shape) < 0.2
        if "float" not in one["dtype"] or one.get("columns") or one.get("categories"):
            children[name] = np.where(some, other[name], base)
            continue
        low, high = space.bounds(one)
        moved = base.astype(np.float64) + step * (high - low) * random.standard_normal(base.shape)
        third = count // 3  # a third moves away from another row
        moved[-third:] = base[-third:] + step * (base[-third:].astype(np.float64) - other[name][-third:])
        some[: count // 3] = some[-third:] = True
        within = np.clip(moved, low - (high - low) / 2, high + (high - low) / 2)
        children[name] = space.typed(one, np.where(some, within, base))
    return children
