"""Runs a translation (an ONNX model) on a dataset, and saves its answers for a user's scoring program.

This is the first run of an evaluation with such a program. docs/scoring-programs.md describes the files.
"""

from __future__ import annotations

import json
import zipfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np

from polyshare.toolkit.data import layout, sounds
from polyshare.toolkit.data.files import sources
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.report import Line, Totals, counted
from polyshare.toolkit.inference.answers import AnswerBatch, joined, unused_name
from polyshare.toolkit.inference.evaluation import seen
from polyshare.toolkit.inference.evaluation.failure import Failure, reported_as
from polyshare.toolkit.inference.evaluation.request import ScoringRequest
from polyshare.toolkit.inference.files import Given
from polyshare.toolkit.inference.predictor import Predictor
from polyshare.toolkit.inference.session import RunFailed

_INDEX = "index.json"
_ONE_SAMPLE = (*layout.IMAGES, *sounds.SUFFIXES)


def answer(model: Path, data: Path, request: ScoringRequest, trained: Sequence[Path], out: Path) -> dict[str, Any]:
    """Write the answers to each file in the folder `data` to the folder `out`. Raises Failure.

    `trained` are the folders of the datasets that the model was trained on. Returns the fields of
    polyshare.runner.jobs.scorer.AnsweredRun. Each file is a separate request, so that the predictor can't skip a file.
    """
    with reported_as("model"):
        predictor = Predictor(model / "model.onnx", request.rules, threads=1)  # an evaluation job gets one core
    with reported_as("data"):
        files = sources.find_sources(data)
    report = Totals()
    rows = 0
    for file in files:
        with reported_as("inputs"), reported_as("model", RunFailed):
            given = Given(file.name, [file])
            batches = list(predictor.stream([given], report, request.of_predictor, by_token=True))
        rows += save_answers(file, batches, out)
    if rows < request.least_rows:
        raise Failure("rows", f"the model's inputs have {counted(rows, 'row')}, and need {request.least_rows:,}")

    index = {"files": [file.name for file in files], "classes": predictor.classes, "targets": predictor.targets}
    (out / _INDEX).write_text(json.dumps(index), "utf-8")
    lines = map(Line.parse, dict.fromkeys(predictor.notices(report)))
    return {
        "files": len(files),
        "rows": rows,
        "seen_files": seen.count_files(files, trained, list(predictor.columns), request),
        "warnings": [line.text for line in lines if line.is_warning],
    }


def save_answers(file: Source, batches: Sequence[AnswerBatch], out: Path) -> int:
    """Write the outputs for one input file to an .npz file. Returns the number of its rows. Raises Failure."""
    if ".." in file.folders:
        raise Failure("data", f"{file.name} is outside its archive: register the files unpacked")
    if not batches:
        raise Failure("inputs", f"{file.name} has no rows for the model: choose other files")
    outputs = joined([batch.outputs for batch in batches])
    rows = max(len(np.atleast_1d(output)) for output in outputs.values())
    if file.suffix in _ONE_SAMPLE:
        rows = 1
        outputs = {name: output[0] if output.shape[:1] == (1,) else output for name, output in outputs.items()}
    if lines := [batch.table.lines for batch in batches if batch.table is not None]:
        renamed = unused_name("line", outputs)  # a model must not choose the rows to which its answers belong
        outputs = {renamed if name == "line" else name: output for name, output in outputs.items()}
        outputs["line"] = np.concatenate(lines)
    _save(out / f"{file.name}.npz", _plain_arrays(outputs))
    return rows


def _plain_arrays(outputs: Mapping[str, Any]) -> dict[str, np.ndarray]:
    """Arrays that need no pickle. If an output is an array of arrays, each of its rows gets a name such as boxes/0."""
    found = {}
    for name, output in outputs.items():
        array = np.asarray(output)
        if array.dtype != object:
            found[name] = array
        elif all(isinstance(item, str) for item in array.flat):
            found[name] = array.astype(str)
        elif array.ndim == 1 and all(isinstance(row, np.ndarray) for row in array):
            found |= _plain_arrays({f"{name}/{number}": row for number, row in enumerate(array)})
        else:
            raise Failure("model", f"the output {name[:80]!r} is not a tensor: only tensors can be scored")
    return found


def _save(path: Path, arrays: Mapping[str, np.ndarray]) -> None:
    """Write an .npz file. `np.savez_compressed` would mistake an output named `file` for its own argument."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as archive:
        for name, array in arrays.items():
            with archive.open(f"{name}.npy", "w", force_zip64=True) as member:
                np.lib.format.write_array(member, array, allow_pickle=False)
