"""Runs the original model of boosted trees, for the comparison with its translation (see harness.predict)."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np

from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.boosting import boosters
from polyshare.toolkit.programs.translators.common import harness
from polyshare.toolkit.programs.translators.sklearn import (
    class_names,
    description,
    estimator_answers,
    estimator_inputs,
    estimator_outputs,
)
from polyshare.toolkit.programs.translators.sklearn.saved_objects import SavedObjects


def load(folder: Path, file: str) -> harness.Ready:
    saved = SavedObjects(folder)
    saved.read(file, boosters.read)  # while the converter is still running

    def ready(signature: ConvertedModel) -> harness.Answer:
        found = boosters.load(saved, file, description.read(signature.native["stated"]))
        return class_names.naming(_answer(found, signature), signature.native["labels"])

    return ready


def _answer(found: boosters.LoadedBooster, signature: ConvertedModel) -> harness.Answer:
    def features(arrays: harness.Arrays) -> np.ndarray:
        return estimator_inputs.widened(arrays[signature.inputs[0]["name"]])

    def of_trees(arrays: harness.Arrays) -> dict[str, Any]:
        data, outputs = features(arrays), signature.outputs
        return {one["name"]: estimator_outputs.native_answer(found.model, one["method"], data) for one in outputs}

    if found.is_file and found.trees is not None and hasattr(found.module, "answer"):
        from_file = found.module.answer(found.model, signature.native["classes"])
        return lambda arrays: from_file(features(arrays))
    answer = estimator_answers.answer(found.model, signature) if found.trees is None else of_trees
    return lambda arrays: {name: _flat(name, value) for name, value in answer(arrays).items()}


def _flat(name: str, value: Any) -> Any:
    """An output as an array. Labels become a vector: CatBoost gives those of several classes as a column of objects."""
    array = np.asarray(value)
    if name == "label" and array.dtype == object:
        array = np.array(array.ravel().tolist()).reshape(array.shape)
    return array.reshape(-1) if name == "label" and array.size == len(array) else array


def main() -> None:
    harness.predict(load)
