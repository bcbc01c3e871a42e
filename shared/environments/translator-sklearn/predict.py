"""Runs the native model (harness.predict)."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import Any

from polyshare.starting import lasting_imports

with lasting_imports():
    # First: for each of its functions, the import of skops searches all earlier modules.
    import scipy.special  # noqa: F401

    # isort: split
    import estimator_answers
    import estimator_inputs
    import estimator_parts
    import harness
    import saved_file


def load(folder: Path, file: str) -> harness.Ready:
    model, _ = saved_file.load(folder / file)
    return partial(estimator_answers.answer, model)


def stages(folder: Path, file: str) -> harness.Ready:
    """The output of each step of a pipeline, including the scores of the last one."""
    model, _ = saved_file.load(folder / file)
    *before, last = estimator_parts.steps(model)

    def answer(signature: dict[str, Any], arrays: harness.Arrays) -> dict[str, Any]:
        columns = estimator_inputs.columns(model, signature["inputs"])
        data = estimator_inputs.native_batch(columns, estimator_inputs.split(columns, arrays))
        found = {}
        for position, step in enumerate(before, 1):
            data = found[f"{position} {type(step).__name__}"] = step.transform(data)
        for method in ("transform", "decision_function", "predict_proba", "predict"):
            if hasattr(last, method):
                found[f"{len(before) + 1} {type(last).__name__}.{method}"] = getattr(last, method)(data)
        return found

    return lambda signature: partial(answer, signature)


if __name__ == "__main__":
    harness.predict(load, stages)
