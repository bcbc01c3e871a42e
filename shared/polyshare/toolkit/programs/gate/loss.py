"""Measures how far reducing a model to float16 or int8 changes its answers (the *loss*), and how fast it runs.

Both are measured one row at a time, and only on *registered* rows: real rows from a dataset in the registry. The
batches also contain generated rows, and mark the registered ones with the origin "test".
"""

from __future__ import annotations

import itertools
import statistics
import time
from collections import Counter
from collections.abc import Iterator
from typing import Any

import numpy as np

from polyshare.toolkit.data.image_plan import ImagePlan
from polyshare.toolkit.data.rules import MaskRules
from polyshare.toolkit.programs.gate.batches import Batches
from polyshare.toolkit.programs.gate.compare import feed
from polyshare.toolkit.programs.gate.measures import texts_of
from polyshare.toolkit.programs.gate.rows import Columns
from polyshare.toolkit.programs.gate.task import GateTask

_TIMED = 9  # rows


def real_rows(session: Any, batches: Batches) -> Iterator[tuple[str, int, int, Columns]]:
    """Yield (batch name, position in the batch, position in the inputs, inputs) for each registered row.

    The inputs contain only that row, or its whole batch if the model fixes its batch size.
    """
    inputs = session.get_inputs()
    is_fixed = any(isinstance(one.shape[0], int) for one in inputs)
    for plan in batches.plan:
        for at in (at for at, origin in enumerate(plan["origins"]) if origin == "test"):
            rows, place = slice(at, at + 1), 0
            if is_fixed:
                rows, place = slice(None), at
            columns = {one.name: batches.arrays[f"{plan['batch']}/{one.name}"][rows] for one in inputs}
            yield plan["batch"], at, place, feed(columns)


def milliseconds(session: Any, batches: Batches) -> float:
    """The median time of a row."""
    times = []
    for *_, columns in itertools.islice(real_rows(session, batches), _TIMED):
        for _ in range(2):  # the first call allocates memory
            begun = time.thread_time()
            session.run(None, columns)
        times.append(time.thread_time() - begun)
    return float(f"{statistics.median(times) * 1000:.3g}")


def with_roles(signature: GateTask) -> list[dict[str, Any]]:
    """The model's outputs, with the roles by which their loss is measured.

    A segmenter's first output gets the role "mask". If a model has classes and only one output of values, that output
    gets the role "scores", even if the values are logits.
    """
    if mask := signature.rules.get("mask"):
        axis = 0 if ImagePlan([], signature.inputs[0]["shape"][1:]).has_channels_first else -1
        return [signature.outputs[0] | {"role": "mask", "mask": mask, "axis": axis}]
    if signature.classes and len(signature.outputs) == 1 and signature.outputs[0]["role"] == "values":
        return [signature.outputs[0] | {"role": "scores"}]
    return signature.outputs


def losses(session: Any, batches: Batches, native: Any, outputs: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """For each output: how many labels changed, and how far the numbers moved."""
    sums: dict[str, Any] = {one["name"]: Counter() for one in outputs}
    for batch, at, place, columns in real_rows(session, batches):
        for one, answer in zip(outputs, session.run(list(sums), columns), strict=True):
            expected = np.asarray(native[f"{batch}/{one['name']}"][at])
            _add_row(sums[one["name"]], one, expected, np.asarray(answer[place]))
    return [_loss(name, found) for name, found in sums.items()]


def _add_row(sums: Any, output: dict[str, Any], native: np.ndarray, reduced: np.ndarray) -> None:
    """Add both models' answers for one row to the sums of an output."""
    if output["method"] == "decision_function" and reduced.size == 2 * native.size:
        reduced = reduced[1]  # scikit-learn returns only the decision for the second of two classes
    reduced = reduced.reshape(native.shape)
    sums["rows"] += 1
    if output["role"] == "label" or reduced.dtype.kind != "f":
        sums.update(labels=native.size, changed=int((texts_of(native) != texts_of(reduced)).sum()))
        return
    if output["role"] == "mask":
        before, after = (_pixel_classes(one, output["mask"], output["axis"]) for one in (native, reduced))
        sums.update(labels=before.size, changed=int((before != after).sum()))
    if output["role"] == "scores" and native.ndim and native.shape[-1] > 1:
        changed = int((native.argmax(-1) != reduced.argmax(-1)).sum())
        sums.update(labels=native.size // native.shape[-1], changed=changed)
    finite = np.isfinite(native) & np.isfinite(reduced)
    a, b = native[finite].astype(np.float64), reduced[finite].astype(np.float64)
    sums.update(error=(a - b) @ (a - b), size=a @ a, cosine=a @ b / (np.sqrt((a @ a) * (b @ b)) or 1))


def _pixel_classes(scores: np.ndarray, mask: MaskRules, axis: int) -> np.ndarray:
    return np.asarray(scores > mask["threshold"] if mask["rule"] == "above" else scores.argmax(axis))


def _loss(name: str, sums: Any) -> dict[str, Any]:
    error = cosine = None
    if "size" in sums:  # the output has floats
        error = float(np.sqrt(sums["error"] / (sums["size"] or 1)))
        cosine = float(sums["cosine"] / sums["rows"])
    return {
        "output": name,
        "rows": sums["rows"],
        "labels": sums["labels"],
        "labels_changed": sums["changed"],
        "relative_error": error,
        "cosine": cosine,
    }
