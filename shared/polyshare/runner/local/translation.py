"""Translates the model of a trial or a repetition, as the registry would after the training."""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from polyshare.core.domain.reader_messages import explained
from polyshare.runner.jobs import contract, sizing
from polyshare.runner.local.job import LocalJob
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.run import Finished, Run, never
from polyshare.runner.translation import isolated_find, pipeline
from polyshare.runner.translation.options import ConversionOptions
from polyshare.toolkit.pickled import versions
from polyshare.toolkit.reports import MESSAGES, StoredReport, Topic

_SHOWN_FILES = 3


def translate(
    job: LocalJob,
    model: Path,
    options: ConversionOptions,
    cache: Path,
    say: Callable[[str], None],
    logs: Path | None = None,
    work_files: Path | None = None,
) -> pipeline.Translated:
    """Translate the model in a folder, after the job's run. The result lies in the job's folders.

    The new folder `logs` gets the logs of a failure. Raises PolyshareError.
    The registry's side of these rules is in operations.registration.from_training.
    """
    layout = job.layout
    translator = isolated_find.find_model_isolated(model, options.file, options.signature).translator
    loads_pickles = translator.environment in versions.TRANSLATORS
    uses_source = not loads_pickles and translator.name != "onnx"
    is_described = options.trained_by == "observed program" or options.signature is not None
    packages_last = uses_source and is_described and layout.has_packages
    sandbox = job.sandbox(translator.environment)

    def execute(run: Run, ended: Callable[[], bool] = never) -> Finished:
        is_translator = run.environment.reference.startswith(f"{translator.environment}@")
        if is_translator and (loads_pickles or packages_last):
            run = contract.with_packages(run, layout, last=packages_last)
        return sandbox.run(run, cancelled=ended)

    work = Path(tempfile.mkdtemp(prefix="translation-", dir=layout.work))
    work.chmod(0o755)
    try:
        translated = pipeline.translate(
            execute,
            work=work,
            model=model.resolve(),
            data=data_of(job),
            code=job.source if uses_source and job.source.is_dir() else None,
            bases=_bases(layout, model) if uses_source else {},
            work_files=work_files and work_files.resolve(),
            options=replace(options, opset=translator.opset, packages_last=packages_last),
            prepare=lambda name: environment.prepare_environment(environment.resolve_environment(name), cache, say),
            limits=sizing.for_translation(sizing.fit_limits({}, job.estimates(), {}, job.capacity())),
        )
    except pipeline.TranslationFailed as error:
        if logs is not None:
            logs.mkdir()
            for log in work.glob("*.log"):
                shutil.copy(log, logs)
        error.message = explained(error.message, _messages_in(work))
        raise
    for text in StoredReport(_messages_in(work)).texts(Topic.UNUSED)[:_SHOWN_FILES]:
        say(f"not used to compare the translation: {text}")
    return translated


def _messages_in(work: Path) -> str:
    return (work / MESSAGES).read_text("utf-8") if (work / MESSAGES).exists() else ""


def data_of(job: LocalJob) -> Path | None:
    """The folder of the rows on which translations are compared."""
    return next(filter(Path.is_dir, map(job.layout.channel, ("test", "train"))), None)


def _bases(layout: contract.JobFolders, model: Path) -> dict[str, Path]:
    """The channels that can be the base of an adapter."""
    if not any(model.rglob("adapter_config.json")):
        return {}
    return {channel.name: channel for channel in layout.data.iterdir() if any(channel.rglob("config.json"))}
