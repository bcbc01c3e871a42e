"""Runs the native model (harness.predict)."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import harness
import loading
import pretrained
import torch


def load(folder: Path, file: str) -> harness.Ready:
    if (folder / file).is_dir():
        model = pretrained.load(folder / file)
        return lambda _: lambda arrays: model.call(model.module, {k: torch.from_numpy(v) for k, v in arrays.items()})
    early = None  # other files can be loaded only once the signature is known
    if loading.kind_of(folder / file) in loading.SELF_DESCRIBING:
        early = loading.load(folder, file, {})

    def ready(signature: dict[str, Any]) -> harness.Answer:
        loaded = early or loading.load(folder, file, signature["native"])
        return lambda arrays: dict(
            zip(loaded.outputs, loaded.call([arrays[one["name"]] for one in loaded.inputs]), strict=True)
        )

    return ready


if __name__ == "__main__":
    harness.predict(load)
