"""Runs the original scikit-learn model, for the comparison with its translation (see harness.predict)."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import Any

from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.common import harness
from polyshare.toolkit.programs.translators.sklearn import (
    chaining,
    class_names,
    description,
    estimator_answers,
    estimator_inputs,
    estimator_parts,
)
from polyshare.toolkit.programs.translators.sklearn.chain import ChainedEstimator, as_frame
from polyshare.toolkit.programs.translators.sklearn.saved_objects import SavedObjects


def load(folder: Path, file: str) -> harness.Ready:
    saved = SavedObjects(folder)
    saved.read(file)  # while the converter is still running

    def ready(signature: ConvertedModel) -> harness.Answer:
        answer = estimator_answers.answer(_model(saved, file, signature), signature)
        return class_names.naming(answer, signature.native["labels"])

    return ready


def stages(folder: Path, file: str) -> harness.Ready:
    return lambda signature: partial(_stages, _model(SavedObjects(folder), file, signature), signature)


def _model(saved: SavedObjects, file: str, signature: ConvertedModel) -> Any:
    described = description.read(signature.native["stated"])
    return chaining.as_described(saved.model(file, described.key), described, saved)


def _stages(model: Any, signature: ConvertedModel, arrays: harness.Arrays) -> dict[str, Any]:
    """The output of each step of a pipeline, including the scores of the last one."""
    columns = estimator_inputs.columns(model, signature.inputs)
    data = estimator_inputs.native_batch(columns, estimator_inputs.split(columns, arrays))
    steps = estimator_parts.steps(model)
    found = {}
    for position, step in enumerate(steps, 1):
        if isinstance(model, ChainedEstimator) and position == len(model.before) + 1:
            data = model.feed(as_frame(data))
        if position < len(steps):
            data = found[f"{position} {estimator_parts.name_of(step)}"] = step.transform(data)
    last = steps[-1]
    for method in ("transform", "decision_function", "predict_proba", "predict"):
        if hasattr(last, method):
            found[f"{len(steps)} {type(last).__name__}.{method}"] = getattr(last, method)(data)
    return found


def main() -> None:
    harness.predict(load, stages)
