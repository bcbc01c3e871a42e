"""Prepares a converted ONNX file for the comparison with its original model.

This is the first step of the *gate*, the check that every translation must pass. It validates the file, makes it
canonical, *reduces* it to float16 or int8 on request, runs it once, and generates the inputs for the comparison.
"""

from __future__ import annotations

import hashlib
import tempfile
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import numpy as np
import onnx
import onnxruntime

from polyshare.toolkit.inference.examples import files_with_answers
from polyshare.toolkit.inference.pretrained.preprocessing import NoPreprocessor, Preprocessor
from polyshare.toolkit.model_files.onnx_operators import OperatorRefused
from polyshare.toolkit.programs.gate import (
    batches,
    branches,
    detections,
    effort,
    facts,
    loss,
    reduction,
    sample_batches,
    test_data,
)
from polyshare.toolkit.programs.gate.admit import admit
from polyshare.toolkit.programs.gate.canonical import canonical
from polyshare.toolkit.programs.gate.compare import feed
from polyshare.toolkit.programs.gate.rows import HEAVY, InputSpace, generated
from polyshare.toolkit.programs.gate.task import GateTask
from polyshare.toolkit.programs.onnx_files.weights import DATA, Weights

HEAVY_WORK = 50_000_000  # multiplications for one row
MIN_REAL_ROWS = 8  # for a reduced model
MAX_CALIBRATION = 64  # rows
MIN_CALIBRATION_STEP = 3  # at most every third row calibrates


@dataclass(frozen=True)
class Folders:
    """The registered data, and the files of the model's preprocessor."""

    test: Path | None = None
    processor: Path = Path("processor")


@dataclass(frozen=True)
class FirstRound:
    """The first inputs of the comparison. Further rows can be generated from `space`.

    Detectors and pretrained models have no `space`.
    """

    space: InputSpace | None
    batches: batches.Batches
    summary: str
    registered: int  # rows

    @property
    def basis(self) -> str:
        """The source of the rows, as in `InputSpace.basis`."""
        if self.space:
            return self.space.basis
        return "data" if self.registered else "none"


@dataclass(frozen=True)
class Gated:
    """A model that passed the checks of `gate`, with the inputs on which it will be compared."""

    facts: dict[str, Any]
    session: onnxruntime.InferenceSession
    inputs: FirstRound
    seed: int


def gate(candidate: Path, target: Path, task: GateTask, opset: int, folders: Folders) -> Gated:
    """Check a candidate against its translator's signature, and write its canonical form to `target`.

    Raises Refused.
    """
    weights = Weights()
    model, found = _checked(admit(candidate, weights), task)
    if found["opset"]["ai.onnx"] != opset:
        raise OperatorRefused(f"opset {opset} was requested, but the model has {found['opset']['ai.onnx']}")
    method = reduction.method(model, task.reduced) if task.reduced else None
    task = replace(task, calibrated=method == reduction.STATIC)
    with tempfile.TemporaryDirectory() as name:
        full = Path(name, "full.onnx")
        if method:
            weights.save(model, full)
            model, found = _checked(_reduced(model, weights, full, task, folders), task)
        weights.save(model, target)
        comparisons = branches.Branches(model, weights)
        weights.data.clear()
        session, start = open_session(target), seed(target)
        found["row_size"] = _row_size(model, session, task)
        made = inputs(start, replace(task, row_size=found["row_size"]), folders)
        _run_once(session, made.batches, is_registered=bool(made.registered))
        if method:
            found["reduction"] = {
                "dtype": task.reduced,
                "method": method,
                "calibrated": task.calibrated,
                "size": _size(target),
                "float32_size": _size(full),
                "milliseconds": loss.milliseconds(session, made.batches),
                "float32_milliseconds": loss.milliseconds(open_session(full), made.batches),
            }
    found["one_sided"] = comparisons.cover(made.space, made.batches, start)
    found["basis"] = made.basis
    found |= {"test_data": made.summary, "test_rows": made.registered}
    found["has_answers"] = bool(task.example and folders.test and files_with_answers(folders.test, task.charset))
    return Gated(found, session, made, start)


def inputs(seed: int, task: GateTask, folders: Folders, *, calibration: bool = False) -> FirstRound:
    """The inputs for the comparison, or for a `calibration`. The same arguments give the same rows. Raises Refused."""
    if task.boxes:
        made, count = detections.inputs(seed, task, folders.test)
        return FirstRound(None, made, f"{count} images" if count else "none", count)
    if task.processing:
        return _sample_inputs(seed, task, folders, calibration=calibration)
    return _array_inputs(seed, task, folders, calibration=calibration)


def save(arrays: dict[str, Any], path: Path) -> None:
    """Write an .npz file; the same arrays give the same bytes."""
    with path.open("wb") as file:
        np.savez(file, **arrays)


def seed(path: Path) -> int:
    """The seed of all generated inputs, from the canonical file."""
    with path.open("rb") as file:
        return int.from_bytes(hashlib.file_digest(file, "sha256").digest()[:8], "big")


def open_session(data: bytes | Path) -> onnxruntime.InferenceSession:
    """Open a model in ONNX Runtime on the CPU, with one thread for reproducible sums. Raises Refused."""
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = options.inter_op_num_threads = 1
    options.use_deterministic_compute = True
    options.log_severity_level = 3
    try:
        session = onnxruntime.InferenceSession(data, options, providers=["CPUExecutionProvider"])
    except Exception as error:
        raise OperatorRefused(f"ONNX Runtime can't run the model: {str(error)[:2000]}") from error
    session.disable_fallback()
    if session.get_providers() != ["CPUExecutionProvider"]:
        raise OperatorRefused(f"ONNX Runtime fell back to {session.get_providers()}")
    return session


