"""The steps of a job: fetch and verify inputs, run without network, publish outputs."""

from __future__ import annotations

import errno
import logging
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import httpx

from polyshare.api import JobDocument
from polyshare.domain.evaluation import PROBLEM
from polyshare.domain.job import Job
from polyshare.domain.manifest import Entry, Manifest
from polyshare.domain.saved import INTERRUPTED, LOST_ATTEMPT, RESUMED, SAVED_CHECKPOINTS
from polyshare.errors import Invalid, Mismatch, PolyshareError, Unavailable, printable
from polyshare.jobs import contract, evaluation, files, outputs, packages, results, saved, sizing
from polyshare.jobs.ingest import ingest
from polyshare.jobs.record import Record
from polyshare.jobs.remote import Fenced, Remote
from polyshare.jobs.reporter import Reporter
from polyshare.sandbox import environment, gpus
from polyshare.sandbox.choose import choose
from polyshare.sandbox.limits import Limits
from polyshare.sandbox.run import Finished, Overloaded, Prepared, Run, Sandbox, never

_ENTRY = ("path", "size", "digest", "parts")
TRANSLATION_RUNS = 3  # at a time, with one thread each: converter, gate, native run
BUILDER = "urn:polyshare:runner:local:1"
_log = logging.getLogger("polyshare.runner")


@dataclass(frozen=True, slots=True)
class Place:
    """The folders, cores and tools of a job. `work` is an empty folder for this attempt; the caller removes it."""

    work: Path
    cache: Path  # for prepared environments
    cores: frozenset[int] = frozenset()
    gpus: tuple[Path, ...] = field(default=(), kw_only=True)  # device files of the job's own GPUs
    sandbox: Callable[[str], Sandbox] = choose
    prepare: Callable[[str, Path, Callable[[str], None]], Prepared] = environment.prepare
    builder: str = BUILDER
    concurrent: bool = True  # whether runs of a job can be parallel
    spare_cores: tuple[int, ...] = ()  # for a job that can use more than its own
    capacity: sizing.Capacity | None = None  # None on a cluster
    checkpoints: Path | None = None  # a folder beside `work` that the caller keeps for the job's next attempt

    def cores_for(self, count: int) -> frozenset[int]:
        """The job's own cores, and spare ones up to this number."""
        return self.cores.union(self.spare_cores[: max(0, count - len(self.cores))])


@dataclass(frozen=True, slots=True)
class Fetched:
    """A prepared training: the run, and the data that `publish` needs."""

    run: Run
    document: JobDocument
    begun: Mapping[str, Any]  # of the run record


def perform(job: Job, client: httpx.Client, place: Place, *, cancelled: Callable[[], bool] = never) -> bool:
    """Run a job and report its outcome. A permanent error is reported as the job's failure.

    Raises errors.Unavailable if the job should be retried later. Returns False if this attempt is fenced.
    """
    return _attempt(job, client, place, _Attempt.act, cancelled=cancelled)


def give_up(job: Job, client: httpx.Client, place: Place, reason: str) -> None:
    """Report a job as failed without running it."""
    _attempt(job, client, place, lambda attempt: attempt.abort(reason))


def wait(job: Job, client: httpx.Client, place: Place, for_room: Callable[[Limits, Reporter], None]) -> bool:
    """Wait for room for a job's limits. Returns False if that failed, or if the attempt is fenced."""
    found: list[bool] = []

    def act(attempt: _Attempt) -> None:
        attempt.wait(for_room)
        found.append(True)

    return _attempt(job, client, place, act) and bool(found)


def fetch(job: Job, client: httpx.Client, place: Place) -> Fetched | None:
    """Prepare a training that runs elsewhere. Returns None if it failed or was fenced."""
    fetched: list[Fetched] = []

    def act(attempt: _Attempt) -> None:
        fetched.append(attempt.before())

    counts = _attempt(job, client, place, act)
    return fetched[0] if fetched and counts else None


def publish(
    job: Job,
    client: httpx.Client,
    place: Place,
    document: JobDocument,
    begun: Mapping[str, Any],
    finished: Finished,
    machine: Mapping[str, str],
) -> bool:
    """Publish a training that ran elsewhere, with its log at log_path(place.work). False if the attempt is fenced."""

    def act(attempt: _Attempt) -> dict[str, Any]:
        return attempt.resume(begun, finished, machine)

    return _attempt(job, client, place, act, document=document)


