"""Translates the model of a trial, as the registry would after the training."""

from __future__ import annotations

import shutil
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from polyshare.domain.job_request import TrainedBy
from polyshare.jobs import contract
from polyshare.pickles import versions
from polyshare.sandbox.choose import choose
from polyshare.sandbox.limits import Limits
from polyshare.sandbox.run import Finished, Prepared, Run, never
from polyshare.translation import isolated_find, pipeline
from polyshare.translation.options import ConversionOptions


def translate(
    layout: contract.JobFolders, folder: Path, trained_by: TrainedBy, prepare: Callable[[str], Prepared], limits: Limits
) -> Mapping[str, Any]:
    """Translate the model in a trial's `folder`, and return the translation's metadata. Raises PolyshareError.

    `layout` has the training's inputs, and its source as it was before the run. The subfolder `translation` gets the
    result, or the logs of a failure. The registry's side of these rules is in operations.registration.from_training.
    """
    model = folder.resolve() / "model"
    translator = isolated_find.find(model).translator
    loads_pickles = translator.environment in versions.TRANSLATORS
    uses_source = not loads_pickles and translator.name != "onnx"
    packages_last = uses_source and trained_by == "observed program" and layout.has_packages
    sandbox = choose(translator.environment)

    def execute(run: Run, ended: Callable[[], bool] = never) -> Finished:
        is_translator = run.environment.reference.startswith(f"{translator.environment}@")
        if is_translator and (loads_pickles or packages_last):
            run = contract.with_packages(run, layout, last=packages_last)
        return sandbox.run(run, cancelled=ended)

    work = layout.work / "translation"
    work.mkdir()
    try:
        translated = pipeline.translate(
            execute,
            work=work,
            model=model,
            data=next(filter(Path.is_dir, map(layout.channel, ("test", "train"))), None),
            code=layout.code if uses_source and layout.code.is_dir() else None,
            bases=_bases(layout, model) if uses_source else {},
            options=ConversionOptions(opset=translator.opset, trained_by=trained_by, packages_last=packages_last),
            prepare=prepare,
            limits=limits,
        )
    except pipeline.TranslationFailed:
        (folder / "translation").mkdir()
        for log in work.glob("*.log"):
            shutil.copy(log, folder / "translation")
        raise
    shutil.move(translated.model.parent, folder / "translation")
    return translated.metadata


def _bases(layout: contract.JobFolders, model: Path) -> dict[str, Path]:
    """The channels that can be the base of an adapter."""
    if not any(model.rglob("adapter_config.json")):
        return {}
    return {channel.name: channel for channel in layout.data.iterdir() if any(channel.rglob("config.json"))}
