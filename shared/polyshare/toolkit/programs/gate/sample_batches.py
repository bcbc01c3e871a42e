"""Builds the batches on which a pretrained model with a tokenizer or preprocessor is compared with its translation.

They contain the user's samples, and generated samples of all lengths. Such models take a thousand times as long for a
row as models of tables do, so they get fewer rows.
"""

from __future__ import annotations

import itertools
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np

from polyshare.toolkit.data import layout
from polyshare.toolkit.data.files import sources
from polyshare.toolkit.data.report import ReadingReport, Unreadable
from polyshare.toolkit.inference.pretrained import media, synthetic
from polyshare.toolkit.inference.pretrained.batches import alike, stacked
from polyshare.toolkit.inference.pretrained.preprocessing import Preprocessor, Row
from polyshare.toolkit.programs.gate import test_data
from polyshare.toolkit.programs.gate.batches import Batches
from polyshare.toolkit.programs.gate.task import GateTask

MIN_ROWS = 64  # in all
BATCHES = ((1, 1), (2, 14), (3, 23), (7, 8))  # rows and tokens of generated batches
MAX_TEXTS, MAX_FILES, MIN_REAL = 256, 48, 8
# A model that is reduced to float16 or int8 gets this many times as many registered rows, to measure its loss on them.
REDUCED_FACTOR = 4
MAX_TOKENS, MAX_LOGITS = 8192, 2**26  # of the registered texts together
Named = tuple[str, Row]


def registered(model: Preprocessor, task: GateTask, folder: Path) -> tuple[list[Named], int, str]:
    """Returns some registered rows in a random order, the number of all samples found, and a summary.

    Raises Unreadable if the user chose these data (`task.example`), and they can't be read.
    """
    about = model.about
    more = REDUCED_FACTOR if task.reduced else 1
    most = MAX_TEXTS if about["takes"] == ["text"] else MAX_FILES
    tokens = more * MAX_TOKENS
    if about["task"] in ("next-token", "fill-mask") and "decoder_start" not in about:
        tokens = min(tokens, MAX_LOGITS // about["vocabulary"])
    rows: list[Named] = []
    try:
        found = _samples(model, task, folder)
        for at in np.random.default_rng(0).permutation(len(found))[: more * most]:
            if tokens <= 0 and len(rows) >= MIN_REAL:
                break
            row = media.row_of(found[at], model, task.inputs)
            longest = min(about["tested_length"], max(tokens, 128))
            if found[at].texts and len(row["input_ids"]) > longest:
                row = model.complete(row | model.text(found[at].texts, max_length=longest), task.inputs)
            tokens -= len(row.get("input_ids", ()))
            rows.append((f"registered {found[at].kind} {at + 1}", row))
    except Unreadable as error:
        if task.example:
            raise
        task.messages.append(str(error))
        return [], 0, test_data.UNREADABLE
    return rows, len(found), f"{len(rows)} of {len(found)} {found[0].kind}s"


def make(model: Preprocessor, inputs: list[dict[str, Any]], real: list[Named], seed: int, rows: int | None) -> Batches:
    """All batches. Token sequences are padded on the right and on the left."""
    random, batches, longest = np.random.default_rng(seed), Batches(), model.about["tested_length"]
    names = [one["name"] for one in inputs]
    is_padded = {"input_ids", "attention_mask"} <= set(names)

    def add(count: int, length: int, origin: str, side: str = "right", *, blank: bool = False) -> None:
        length = min(length, longest)
        lengths = [length] * count
        if is_padded:
            lengths[1:] = [int(random.integers(1, length + 1)) for _ in range(count - 1)]
        made = [model.complete(synthetic.row(model, one, random, blank=blank), inputs) for one in lengths]
        columns = stacked(made, model.about.get("pad", 0), side)
        name = f"generated {names[0]} of shape {list(columns[names[0]].shape)}"
        padding = f", padded on the {side}" if is_padded and count > 1 else ""
        batches.add(columns, [origin] * count, names=[name + padding] * count)

    for count, length in BATCHES:
        add(count, length, "random")
    add(1, 6, "edge", blank=True)
    add(1, longest, "edge")
    if is_padded:
        for count, length in ((3, 17), (2, 131), (33, 5)):
            add(count, length, "edge", "left")
        add(2, 67, "edge")
    # Repeat the first batch of several rows. A model that depends on chance or on earlier calls answers it differently.
    batches.again([batches.plan[1]["batch"]], names)
    for group in alike([row for _, row in real]):
        batches.add(stacked([real[at][1] for at in group]), ["test"] * len(group), names=[real[at][0] for at in group])
    wanted = rows + len(real) if rows else MIN_ROWS
    for length in itertools.cycle(range(3, 20)):
        if sum(len(one["origins"]) for one in batches.plan) >= wanted:
            break
        add(4, length, "random", "left" if length % 2 else "right")
    return batches


def _samples(model: Preprocessor, task: GateTask, folder: Path) -> list[media.MediaSample]:
    files = sources.find_sources(folder)
    if not files or not all(one.suffix in layout.ARRAYS for one in files):
        return list(media.stream(files, model, ReadingReport(), task.reading, test_data.MAX_ROWS))
    # With `example`, unreadable data raise Unreadable. `registered` then decides whether that is an error.
    arrays = test_data.read(folder, replace(task, example=True)).rows or {}
    rows = (dict(zip(arrays, row, strict=True)) for row in zip(*arrays.values(), strict=True))
    return [media.MediaSample("row", f"registered row {at}", row.copy) for at, row in enumerate(rows, 1)]