def keep_checkpoints(job: Job, client: httpx.Client, place: Place, document: JobDocument) -> None:
    """Upload the checkpoints of a training whose run was lost, for its next attempt."""
    _attempt(job, client, place, _Attempt.keep_checkpoints, document=document)


def log_path(work: Path) -> Path:
    """The path of a run's log."""
    return work / "log" / "run.log"


def _attempt(
    job: Job,
    client: httpx.Client,
    place: Place,
    act: Callable[[_Attempt], dict[str, Any] | None],
    *,
    cancelled: Callable[[], bool] = never,
    document: JobDocument | None = None,
) -> bool:
    """Call `act` and report the completion that it returns, if any. Returns False if this attempt is fenced."""
    remote = Remote(job, client, cancelled=cancelled)
    try:
        known = remote.start() if document is None else document
        with Reporter(remote) as reporter:
            stopped = _either(cancelled, reporter.fenced.is_set)
            attempt = _Attempt(job, known, remote, place, reporter, stopped)
            try:
                completion = act(attempt)
            except (Fenced, Unavailable, OSError, MemoryError, httpx.HTTPError):
                raise
            except PolyshareError as error:
                completion = attempt.abort(error.message)
            except Exception as error:  # caused by the job's files, so a retry would fail too
                _log.exception("job %s", job.id)
                problem = f"{type(error).__name__}: {error}"[:500]
                completion = attempt.abort(f"the platform can't process the job's files: {problem}")
            if stopped():
                return False
        if completion is None:
            return True
        try:
            remote.complete(completion)
        except Invalid as error:  # invalid outputs: the job failed
            remote.complete(attempt.failure(error.message))
    except Fenced:
        return False
    return True


class Stopped(PolyshareError):
    """The job can't run; the message is the reason."""


