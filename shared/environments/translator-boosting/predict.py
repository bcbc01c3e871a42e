"""Runs the native model (harness.predict)."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import boosters
import estimator_inputs
import estimator_outputs
import harness
import numpy as np


def load(folder: Path, file: str) -> harness.Ready:
    found = boosters.load(folder / file)
    return lambda signature: _answer(found, signature)


def _answer(found: boosters.Model, signature: dict[str, Any]) -> harness.Answer:
    if found.is_file and hasattr(found.module, "answer"):
        from_file = found.module.answer(found.model, signature["native"]["classes"])
        return lambda arrays: from_file(estimator_inputs.native_batch(None, signature["inputs"], arrays))

    def answer(arrays: harness.Arrays) -> dict[str, Any]:
        model = found.model if found.trees is None else None  # trees alone take the plain array
        data = estimator_inputs.native_batch(model, signature["inputs"], arrays)
        answers = {
            one["name"]: estimator_outputs.native_answer(found.model, one["method"], data)
            for one in signature["outputs"]
        }
        return {name: _flat(name, value) for name, value in answers.items()}

    return answer


def _flat(name: str, value: Any) -> Any:
    """CatBoost gives labels of several classes as a column, in an array of objects."""
    array = np.asarray(value)
    if name == "label" and array.dtype == object:
        array = np.array(array.ravel().tolist()).reshape(array.shape)
    return array.reshape(-1) if name == "label" and array.size == len(array) else array


if __name__ == "__main__":
    harness.predict(load)
