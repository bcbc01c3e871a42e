"""Compares an ONNX file with the answers that the model gave to its user, on data that the gate never saw.

`save` runs where a test trains a model; `python fresh.py MODEL.onnx FRESH.npz` runs in the gate's environment and
prints {"rows": …, "wrong": …, "example": …}.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np


def save(folder: Path, inputs: Mapping[str, Any] | Any, answers: Mapping[str, Any] | Any) -> None:
    """Write FOLDER/fresh.npz: fresh inputs and the answers of the user's own call, such as `model.predict(frame)`.

    Inputs are an array, or columns or tensors by name (a pandas.DataFrame will do); answers are an array, or arrays by
    the translation's output names.
    """
    columns = {str(name): inputs[name] for name in inputs} if hasattr(inputs, "keys") else {"": inputs}
    named = answers if isinstance(answers, Mapping) else {"": answers}
    arrays = {f"input/{name}": _plain(value) for name, value in columns.items()}
    arrays |= {f"output/{name}": _plain(value) for name, value in named.items()}
    np.savez(folder / "fresh.npz", **arrays)


def _plain(value: Any) -> np.ndarray:
    array = np.asarray(value)
    return (
        np.array(["" if one is None or one != one else str(one) for one in array.ravel()]).reshape(array.shape)
        if (array.dtype.kind in "OST")
        else array
    )


def compare(model: Path, fresh: Path) -> dict[str, Any]:
    """The number of rows, and of those with an answer that a user would call different."""
    import onnxruntime

    session = onnxruntime.InferenceSession(str(model), providers=["CPUExecutionProvider"])
    with np.load(fresh, allow_pickle=False) as arrays:
        inputs = {key.partition("/")[2]: arrays[key] for key in arrays.files if key.startswith("input/")}
        answers = {key.partition("/")[2]: arrays[key] for key in arrays.files if key.startswith("output/")}
    names = [one.name for one in session.get_outputs()]
    feed = _feed(session.get_inputs(), inputs)
    rows = len(next(iter(answers.values())))
    fixed = session.get_inputs()[0].shape[0]
    size = fixed if isinstance(fixed, int) else rows
    parts = [
        session.run(names, {name: array[start : start + size] for name, array in feed.items()})
        for start in range(0, rows, size)
    ]
    found = dict(zip(names, [np.concatenate(one) for one in zip(*parts, strict=True)], strict=True))
    wrong = np.zeros(rows, dtype=bool)
    for name, native in answers.items():
        wrong |= _differ(native, np.asarray(found[name or names[0]]))
    first = int(np.argmax(wrong)) if wrong.any() else None
    example = (
        None
        if first is None
        else {
            name: [str(native[first])[:200], str(np.asarray(found[name or names[0]])[first])[:200]]
            for name, native in answers.items()
        }
    )
    return {"rows": rows, "wrong": int(wrong.sum()), "example": example}


def _feed(wanted: list[Any], inputs: dict[str, np.ndarray]) -> dict[str, np.ndarray]:
    """The inputs by the ONNX file's names, else in its order; several columns may be one input."""
    kinds = {"float": "float32", "double": "float64", "string": "O"}
    if len(wanted) == 1 and len(inputs) > 1:
        inputs = {wanted[0].name: np.column_stack([one.astype(object) for one in inputs.values()])}
    if not {one.name for one in wanted} <= inputs.keys():
        inputs = dict(zip([one.name for one in wanted], inputs.values(), strict=True))
    feed = {}
    for one in wanted:
        kind = one.type.removeprefix("tensor(").removesuffix(")")
        array = inputs[one.name].astype(kinds.get(kind, kind))
        feed[one.name] = array.reshape(-1, 1) if array.ndim == 1 and len(one.shape) == 2 else array
    return feed


def _differ(native: np.ndarray, onnx: np.ndarray) -> np.ndarray:
    """Rows whose label differs, or a number by more than 1e-3 of the column's size."""
    onnx = onnx.reshape(native.shape)
    if native.dtype.kind not in "f":
        differ = native.astype(str) != onnx.astype(str)
    else:
        scale = np.nanmax(np.abs(native), initial=1e-9)
        with np.errstate(invalid="ignore"):
            differ = ~((np.abs(native - onnx) <= 1e-3 * scale) | (np.isnan(native) & np.isnan(onnx)))
    return differ.reshape(len(native), -1).any(axis=1)


if __name__ == "__main__":
    print(json.dumps(compare(Path(sys.argv[1]), Path(sys.argv[2]))))
