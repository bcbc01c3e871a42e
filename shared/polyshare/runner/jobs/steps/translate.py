"""The steps of a translation job, which converts a model to ONNX and checks the result against the original."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from polyshare.core.api import CompleteJob
from polyshare.core.domain.channels import BASE, CODE, EXAMPLES
from polyshare.core.domain.manifest import Entry
from polyshare.core.domain.translations import REFUTES
from polyshare.core.domain.wheel import Wheel
from polyshare.errors import Invalid
from polyshare.runner.jobs import contract, imported_code, outputs, packages, sizing
from polyshare.runner.jobs.steps.attempt import Attempt
from polyshare.runner.jobs.steps.place import TRANSLATION_RUNS
from polyshare.runner.sandbox.run import Finished, Prepared, Run, never
from polyshare.runner.translation import isolated_find, pipeline
from polyshare.runner.translation.answers import OtherAnswers
from polyshare.runner.translation.options import ConversionOptions
from polyshare.runner.translation.runs import is_public


def perform(attempt: Attempt) -> CompleteJob:
    """Translate a model to ONNX, and publish the translation or the report of its failure."""
    chosen = attempt.document.translate or {}
    options = ConversionOptions.from_json({name: value for name, value in chosen.items() if value is not None})
    sizing.check_translation(attempt.document, attempt.place.capacity, attempt.limits)
    runs = _Runs(attempt, options)
    attempt.layout.make()
    channels = attempt.fetch_inputs()
    if "model" not in channels:
        raise Invalid("a translation needs a model")
    model = attempt.layout.channel("model")
    attempt.refuse_imported_code(lambda: imported_code.in_translation(model, options))

    attempt.reporter.stage("running")
    work = attempt.place.work / "translation"
    work.mkdir()
    try:
        translated = pipeline.translate(
            runs.execute,
            work=work,
            model=model,
            data=_registered_data(attempt.layout),
            code=attempt.layout.code if CODE in channels else None,
            bases={name.removeprefix(BASE): attempt.layout.channel(name) for name in channels if name.startswith(BASE)},
            work_files=attempt.layout.channel(EXAMPLES),
            options=options,
            prepare=runs.prepare,
            limits=attempt.limits,
            concurrent=attempt.place.concurrent,
        )
    except OtherAnswers as error:
        advice = _publish_differences(attempt, work, error)
        return attempt.failure(error.message + advice, metadata={REFUTES: error.refuted} if error.refuted else {})
    except pipeline.TranslationFailed as error:
        report = _publish_report(attempt, work, error)
        private_logs = [log.name for log in work.glob("*.log") if log.stat().st_size]
        advice = attempt.publish_messages(work, private_logs)
        return attempt.failure(error.message + advice, report)
    finally:
        attempt.record.wheels = runs.wheels()

    attempt.reporter.stage("publishing")
    attempt.publish_messages(work)
    entries = attempt.publish(translated.model.parent, "the translation has no files")
    return attempt.success("translated", entries, translated.metadata)


class _Runs:
    """Prepares and executes the runs of a translation, in the environments that its request pins."""

    def __init__(self, attempt: Attempt, options: ConversionOptions) -> None:
        self._attempt = attempt
        self._options = options
        self._sandbox = attempt.sandbox("uv:")
        self._translator = attempt.record.environment
        self._wheels: dict[str, Wheel] = {}

    def prepare(self, reference: str) -> Prepared:
        pinned = self._pinned(reference)
        prepared = self._attempt.prepare_environment(pinned)
        used = packages.installed(prepared, self._attempt.layout) if pinned == self._translator else prepared.wheels
        self._wheels.update({f"{wheel.name}=={wheel.version}": wheel for wheel in used})
        return prepared

    def execute(self, run: Run, ended: Callable[[], bool] = never) -> Finished:
        if run.environment.reference == self._translator:  # the run that checks the result gets no packages of the job
            run = contract.with_packages(run, self._attempt.layout, last=self._options.packages_last)
        run = replace(run, cores=self._attempt.place.cores_for(TRANSLATION_RUNS))
        finished = self._attempt.execute(self._sandbox, run, ended, reports_log=is_public(run.log))
        return self._attempt.with_advice(finished)

    def wheels(self) -> tuple[Wheel, ...]:
        """The wheels of all environments that were prepared."""
        return tuple(self._wheels[name] for name in sorted(self._wheels))

    def _pinned(self, reference: str) -> str:
        """An environment with its digest. Raises TranslationFailed if the request pins another translator."""
        for pinned in (self._translator, self._attempt.document.gate or ""):
            if pinned.startswith(reference + "@"):
                return pinned
        model = self._attempt.layout.channel("model")
        framework = isolated_find.find_model_isolated(model, self._options.file, self._options.signature).framework
        raise pipeline.TranslationFailed(
            f"the files are a {framework} model, but the metadata has another framework: "
            f"register the model with framework={framework}"
        )


def _registered_data(layout: contract.JobFolders) -> Path | None:
    """The folder of the rows on which the model and its translation are compared."""
    folders = map(layout.channel, ("test", "train"))
    return next(filter(Path.is_dir, folders), None)


def _publish_differences(attempt: Attempt, work: Path, error: OtherAnswers) -> str:
    """Upload the differing answers as work files. Returns advice to append to the failure's reason."""
    if not error.details:
        return ""
    folder = work / "differences"
    folder.mkdir()
    error.write_details(folder)
    attempt.publish_privately(folder, outputs.survey(folder, most_bytes=attempt.limits.disk_bytes))
    return f". Readers of the data get the details with `polyshare fetch {attempt.document.asset} --part work`"


def _publish_report(attempt: Attempt, work: Path, error: pipeline.TranslationFailed) -> list[Entry]:
    """Publish the public logs of a failed translation, and its certificate if there is one."""
    folder = work / "report"
    folder.mkdir()
    kept = list(filter(is_public, work.glob("*.log")))
    if error.report:
        kept.append(error.report)
    for path in kept:
        path.rename(folder / path.name)
    return attempt.publish(folder, "there is no report") if kept else []
