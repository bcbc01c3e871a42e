"""Builds the batches on which a translation (an ONNX model) is compared with its original, the native model.

Each row has an *origin*: "test" for registered data, or a kind of generated row, such as "random" or "edge". Rows of
these origins are shuffled together, so that the native model can't tell test rows from others. Rows that a model may
rightly refuse (NaN, infinities, unknown words) have their own batches.

Test rows are cast to the types of the model's inputs. An *uncast* copy of a batch keeps their numbers as they were
read, which shows how much the cast changes the native model's answers.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import numpy as np

from polyshare.toolkit.programs.gate.file_rows import CELLS, FileRows
from polyshare.toolkit.programs.gate.rows import Columns, InputSpace, cast, edges, generated, refusable

ROWS = 1024  # random rows by default
MAX_TEST_ROWS = 2048  # drawn evenly
MAX_CELLS = 8_000_000  # numbers in all batches together, unless MIN_ROWS have more
MIN_ROWS = 96
MAX_FIXED_BATCHES = 512  # of a model that fixes its batch size
SIZES = (1, 1, 2, 3, 7, 256)  # rows per batch; the last one repeats
AGAIN_ROWS, AGAIN_CELLS = 1000, 1_000_000  # of the rows that are sent again in one batch
REFUSABLE_ROWS = 16  # of each kind that a model may refuse


class Batches:
    """`arrays` has the inputs by `batch/input`; `plan` describes each batch and is hidden from the native model."""

    def __init__(self) -> None:
        self.arrays: Columns = {}
        self.plan: list[dict[str, Any]] = []

    def add(
        self,
        columns: Columns,
        origins: list[str],
        *,
        uncast_of: str | None = None,
        again_of: Sequence[str] = (),
        names: Sequence[str] = (),
    ) -> None:
        """Add one batch. `names` say where each row is from, without quoting it or the name of its file.

        `uncast_of` names the batch of which this is the uncast copy. `again_of` names the batches whose rows it
        repeats.
        """
        name = f"b{len(self.plan):05d}"
        for key, array in columns.items():
            self.arrays[f"{name}/{key}"] = array
        self.plan.append({"batch": name, "origins": origins, "uncast_of": uncast_of, "again_of": list(again_of)})
        self.plan[-1]["names"] = list(names)

    def again(self, batches: list[str], names: list[str]) -> None:
        """Send the rows of these batches again, as one batch."""
        joined = {name: np.concatenate([self.arrays[f"{batch}/{name}"] for batch in batches]) for name in names}
        self.add(joined, ["again"] * len(joined[names[0]]), again_of=batches)

    def cut(self, space: InputSpace, columns: Columns, origins: list[str], sizes: tuple[int, ...]) -> list[slice]:
        """Add the rows in batches of these sizes, and return the slice of the rows in each batch.

        If the model fixes its batch size, all batches have that size, and the last is filled up with repeated rows.
        """
        sizes = (space.batch,) if space.batch else tuple(map(space.at_once, sizes))
        count, at = len(origins), 0
        found: list[slice] = []
        while at < count:
            size = sizes[min(len(found), len(sizes) - 1)]
            end = min(at + size, count)
            rows = np.arange(at, at + size) % count if space.batch else np.arange(at, end)
            self.add({key: array[rows] for key, array in columns.items()}, [origins[i] for i in rows])
            found.append(slice(at, end))
            at += size
        return found


def make(space: InputSpace, test: Columns | None, seed: int, rows: int | None) -> Batches:
    """All batches of the first round of the comparison. `test` has the registered test rows, not yet cast."""
    random = np.random.Generator(np.random.PCG64(seed))
    limit = _row_limit(space)
    pieces: dict[str, Columns] = {}  # by origin
    chosen = np.zeros(0, dtype=int)  # positions among the registered rows
    if test is not None:
        total = _row_count(test)
        chosen = np.linspace(0, total - 1, min(total, MAX_TEST_ROWS, limit // 2)).astype(int)
        pieces["test"] = {one["name"]: cast(test[one["name"]][chosen], one["dtype"]) for one in space.inputs}
    count = min(rows or ROWS, limit - len(chosen))
    pieces["random"] = generated(space, count, random)
    pieces["edge"] = edges(space, random)

    origins = [origin for origin, columns in pieces.items() for _ in range(_row_count(columns))]
    order = random.permutation(len(origins))
    names = [one["name"] for one in space.inputs]
    pool = {name: np.concatenate([columns[name] for columns in pieces.values()])[order] for name in names}
    batches = Batches()
    cut = batches.cut(space, pool, [origins[i] for i in order], SIZES)
    if test is not None:
        # Test rows come first in `origins`. The other rows repeat the last position, which is never used for them.
        positions = chosen[np.minimum(order, len(chosen) - 1)]
        _add_test_details(batches, space, test, [positions[part] for part in cut])
    _add_other_sizes(batches, space, max(REFUSABLE_ROWS, count // 8), random)
    _add_refusable(batches, space, random)
    _add_again(batches, space, len(cut), names)
    if not space.batch:
        batches.add({name: pool[name][:0] for name in names}, [])
    return batches


def add_file_rows(batches: Batches, space: InputSpace, test: Columns, file: FileRows) -> None:
    """Add a batch with rows of the first registered file, which the native model reads from their cells."""
    total = len(file.table)
    rows = np.linspace(0, total - 1, min(total, MAX_TEST_ROWS, _row_limit(space) // 2)).astype(int)
    columns = {one["name"]: cast(test[one["name"]][rows], one["dtype"]) for one in space.inputs}
    names = [f"registered row {at + 1}" for at in rows]
    batches.add({**columns, CELLS: file.cells(rows)}, ["file"] * len(rows), names=names)
    batches.plan[-1]["columns"] = file.columns


def _row_limit(space: InputSpace) -> int:
    """The largest number of test rows and random rows together."""
    limit = MAX_CELLS // space.cost
    if space.batch:
        limit = min(limit, MAX_FIXED_BATCHES * space.batch)
    return max(MIN_ROWS, limit)


def _row_count(columns: Columns) -> int:
    return len(next(iter(columns.values())))


def _add_test_details(batches: Batches, space: InputSpace, test: Columns, positions: list[np.ndarray]) -> None:
    """Name the test rows in the batches so far, and add uncast copies of these batches.

    `positions` has an array for each batch, with the position of each of its test rows in `test`.
    """
    planned = list(zip(batches.plan, positions, strict=True))
    for plan, places in planned:
        rows = zip(plan["origins"], places, strict=False)  # rows that fill up a fixed batch have no position
        plan["names"] = [f"registered row {at + 1}" if origin == "test" else "" for origin, at in rows]
    if not space.batch:
        planned = planned[len(SIZES) - 1 :]  # skip the small batches
    for plan, places in planned:
        _add_uncast(batches, space, plan, test, places)


def _add_other_sizes(batches: Batches, space: InputSpace, count: int, random: np.random.Generator) -> None:
    """Add `count` random rows for each further size of the free dimensions."""
    for variant in range(1, space.variants):
        other = space.variant(variant)
        batches.cut(other, generated(other, count, random), ["random"] * count, (1, 64))


def _add_refusable(batches: Batches, space: InputSpace, random: np.random.Generator) -> None:
    for origin, columns in refusable(space, space.batch or space.at_once(REFUSABLE_ROWS), random):
        count = _row_count(columns)
        batches.cut(space, columns, [origin] * count, (count,))


def _add_again(batches: Batches, space: InputSpace, count: int, names: list[str]) -> None:
    """Send rows of the first `count` batches again: some of them in one large batch, and a batch as it was.

    A model that depends on the number of rows, on other rows, on chance or on earlier calls then answers differently.
    """
    rows = 0
    chosen: list[str] = []
    if space.batch:  # batches of a fixed size can't be joined
        count = 1
    for one in batches.plan[:count]:
        if rows >= AGAIN_ROWS or (len(chosen) > 4 and rows * space.cost > AGAIN_CELLS):
            break
        rows += len(one["origins"])
        chosen.append(one["batch"])
    if len(chosen) > 1:
        batches.again(chosen, names)
    batches.again(chosen[-1:], names)


def _add_uncast(
    batches: Batches, space: InputSpace, plan: dict[str, Any], uncast: Columns, positions: np.ndarray
) -> None:
    """Add the same batch with uncast test rows, if the cast changed any number."""
    where = [i for i, origin in enumerate(plan["origins"][: len(positions)]) if origin == "test"]
    rows = positions[where]
    changed = False
    twin: Columns = {}
    for one in space.inputs:
        key = one["name"]
        now = batches.arrays[f"{plan['batch']}/{key}"]
        twin[key] = now
        if one["dtype"] != "string" and where and uncast[key].dtype.kind in "fiub":
            before = uncast[key][rows]
            floating = "f" in (before.dtype.kind, now.dtype.kind)
            twin[key] = now.astype(np.float64) if floating else now.copy()
            twin[key][where] = before
            changed |= not np.array_equal(twin[key][where], now[where], equal_nan=floating)
    if changed:
        origins = ["uncast" if i in set(where) else "filler" for i in range(len(plan["origins"]))]
        batches.add(twin, origins, uncast_of=plan["batch"])