class _Attempt:
    def __init__(
        self,
        job: Job,
        document: JobDocument,
        remote: Remote,
        place: Place,
        reporter: Reporter,
        stopped: Callable[[], bool],
    ) -> None:
        self._document = document
        self._remote = remote
        self._place = place
        self._report = reporter
        self._stopped = stopped
        self._action = job.action
        self._probed: Sandbox | None = None
        self._waits = False
        self._limits = sizing.limits_of(document, place.capacity, len(place.cores) or 1)
        self._layout = contract.Layout(place.work, place.checkpoints if job.action == "train" else None)
        self._log = log_path(place.work)
        self._log.parent.mkdir(exist_ok=True)
        self._record = Record(job.id, job.attempt, job.action, place.builder, limits=self._limits, log=self._log)
        self._record.asset = document.asset
        self._record.parameters = dict(document.parameters)
        self._record.program = document.program or ""
        self._record.environment = document.environment or ""
        self._record.inputs = dict(document.inputs)
        self._record.machine = environment.machine_class(self._limits.cpus)
        if place.gpus and (found := gpus.models()):
            self._record.machine |= {"accelerator": found[0], "driver": found[1]}

    def act(self) -> dict[str, Any]:
        """Run the job and return its completion. Raises PolyshareError with the reason of a failure."""
        if self._action == "ingest":
            return self._ingest()
        if self._action == "train":
            return self._train()
        if self._action == "evaluate":
            return self._evaluate()
        return self._translate()

    def failure(self, reason: str, report: list[Entry] | None = None) -> dict[str, Any]:
        """The completion of a job that failed."""
        return self._completion("failed", [], {}, reason[:4000], report or [])

    def abort(self, reason: str) -> dict[str, Any]:
        """The completion of a job that can't go on. It keeps what a training has saved on this machine."""
        return self.failure(reason, self._keep(saved.EVERYTHING))

    def keep_checkpoints(self) -> None:
        self._report.stage(INTERRUPTED)
        if entries := self._keep(saved.CHECKPOINTS):
            self._remote.keep_checkpoints([entry.to_json() for entry in entries])

    def _ingest(self) -> dict[str, Any]:
        self._report.stage("fetching")
        (listed,) = self._document.channels["inbox"]
        entries = ingest(self._remote, listed, self._place.work, self._report.say)
        return self._completion("ingested", entries, {}) | {"run": {}}  # a dataset has no run record

    def wait(self, for_room: Callable[[Limits, Reporter], None]) -> None:
        for_room(self._limits, self._report)

    def before(self) -> Fetched:
        """Prepare the environment and the inputs of a training."""
        prepared = self._prepare(self._record.environment)
        self._layout.make()
        invocation = contract.Invocation(self._document.parameters, self._document.program, self._document.contract)
        run = contract.training(prepared, self._layout, invocation, self._fetch(), self._limits, self._log)
        run = replace(run, cores=self._place.cores_for(self._limits.cpus))
        self._record.resumed_from = self._restore_checkpoints()
        self._record.wheels = packages.installed(prepared, self._layout)
        if not self._layout.has_packages:
            self._record.warnings = packages.not_installed(self._layout.code, prepared.reference)
        if self._place.gpus:
            run = gpus.granted(run, self._place.gpus)
        return Fetched(run, self._document, self._record.begun())

    def resume(self, begun: Mapping[str, Any], finished: Finished, machine: Mapping[str, str]) -> dict[str, Any]:
        """Return the completion of a training that ran elsewhere."""
        self._record.resume(begun)
        self._record.machine = machine
        self._record.finished = finished
        return self._after(finished)

    def _train(self) -> dict[str, Any]:
        run = self.before().run
        sandbox = self._sandbox(self._record.environment)
        if 0 < len(run.cores) < run.limits.cpus:
            gap = f"--cpus is {run.limits.cpus}, but the threads share the {len(run.cores)} available on this machine"
            self._record.gaps = (*self._record.gaps, gap)
            self._report.say(f"{gap}\n")
        self._report.stage("running")
        return self._after(self._execute(sandbox, run, self._report.stopping.is_set))

    def _after(self, finished: Finished) -> dict[str, Any]:
        self._report.stage("publishing")
        results.keep_evaluation(self._layout, self._log.parent)
        report = self._publish(self._log.parent, "there is no log")
        try:
            entries = self._publish_model(finished)
        except Invalid as error:
            report += self._keep(saved.EVERYTHING)
            return self.failure("; ".join([f"the training failed: {error.message}", *self._record.warnings]), report)
        report += self._keep(saved.BESIDE_A_MODEL)
        metadata = results.metadata(self._layout)
        if warnings := [*self._record.warnings, *results.warnings(self._layout)]:
            metadata["warnings"] = printable("; ".join(warnings))
        if self._record.resumed_from:
            metadata["resumed_from"] = self._record.resumed_from
        return self._completion("trained", entries, metadata, report=report)

    def _publish_model(self, finished: Finished) -> list[Entry]:
        """Raises Invalid with the reason if the run made no model."""
        if finished.status != "done":
            finished = sizing.with_advice(finished, self._document, self._limits)
            raise Invalid(results.reason(self._layout, finished))
        return self._publish(self._layout.model, saved.NO_MODEL, contract.MODEL)

    def _keep(self, prefixes: Iterable[str]) -> list[Entry]:
        """Publish what can be published of a training's folders, for its report."""
        entries = []
        for folder, found in saved.find(self._layout, prefixes, self._limits.disk_bytes):
            self._warn(saved.warnings(found))
            try:
                entries += self._upload(folder, found.files)
            except (Invalid, Mismatch) as error:
                self._warn([f"not kept: {error.message}"])
        self._record.checkpoints = saved.checkpoints_root(entries)
        return entries

    def _warn(self, warnings: Iterable[str]) -> None:
        self._record.warnings = tuple(dict.fromkeys([*self._record.warnings, *warnings]))

    def _restore_checkpoints(self) -> str:
        """Fill the folder of checkpoints. Returns their origin; empty if there are none."""
        if any(self._layout.checkpoints.iterdir()):
            return LOST_ATTEMPT
        entries = _entries(self._document.channels.get(RESUMED, ()))
        if not entries:
            return ""
        staged = self._place.work / "restored"  # an interrupted download must not pass for checkpoints
        with self._waiting_for_room():
            files.fetch(self._remote, [(RESUMED, entry, staged / entry.path) for entry in entries])
        (staged / SAVED_CHECKPOINTS).rename(self._layout.checkpoints)
        return self._document.resumed_from

    def _translate(self) -> dict[str, Any]:
        from polyshare.translation import isolated_find, pipeline  # late: other steps start faster without them

        chosen = self._document.translate or {}
        pinned = [self._record.environment, self._document.gate or ""]
        options = pipeline.Options.from_json({name: value for name, value in chosen.items() if value is not None})
        sizing.check_translation(self._document, self._place.capacity, self._limits)
        sandbox = self._sandbox("uv:")
        self._layout.make()
        channels = self._fetch()
        if "model" not in channels:
            raise Invalid("a translation needs a model")
        self._report.stage("running")
        work = self._place.work / "translation"
        work.mkdir()
        wheels: dict[str, Any] = {}

        def prepare(reference: str) -> Prepared:
            named = next((pin for pin in pinned if pin.startswith(reference + "@")), None)
            if named is None:
                model = isolated_find.find(self._layout.channel("model"), options.file).framework
                raise pipeline.TranslationFailed(
                    f"the files are a {model} model, but the metadata has another framework: "
                    f"register the model with framework={model}"
                )
            prepared = self._ready(named)
            used = packages.installed(prepared, self._layout) if named == self._record.environment else prepared.wheels
            wheels.update({f"{w.name}=={w.version}": w for w in used})
            return prepared

        def execute(run: Run, ended: Callable[[], bool] = never) -> Finished:
            if run.environment.reference == self._record.environment:  # never the gate, which judges the others
                run = contract.with_packages(run, self._layout)
            finished = self._execute(sandbox, replace(run, cores=self._place.cores_for(TRANSLATION_RUNS)), ended)
            return sizing.with_advice(finished, self._document, self._limits)

        known = next((one for one in map(self._layout.channel, ("test", "train")) if one.is_dir()), None)
        try:
            translated = pipeline.translate(
                execute,
                work=work,
                model=self._layout.channel("model"),
                data=known,
                options=options,
                prepare=prepare,
                limits=self._limits,
                concurrent=self._place.concurrent,
            )
        except pipeline.TranslationFailed as error:
            folder = work / "report"
            folder.mkdir()
            kept = list(work.glob("*.log"))
            if error.report:
                kept.append(error.report)
            for path in kept:
                path.rename(folder / path.name)
            report = self._publish(folder, "there is no report") if any(folder.iterdir()) else []
            return self.failure(error.message, report)
        finally:
            self._record.wheels = tuple(wheels[name] for name in sorted(wheels))
        self._report.stage("publishing")
        entries = self._publish(translated.model.parent, "the translation has no files")
        return self._completion("translated", entries, dict(translated.metadata))

    def _evaluate(self) -> dict[str, Any]:
        prepared = self._prepare(self._record.environment)
        self._layout.make()
        self._fetch()
        run = evaluation.run_of(prepared, self._layout, self._document.evaluate or {}, self._limits, self._log)
        self._report.stage("running")
        finished = self._execute(self._sandbox(prepared.reference), replace(run, cores=self._place.cores))
        self._report.stage("publishing")
        report = self._publish(self._log.parent, "there is no log")
        if finished.status != "done":
            failure = evaluation.failure_of(self._layout, sizing.with_advice(finished, self._document, self._limits))
            return self.failure(failure.message, report) | {"metadata": {PROBLEM: failure.problem}}
        metadata = evaluation.keep_result(self._layout)
        entries = self._publish(self._layout.model, "the evaluation has no result")
        return self._completion("evaluated", entries, metadata, report=report)

    def _prepare(self, reference: str) -> Prepared:
        self._report.stage("preparing")
        self._sandbox(reference)
        prepared = self._ready(reference)
        self._record.wheels = prepared.wheels
        return prepared

    def _sandbox(self, reference: str) -> Sandbox:
        """The job's sandbox, which is probed once. On an overloaded machine, the job waits."""
        if self._probed is None:
            try:
                self._probed = self._place.sandbox(reference)
                self._record.sandbox, self._record.gaps = self._probed.name, self._probed.gaps
            except Overloaded as error:
                self._report_waiting(error)
                raise
            except Unavailable as error:
                raise Stopped(error.message) from error  # a retry on this machine would fail too
        return self._probed

    def _ready(self, reference: str) -> Prepared:
        """Prepare an environment. If it is unavailable, the job waits."""
        try:
            return self._place.prepare(reference, self._place.cache, self._report.say)
        except Unavailable as error:
            self._report_waiting(error)
            raise

    def _report_waiting(self, error: Unavailable) -> None:
        self._report.stage("waiting")
        self._report.say(f"waiting: {error.message}\n")

    def _fetch(self) -> list[str]:
        self._report.stage("fetching")
        named, unpacked = list[str](), []
        with self._waiting_for_room():
            for channel, items in self._document.channels.items():
                if channel == RESUMED:
                    continue
                entries = _entries(items)
                manifest = Manifest.of(entries)
                if manifest.is_packed:
                    roles = self._document.inputs.keys()
                    named.extend(files.fetch_packed(self._remote, channel, roles, manifest, self._layout))
                elif entries:
                    named.append(channel)
                    unpacked += [(channel, entry, self._layout.channel(channel) / entry.path) for entry in entries]
            files.fetch(self._remote, unpacked)
            results.note_shadowed(self._layout, self._document.shadowed)
        return named

    @contextmanager
    def _waiting_for_room(self) -> Iterator[None]:
        """If a download fills the disk, the job waits."""
        try:
            yield
        except OSError as error:
            if error.errno not in (errno.ENOSPC, errno.EDQUOT):
                raise
            self._report.say("waiting: the runner's disk is too full for the inputs\n")
            raise Unavailable("the runner's disk is too full for the inputs: make room") from error

    def _execute(self, sandbox: Sandbox, run: Run, ended: Callable[[], bool] = never) -> Finished:
        finished = sandbox.run(run, cancelled=_either(self._stopped, ended), on_log=self._log_of_run)
        if finished.status == "cancelled" and not ended():
            raise Fenced("the job was cancelled")
        if finished.status != "cancelled" or self._action == "train":  # a translation ends runs that it no longer needs
            self._record.finished = finished
        return finished

    def _log_of_run(self, tail: str) -> None:
        """On a cluster, each run of a translation or an evaluation can wait for a node. The log then is the reason."""
        waits = self._action != "train" and tail.startswith("waiting: ")
        if waits != self._waits:
            self._waits = waits
            self._report.stage("waiting" if waits else "running")
        self._report.say(tail)

    def _publish(self, folder: Path, missing: str, inside: str = outputs.UNMOUNTED) -> list[Entry]:
        """Publish a whole folder. Raises Invalid if that is not possible, or with `missing` if it has no file."""
        found = outputs.survey(folder, inside, most_bytes=self._limits.disk_bytes)
        if found.is_too_large:
            raise Invalid(f"{found.problems[-1]}. {sizing.advice('disk', self._document, self._limits)}")
        entries = self._upload(folder, found.whole(missing))
        self._warn(saved.warnings(found))
        return entries

    def _upload(self, folder: Path, found: list[outputs.Output]) -> list[Entry]:
        entries = list(outputs.manifest(folder, found).entries)
        if self._stopped():
            raise Fenced("the job was cancelled")
        files.publish(self._remote, folder, found, entries)
        return entries

    def _completion(
        self,
        outcome: str,
        entries: list[Entry],
        metadata: Mapping[str, Any],
        reason: str = "",
        report: list[Entry] | None = None,
    ) -> dict[str, Any]:
        return {
            "outcome": outcome,
            "reason": reason,
            "files": [entry.to_json() for entry in entries],
            "report": [entry.to_json() for entry in report or ()],
            "metadata": dict(metadata),
            "run": self._record.statement(entries),
        }


def _entries(items: Iterable[Mapping[str, Any]]) -> list[Entry]:
    return [Entry.from_json({key: item.get(key) for key in _ENTRY}) for item in items]


def _either(one: Callable[[], bool], other: Callable[[], bool]) -> Callable[[], bool]:
    return lambda: one() or other()
