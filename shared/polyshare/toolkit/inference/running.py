"""Does the work of `polyshare run`: predicts on files, saves the answers, and summarises them for display.

It runs in a sandbox, or in the command's own process.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa

from polyshare.toolkit.data.report import Refused, Totals
from polyshare.toolkit.inference import csv_lines, saving
from polyshare.toolkit.inference.answers import AnswerBatch, Answers, unused_name
from polyshare.toolkit.inference.files import Given
from polyshare.toolkit.inference.objects import UNSEEN
from polyshare.toolkit.inference.predictor import Predictor
from polyshare.toolkit.inference.session import ObservedSession, runtime

_SHOWN_VALUES = 100  # of each output
_SHOWN_ROWS, _SHOWN_COLUMNS = 20, 8
_SHOWN_BOXES = 3  # of an image
_INPUT_LENGTH, _CELL_LENGTH = 60, 300  # characters


def run_model(session: ObservedSession, request: Mapping[str, Any], out: Path) -> dict[str, Any]:
    """Answer a request, and return the fields of polyshare.runner.hardware.run.RunResult. Raises Refused.

    | field of the request | meaning |
    | --- | --- |
    | inputs | for each file its `path`, its original name (`file`), and the `name` of the input or "" |
    | rules, parameters | how to read these files |
    | keep | the columns of the input that are copied to the output |
    | output | the name of the file to write in the folder `out`, or "" |
    | pictures | likewise, of the ZIP file for the images with their boxes or masks |
    """
    if others := [one for one in session.outputs if not one.dtype.isalnum()]:
        raise Refused(f"output {others[0].name!r} is a {others[0].dtype}, not a tensor: only tensors can be written")
    predictor, report = Predictor.of_session(session, request["rules"]), Totals()
    given = [Given.at(Path(one["path"]), one["file"], one["name"]) for one in request["inputs"]]
    output, keep = request["output"], request["keep"]
    batches = predictor.stream(
        given, report, request["parameters"], by_token=output.endswith(".npz"), originals=bool(keep)
    )
    if request["pictures"]:
        from polyshare.toolkit.inference import pictures  # late: it loads Pillow

        batches = pictures.saved(batches, out / request["pictures"], predictor.classes)
    summary = _Summary(session, predictor, keep)
    rows = summary.watch(batches)
    if output:
        saving.save(out / output, rows)
    for _ in rows:  # without an output, all rows must still be checked and counted
        pass
    return {
        "runtime": runtime(),
        "seconds": summary.seconds,
        "nodes": session.nodes,
        "milliseconds": session.profile(),
        "outputs": list(summary.outputs.values()),
        "notices": predictor.notices(report),
        "rows": summary.shown,
    }


class _Summary:
    """The sizes and the first values of the answers."""

    def __init__(self, session: ObservedSession, predictor: Predictor, keep: Sequence[str]) -> None:
        self._session, self._predictor, self._keep = session, predictor, keep
        self.seconds = 0.0
        self.outputs: dict[str, dict[str, Any]] = {}
        self.shown: list[dict[str, str]] = []

    def watch(self, batches: Iterable[AnswerBatch]) -> Iterator[saving.AnswerRows]:
        """Add each batch to the summary, and yield it with the columns that go before the answers."""
        origins = None
        for batch in batches:
            self._session.profile()  # only of the first batch: a profile grows with each run
            answers = self._predictor.answers(batch.outputs)
            kept = self._kept(batch, answers)
            own = _origins(replace(batch, keys=[name for name in batch.keys if name not in kept]), answers)
            origins = list(own) if origins is None else origins
            leading = {unused_name(name, kept): own.get(name, pa.nulls(len(answers))) for name in origins}
            rows = saving.AnswerRows(answers, leading | kept)
            self.seconds += batch.seconds
            for name, array in batch.outputs.items():
                self._add(name, array)
            if count := min(_SHOWN_ROWS - len(self.shown), len(answers)):
                shown = _shown_objects(rows) if answers.has_objects else _shown(rows, batch.texts, kept, count)
                self.shown += shown[:count]
            yield rows

    def _kept(self, batch: AnswerBatch, answers: Answers) -> dict[str, Any]:
        if not self._keep:
            return {}
        if batch.table is None or not _has_rows(answers, len(batch.table)):
            raise Refused("--keep needs a table as the input, and a model that answers each of its rows")
        return dict(map(batch.table.original, self._keep))

    def _add(self, name: str, array: np.ndarray) -> None:
        if (known := self.outputs.get(name)) is None:
            dtype = "string" if array.dtype.kind == "U" else str(array.dtype)
            known = self.outputs[name] = {"name": name, "dtype": dtype, "shape": list(array.shape), "values": []}
        else:
            (rows, *inner), (more, *others) = known["shape"] or [1], array.shape or [1]
            known["shape"] = [rows + more, *map(max, inner, others)]
        known["values"] += [str(value)[:100] for value in array.flat[: _SHOWN_VALUES - len(known["values"])]]


def _has_rows(answers: Answers, count: int) -> bool:
    return answers.has_rows and len(answers) == count


def _origins(batch: AnswerBatch, answers: Answers) -> dict[str, Any]:
    """The columns that identify each row: its file and its line, and for a window also its series and its time."""
    found = {}
    if files := batch.files or ([batch.file] * len(answers) if batch.file else []):
        found["file"] = pa.array(files, pa.string())
    if batch.table is not None:
        found["line"] = pa.array(batch.table.lines, pa.int64())
        for name in batch.keys:
            found[unused_name(name, found)] = batch.table.columns[name]
    return {name: column for name, column in found.items() if _has_rows(answers, len(column))}


def _shown(rows: saving.AnswerRows, texts: Sequence[str], kept: dict[str, Any], count: int) -> list[dict[str, str]]:
    """The first rows in words. There are none if no output fits in a few cells."""
    if not rows.answers.has_rows:
        return []
    widest = 1 if texts else _SHOWN_COLUMNS
    narrow = {name: one[:count] for name, one in rows.answers.outputs.items() if math.prod(one.shape[1:]) <= widest}
    if not narrow:
        return []
    leading = {"input": np.array(list(map(_abridged, texts[:count])))} | kept if texts else rows.leading
    first = saving.AnswerRows(replace(rows.answers, outputs=narrow), {k: v[:count] for k, v in leading.items()})
    columns = {name: _cells(column) for name, column in first.columns().items()}
    return [dict(zip(columns, cells, strict=True)) for cells in zip(*columns.values(), strict=True)]


def _shown_objects(rows: saving.AnswerRows) -> list[dict[str, str]]:
    """A row for each image."""
    answers, files = rows.answers, rows.leading.get("file")
    if "mask" in answers.outputs:
        found = [_mask_in_words(mask, answers.classes) for mask in answers.outputs["mask"][:_SHOWN_ROWS]]
    else:
        found = list(map(_boxes_in_words, answers.records()[:_SHOWN_ROWS]))
    return found if files is None else [{"file": str(file), **row} for file, row in zip(files, found, strict=False)]


def _mask_in_words(mask: np.ndarray, classes: Sequence[Any]) -> dict[str, str]:
    numbers, counts = np.unique(mask, return_counts=True)
    largest = sorted(zip(counts.tolist(), numbers.tolist(), strict=True), reverse=True)[:_SHOWN_COLUMNS]
    names = {UNSEEN: "cut off", **dict(enumerate(classes))}
    shares = [f"{names.get(number, f'class {number}')} {count / mask.size:.1%}" for count, number in largest]
    return {"mask": f"{mask.shape[1]} × {mask.shape[0]}", "pixels": ", ".join(shares)[:_CELL_LENGTH]}


def _boxes_in_words(record: Mapping[str, Any]) -> dict[str, str]:
    found = sorted(zip(record["scores"], record["labels"], record["boxes"], strict=True), reverse=True)
    best = [f"{label} {score:.2f} at {list(map(round, box))}" for score, label, box in found[:_SHOWN_BOXES]]
    return {"boxes": str(len(found)), "best": "; ".join(best)[:_CELL_LENGTH] or "none"}


def _abridged(text: str) -> str:
    text = " ".join(text.split())
    return text if len(text) <= _INPUT_LENGTH else f"{text[: _INPUT_LENGTH - 1]}…"


def _cells(column: Any) -> list[str]:
    if isinstance(column, np.ndarray) and column.dtype.kind == "f":
        return [f"{one:.4f}" if one == 0 or 1e-3 <= abs(one) < 1e12 else f"{one:.2e}" for one in column.tolist()]
    return [text[:_CELL_LENGTH] for text in csv_lines.as_texts(column)]
