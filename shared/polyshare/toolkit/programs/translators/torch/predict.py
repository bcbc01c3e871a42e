"""Runs the original PyTorch model, for the comparison with its translation (see harness.predict)."""

from __future__ import annotations

from pathlib import Path

import torch

from polyshare.toolkit.model_files.formats import format_of
from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.common import harness
from polyshare.toolkit.programs.translators.networks import first_step, last_step
from polyshare.toolkit.programs.translators.torch import adapter, loading, pretrained


def load(folder: Path, file: str) -> harness.Ready:
    if (folder / file / adapter.CONFIG).is_file():
        return lambda signature: _answer(pretrained.load(folder / file, signature.native))
    if (folder / file).is_dir():
        model = pretrained.load(folder / file, {})
        return lambda _: _answer(model)
    early = None  # other files can be loaded only once the signature is known
    if format_of(folder / file) in loading.SELF_DESCRIBING:
        early = loading.load(folder, file, {})

    def ready(signature: ConvertedModel) -> harness.Answer:
        loaded = early or loading.load(folder, file, signature.native)
        return lambda arrays: dict(
            zip(loaded.outputs, loaded.call([arrays[one["name"]] for one in loaded.inputs]), strict=True)
        )

    return ready


def _answer(model: pretrained.LoadedPretrained) -> harness.Answer:
    return lambda arrays: model.call(model.module, {name: torch.from_numpy(one) for name, one in arrays.items()})


def main() -> None:
    harness.predict(last_step.loader(first_step.loader(load)))
