"""The least memory and disk space that a model's translation needs, from the names and sizes of its files."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import PurePosixPath

from polyshare.runner.translation.model_search import DEFAULT

_PART = re.compile(r"-\d+-of-\d+|(?<=\.onnx)[._]data.*")  # in the names of shards and of external data
_WEIGHTS = ("model.safetensors", "pytorch_model.bin", "model.onnx")


@dataclass(frozen=True, slots=True)
class Footprint:
    """The needs of a translation, in bytes. `memory` is for all its runs together."""

    weights: int
    memory_of_run: int
    memory: int
    disk: int


def of(sizes: Mapping[str, int], file: str | None, dtype: str | None) -> Footprint:
    """Returns a lower bound of a translation's needs. Only files that are certainly the weights count."""
    models = Counter[str]()
    for path, size in sizes.items():
        models[_PART.sub("", path)] += size
    chosen = PurePosixPath(_PART.sub("", file or "."))
    usual = _WEIGHTS if file else (DEFAULT, *_WEIGHTS)
    names = [str(chosen), *(str(chosen / name) for name in usual)]
    only = sum(sizes.values()) if len(models.keys() - {"signature.json", "README.md"}) == 1 else 0
    weights = next((models[name] for name in names if name in models), only)
    memory_of_run = 2 * weights if dtype == "int8" else weights
    return Footprint(weights, memory_of_run, memory=2 * weights, disk=4 * weights)