def _sample_inputs(seed: int, task: GateTask, folders: Folders, *, calibration: bool) -> FirstRound:
    """The inputs of a model that has a preprocessor."""
    model = Preprocessor(folders.processor, task.processing)
    real: list[sample_batches.Named] = []
    count, summary = 0, "none"
    if folders.test:
        real, count, summary = sample_batches.registered(model, task, folders.test)
    _check_enough_rows(task, len(real), summary)
    real = [real[at] for at in _usable_rows(task, len(real), calibration=calibration)]
    try:
        made = sample_batches.make(model, task.inputs, real, seed, task.rows)
    except NoPreprocessor as error:
        raise OperatorRefused(str(error)) from error
    return FirstRound(None, made, summary, count)


def _array_inputs(seed: int, task: GateTask, folders: Folders, *, calibration: bool) -> FirstRound:
    """The inputs of a model without a preprocessor."""
    InputSpace.of(task, None)  # refuses a bad signature before test data are read
    registered = test_data.read(folders.test, task) if folders.test else test_data.RealRows()
    table, summary = registered.rows, registered.summary
    count = len(next(iter(table.values()))) if table else 0
    _check_enough_rows(task, count, summary)
    kept = _usable_rows(task, count, calibration=calibration)
    if table and len(kept) < count:
        table = {name: array[kept] for name, array in table.items()}
    known = InputSpace.of(task, table)
    made = batches.make(known, table, seed, task.rows)
    if registered.file and registered.rows:
        batches.add_file_rows(made, known, registered.rows, registered.file)
    return FirstRound(known, made, summary, count)


def _check_enough_rows(task: GateTask, count: int, summary: str) -> None:
    measures_loss = task.reduced and not task.certified
    if measures_loss and count < MIN_REAL_ROWS:
        raise OperatorRefused(
            f"the loss of {task.reduced} is measured on at least {MIN_REAL_ROWS} real rows (the data: "
            f"{summary}): add --example FILE with more"
        )


def _usable_rows(task: GateTask, count: int, *, calibration: bool) -> np.ndarray:
    """The positions of the registered rows for the calibration, or else for the comparison.

    No row serves both, so that a loss is never measured on rows that the model was calibrated with.
    """
    calibrates = np.zeros(count, dtype=bool)
    if task.calibrated:
        step = max(MIN_CALIBRATION_STEP, count // MAX_CALIBRATION)
        calibrates[::step] = True
    return np.flatnonzero(calibrates if calibration else ~calibrates)


def _checked(model: onnx.ModelProto, task: GateTask) -> tuple[onnx.ModelProto, dict[str, Any]]:
    """The canonical form of a model, and its facts."""
    try:
        onnx.checker.check_model(model, full_check=True)
        data = canonical(model)
        model = onnx.load_model_from_string(data)
        onnx.checker.check_model(model, full_check=True)
        inferred = onnx.shape_inference.infer_shapes(model, check_type=True, strict_mode=True, data_prop=True)
    except Exception as error:
        raise OperatorRefused(f"the ONNX checker refuses the model: {str(error)[:2000]}") from error
    return model, {**facts.facts(model, inferred, task), "canonical_again": canonical(model) == data}


def _reduced(model: onnx.ModelProto, weights: Weights, full: Path, task: GateTask, folders: Folders) -> onnx.ModelProto:
    if task.reduced == "float16":
        reduction.to_float16(model, weights)
        return model
    weights.data.clear()
    rows = None
    if task.calibrated:
        made = inputs(0, task, folders, calibration=True).batches
        rows = (columns for *_, columns in loss.real_rows(open_session(full), made))
    with tempfile.TemporaryDirectory() as folder:
        reduction.to_int8(full, Path(folder, "model.onnx"), rows)
        return admit(Path(folder, "model.onnx"), weights)


def _size(path: Path) -> int:
    return sum(one.stat().st_size for one in (path, path.with_name(DATA)) if one.exists())


def _row_size(model: onnx.ModelProto, session: onnxruntime.InferenceSession, task: GateTask) -> int:
    """The count of numbers in a row's inputs and outputs, if it is so large that batches must be small; else 0.

    A row that takes long to compute counts as a large one.
    """
    if task.processing or task.boxes:
        return 0
    known = InputSpace.of(task, None)
    rows = known.batch or 1
    work = 0
    try:
        columns = feed(generated(known, rows, np.random.default_rng(0)))
        answers = session.run(None, columns)
        work = effort.multiplications(model, {name: array.shape for name, array in columns.items()}) // rows
    except Exception:  # it may need rows like the registered ones; the comparison reports failures
        answers = []
    size = known.width + sum(int(np.size(one)) for one in answers) // rows
    if size >= HEAVY:
        return size
    return HEAVY if work >= HEAVY_WORK else 0


def _run_once(session: onnxruntime.InferenceSession, made: batches.Batches, *, is_registered: bool) -> None:
    first = made.plan[0]["batch"]
    try:
        session.run(None, feed({one.name: made.arrays[f"{first}/{one.name}"] for one in session.get_inputs()}))
    except Exception as error:
        message = str(error).partition("Status Message:")[0] if is_registered else str(error)  # it can quote a cell
        raise OperatorRefused(f"ONNX Runtime can't run the model on an ordinary input: {message[:2000]}") from None
