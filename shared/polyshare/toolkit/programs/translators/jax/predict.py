"""Runs the original JAX or Flax function, for the comparison with its translation (see harness.predict)."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import jax
import numpy as np

from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.common import harness
from polyshare.toolkit.programs.translators.jax import loading
from polyshare.toolkit.programs.translators.networks import first_step, last_step


def load(folder: Path, file: str) -> harness.Ready:
    return lambda signature: _answer(folder, file, signature)


def _answer(folder: Path, file: str, signature: ConvertedModel) -> harness.Answer:
    model = jax.jit(loading.load(folder, file, signature.native))

    def answer(arrays: harness.Arrays) -> dict[str, Any]:
        inputs = [arrays[one["name"]].astype(one["dtype"]) for one in signature.inputs]
        return {name: np.asarray(value) for name, value in model(*inputs).items()}

    return answer


def main() -> None:
    harness.predict(last_step.loader(first_step.loader(load)))
