"""Saves the answers of a *live model*, the object in a training program's memory, together with their inputs.

This runs in the training's sandbox, after the program has ended. When the model is translated to ONNX,
polyshare.toolkit.programs.gate.live_answers passes the same inputs to the translation, and compares the answers.

The saved files contain rows of the dataset. So they go to the program's working folder, whose files only the readers of
the data can fetch, and not to the model's folder.
"""

from __future__ import annotations

import hashlib
import json
import os
import shutil
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import numpy as np

from polyshare.toolkit.observer.check.outcome import CheckOutcome
from polyshare.toolkit.observer.notes import LiveAnswers, SavedModel
from polyshare.toolkit.observer.sample import Sample

FOLDER = "polyshare-examples-live"  # as polyshare.runner.translation.answers.LIVE
_MOST_DEVIATIONS = 0.5  # how far the answers' mean may be from the targets', in standard deviations of the targets


def clear() -> None:
    """Remove the saved answers that a resumed training has inherited from the earlier training."""
    shutil.rmtree(_folder(), ignore_errors=True)


def write(model: SavedModel, outcome: CheckOutcome) -> str:
    """Save a model's answers in an .npz file. Returns its name without the suffix, or "" if no answer can be compared.

    The file has the calls that the program made to predict. Only if none of these is usable, it has the answers to rows
    of the training.
    """
    for is_of_training in (False, True):
        calls = (one for one in model.answered if one.is_of_training == is_of_training)
        arrays = {f"{at}/{key}": array for at, one in enumerate(calls) for key, array in _arrays(one, outcome)}
        if arrays:
            name = hashlib.sha256(repr((model.place.path, model.place.key)).encode()).hexdigest()[:16]
            _folder().mkdir(exist_ok=True)
            np.savez(_folder() / f"{name}.npz", **arrays)
            return name
    return ""


def write_errors(messages: dict[str, str]) -> None:
    """Keep the messages of the observer's errors, for a translation that fails because of one."""
    if messages:
        _folder().mkdir(exist_ok=True)
        (_folder() / "errors.json").write_text(json.dumps(messages), "utf-8")


def is_on_level(model: SavedModel) -> bool:
    """Whether a model's answers to the rows of its training have about the mean of their targets."""
    target = model.received.target
    answers = next((one.outputs[0] for one in model.answered if one.is_of_training), None)
    if target is None or answers is None or not answers.size or answers.size != len(answers) * target.width:
        return False
    y = np.column_stack(target.columns)
    return bool(abs(answers.mean() - y.mean()) <= _MOST_DEVIATIONS * y.std())


def _arrays(answered: LiveAnswers, outcome: CheckOutcome) -> Iterator[tuple[str, Any]]:
    """Yield the named arrays that record one call; none if the call has no usable rows or outputs.

    If the description has `steps`, the translation will include this preprocessing, such as a scaler. The saved inputs
    are then the raw values before the steps, and rows whose raw values can't be found are left out.

    If the model computed in float16 or bfloat16, "half_type" names that type. "roundings" then has the largest error
    that the type caused in each output, which widens the tolerance of the comparison.
    """
    count = len(answered.inputs[0])
    rows, inputs = np.arange(count), dict(_inputs(answered.inputs, outcome.signature))
    if "steps" in outcome.signature and count:
        assert outcome.before_steps
        rows, inputs = outcome.before_steps(answered.inputs[0])
    kept = [at for at, output in enumerate(answered.outputs) if output.shape[:1] == (count,)]
    if not (len(rows) and kept):
        return
    yield "call", answered.call
    outputs = {f"output/{number}": answered.outputs[at][rows] for number, at in enumerate(kept)}
    for name, array in (inputs | outputs).items():
        yield name, np.array(array.tolist()) if array.dtype == object else array
    if answered.inputs[0].width * count == answered.outputs[0].size:  # it may be an autoencoder
        with suppress(ValueError):  # of texts
            yield "received", answered.inputs[0].as_array()[rows].astype(np.float64)
    if answered.half_type:
        yield "half_type", answered.half_type
        yield "roundings", [answered.roundings[at] for at in kept]


def _inputs(samples: list[Sample], signature: dict[str, Any]) -> Iterator[tuple[str, np.ndarray]]:
    """Yield the inputs as the model received them: as named columns if the names are known, or else as tensors."""
    first = samples[0]
    names = [column["name"] for column in signature.get("columns", ()) if isinstance(column, dict)] or first.names
    if len(samples) == 1 and names and len(names) == len(first.columns):
        yield from ((f"column/{name}", values) for name, values in zip(names, first.columns, strict=True))
        return
    for at, sample in enumerate(samples):
        yield f"tensor/{sample.key or at}", sample.as_array().reshape(-1, *signature.get("image_shape", sample.shape))


def _folder() -> Path:
    return Path(os.environ["SM_MODULE_DIR"], FOLDER)
