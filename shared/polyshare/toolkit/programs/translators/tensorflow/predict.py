"""Runs the original TensorFlow, Keras or TFLite model, for the comparison with its translation (harness.predict)."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.common import harness
from polyshare.toolkit.programs.translators.networks import first_step, last_step
from polyshare.toolkit.programs.translators.tensorflow import loading


def load(folder: Path, file: str) -> harness.Ready:
    return lambda signature: _answer(loading.load(folder / file, signature.native), signature)


def _answer(loaded: loading.LoadedFunction, signature: ConvertedModel) -> harness.Answer:
    outputs = [one["name"] for one in signature.outputs]  # Keras can name a subclassed model anew on each load

    def answer(arrays: harness.Arrays) -> dict[str, Any]:
        return dict(zip(outputs, loaded.call([arrays[one["name"]] for one in loaded.inputs]), strict=True))

    return answer


def main() -> None:
    harness.predict(last_step.loader(first_step.loader(load)))
