"""The state of an attempt at a job, and the steps that all actions share."""

from __future__ import annotations

import errno
import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Literal

from polyshare.core.api import CompleteJob, File, JobDocument, KeepCheckpoints
from polyshare.core.api.complete_job import WORK_UPLOAD_PREFIX
from polyshare.core.disk.folder_cache import FolderCache
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Action
from polyshare.core.domain.channels import BASE, EXAMPLES
from polyshare.core.domain.job import PLAIN_PROCESS, Job
from polyshare.core.domain.manifest import Entry
from polyshare.core.domain.reader_messages import ADVICE
from polyshare.errors import Invalid, Mismatch, PolyshareError, TooLarge, Unavailable, printable
from polyshare.runner.jobs import contract, files, inputs, outputs, saved, sizing, working_state
from polyshare.runner.jobs.launcher.plan import TAKEN, UNRECOGNISED
from polyshare.runner.jobs.record import RunRecord
from polyshare.runner.jobs.remote import Fenced, Remote
from polyshare.runner.jobs.reporter import Reporter
from polyshare.runner.jobs.steps.place import Workspace, log_path
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.choose import NEEDS_ISOLATION, trusts_all
from polyshare.runner.sandbox.isolation.remedy import remedy
from polyshare.runner.sandbox.run import Finished, Overloaded, Prepared, Run, Sandbox, never
from polyshare.toolkit.reports import MESSAGES, counted

_TRACKERS = {"tfevents": "TensorBoard", "mlruns/": "MLflow", "mlflow.db": "MLflow", "wandb/": "Weights & Biases"}
_LONGEST_REASON = 4000  # characters that complete_job accepts
_TAIL_BYTES = 16 * 1024


class Stopped(PolyshareError):
    """The job can't run; the message is the reason."""


class Attempt:
    """One attempt at a job. Its steps raise PolyshareError with the reason of a failure, and fill in `record`."""

    def __init__(
        self,
        job: Job,
        document: JobDocument,
        remote: Remote,
        place: Workspace,
        reporter: Reporter,
        cancelled: Callable[[], bool],
    ) -> None:
        self.job = job
        self.document = document
        self.remote = remote
        self.place = place
        self.reporter = reporter
        self.limits = sizing.limits_of(document, place.capacity, len(place.cores) or 1)
        self.layout = contract.JobFolders(place.work, place.checkpoints if job.action == Action.TRAIN else None)
        self.log = log_path(place.work)
        self.log.parent.mkdir(exist_ok=True)
        self.record = self._new_record()
        self._cancelled = cancelled
        self._probed: Sandbox | None = None
        self._waits = False
        self._work: list[Entry] = []

    def is_stopped(self) -> bool:
        """Whether the runner has cancelled this attempt, or the registry no longer accepts it."""
        return self._cancelled() or self.reporter.fenced.is_set()

    def prepare(self) -> Prepared:
        """Probe the sandbox, and prepare the job's own environment."""
        self.reporter.stage("preparing")
        self.sandbox(self.record.environment)
        prepared = self.prepare_environment(self.record.environment)
        self.record.wheels = prepared.wheels
        return prepared

    def sandbox(self, reference: str) -> Sandbox:
        """The job's sandbox, which is probed once. On an overloaded machine, the job waits."""
        if self._probed is None:
            try:
                self._probed = self.place.sandbox(reference)
                self.record.sandbox, self.record.gaps = self._probed.name, self._probed.gaps
            except Overloaded as error:
                self.reporter.wait(error.message)
                raise
            except Unavailable as error:
                raise Stopped(error.message) from error  # a retry on this machine would fail too
        return self._probed

    def refuse_imported_code(self, has_code: Callable[[], bool]) -> None:
        """Raises Stopped if an imported model has code, and the sandbox is only a plain process.

        This check is separate because the sandbox is chosen before the model's files are known.
        """
        is_exposed = self.record.sandbox == PLAIN_PROCESS and not trusts_all()
        if is_exposed and self.job.imported_roles and has_code():
            raise Stopped(f"the imported model can contain code, and {NEEDS_ISOLATION}. {remedy(installed=True)}")

    def prepare_environment(self, reference: str) -> Prepared:
        """Prepare an environment. If it is unavailable, the job waits."""
        try:
            return self.place.prepare(reference, self.place.cache, self.reporter.say)
        except Unavailable as error:
            self.reporter.wait(error.message)
            raise

    def fetch_inputs(self) -> list[str]:
        """Download and verify the inputs. Returns the names of the channels that have files."""
        self.reporter.stage("fetching")
        with self.waiting_for_room():
            channels = inputs.fetch(self.remote, self.document, self.layout, self.inputs_cache)
        return [self._arrange_base(name) if name in self.document.bases else name for name in channels]

    @property
    def inputs_cache(self) -> FolderCache | None:
        """The cache of inputs, or None if the job could change it because its sandbox has no read-only mounts."""
        return None if self.record.sandbox in ("", PLAIN_PROCESS) else self.place.inputs_cache

    @contextmanager
    def waiting_for_room(self) -> Iterator[None]:
        """If a download in this block fills the disk, report that the job waits, and raise Unavailable."""
        try:
            yield
        except OSError as error:
            if error.errno not in (errno.ENOSPC, errno.EDQUOT):
                raise
            self.reporter.wait("the runner's disk is too full for the inputs")
            raise Unavailable("the runner's disk is too full for the inputs: make room") from error

    def execute(
        self, sandbox: Sandbox, run: Run, ended: Callable[[], bool] = never, *, reports_log: bool = True
    ) -> Finished:
        """Run a program in the sandbox. `ended` ends the run, but not the attempt. Raises Fenced."""
        on_log = self._report_log if reports_log else lambda _tail: self._end_waiting()
        finished = sandbox.run(
            run, cancelled=lambda: self.is_stopped() or ended(), on_log=on_log, on_wait=self._report_wait
        )
        was_cancelled = finished.status == "cancelled"
        if was_cancelled and not ended():
            raise Fenced("the job was cancelled")
        if not was_cancelled or self.job.action == Action.TRAIN:  # a translation ends runs that it no longer needs
            self.record.finished = finished
        return finished

    def with_advice(self, finished: Finished) -> Finished:
        """If a run exceeded a limit, add to its reason how to raise that limit."""
        return sizing.with_advice(finished, self.document, self.limits)

    def publish(self, folder: Path, missing: str, inside: str = outputs.UNMOUNTED) -> list[Entry]:
        """Publish a whole folder. Raises Invalid if that is not possible, or with `missing` if it has no file."""
        found = outputs.survey(folder, inside, most_bytes=self.limits.disk_bytes)
        if found.is_too_large:
            raise Invalid(f"{found.problems[-1]}. {sizing.advice('disk', self.document, self.limits)}")
        entries = self._upload(folder, found.whole(missing))
        self.warn(saved.warnings(found))
        return entries

    def add_to_log(self, line: str) -> None:
        with self.log.open("a", encoding="utf-8") as log:
            log.write(f"polyshare: {printable(line)}\n")

    def end_log_with(self, cause: str) -> None:
        """Make the cause of a failure the last line of the log, and of the excerpt in the job's status."""
        with self.log.open("a+b") as log:
            log.seek(max(0, log.tell() - _TAIL_BYTES))
            tail = log.read().decode(errors="replace")
            if tail.strip().rpartition("\n")[2].strip() != cause:
                line = f"{cause}\n" if tail.endswith("\n") else f"\n{cause}\n"
                log.write(line.encode())
                tail += line
        self.reporter.say(tail)

    def publish_log(self) -> list[Entry]:
        return self.publish(self.log.parent, "there is no log")

    def publish_saved(self, prefixes: Iterable[str]) -> list[Entry]:
        """Publish what can be published of a training's folders, for its report."""
        entries = []
        problems = []
        for folder, found in saved.find(self.layout, prefixes, self.limits.disk_bytes):
            problems += saved.warnings(found)
            try:
                entries += self._upload(folder, found.files)
            except (Invalid, Mismatch) as error:
                problems.append(f"not kept: {error.message}")
        for problem in problems:  # they name files, so the model's readers must not see them
            self.add_to_log(problem)
        if problems:
            self.warn(["some checkpoints or outputs were renamed or not kept: the log names them"])
        self.record.checkpoints = saved.checkpoints_root(entries)
        return entries

    def publish_work(self, *, has_messages: bool = False) -> None:
        """Upload the rest of the working folder. The warnings name no file, because the model's readers see them."""
        self._work = []
        kept = []
        renewed = {saved.NOT_KEPT, MESSAGES} if has_messages else {saved.NOT_KEPT}  # a resumed training has old ones
        for folder, found in saved.work(self.layout, self.limits.disk_bytes):
            found.files = [file for file in found.files if file.path not in renewed]
            kept += self.publish_privately(folder, found)
        self._report_not_kept([path for path in saved.not_kept(self.layout, kept) if path not in renewed])
        if (spare := saved.launchers_list(self.layout, TAKEN)) is not None:
            self.record.spare_checkpoints = {one.path: str(one.digest) for one in self._work if one.path in spare}
            self.record.unrecognised = sorted(saved.launchers_list(self.layout, UNRECOGNISED) or ())

    def _report_not_kept(self, paths: list[str]) -> None:
        if not paths:
            return
        folder = self.place.work / "not-kept"
        folder.mkdir(exist_ok=True)
        (folder / saved.NOT_KEPT).write_text("".join(f"{printable(path)}\n" for path in paths), "utf-8", "replace")
        is_listed = self.publish_privately(folder, outputs.Survey([outputs.output_of(folder, saved.NOT_KEPT)]))
        names = f", as listed in the work file {saved.NOT_KEPT}" if is_listed else ""
        self.warn([f"{counted(len(paths), 'file')} of the working folder could not be kept{names}"])

    def pass_on_state(self) -> None:
        """Upload the checkpoints and the working folder of a lost run, for the next attempt."""
        working_state.reopen(self.layout)
        checkpoints = self.publish_saved(saved.CHECKPOINTS)
        self.publish_work()
        if self._work and not checkpoints:
            checkpoints = self.publish_saved(saved.EVERYTHING)
        kept = KeepCheckpoints(attempt=self.job.attempt, files=_files(checkpoints), work=_files(self._work))
        self.remote.keep_checkpoints(kept)  # also without files, because it ends the attempt

    def publish_privately(self, folder: Path, found: outputs.Survey) -> list[outputs.OutputFile]:
        """Upload further work files, which only the readers of the data get. Returns the files that were stored."""
        modified = {file.path: file.modified for file in found.files}
        try:
            entries = self._upload(folder, found.files, WORK_UPLOAD_PREFIX)
        except (Invalid, Mismatch, TooLarge):
            self.warn(["the work files could not be stored"])
            return []
        if found.problems and not self.layout.has_state:  # otherwise `_report_not_kept` counts them
            self.warn(["some work files could not be kept"])
        self._work += sorted(entries, key=lambda entry: modified[entry.path])
        return found.files

    def publish_messages(self, folder: Path, logs: Iterable[str] = ()) -> str:
        """Upload a folder's MESSAGES and these logs as work files. Returns advice to append to a failure's reason."""
        present = [name for name in (MESSAGES, *logs) if (folder / name).is_file()]
        if present:
            self.publish_privately(folder, outputs.survey(folder, most_bytes=self.limits.disk_bytes, only=present))
        if MESSAGES not in present:
            return ""
        return f"{ADVICE}{MESSAGES}: `polyshare fetch {self.document.asset} --part work`"

    @property
    def work_advice(self) -> str:
        """How to get the rest of the working folder; empty if there are only examples."""
        rest = [entry for entry in self._work if not entry.path.startswith(EXAMPLES)]
        if not rest:
            return ""
        command = f"polyshare fetch {self.document.asset} --part work"
        trackers = sorted({name for mark, name in _TRACKERS.items() for entry in rest if mark in entry.path})
        among = f", also for {' and '.join(trackers)}" if trackers else ""
        return f"{counted(len(rest), 'file')} of the working folder stayed out of the model{among}: `{command}`"

    def success(
        self,
        outcome: Literal["ingested", "trained", "translated", "evaluated"],
        entries: list[Entry],
        metadata: Mapping[str, object] = {},
        report: Sequence[Entry] = (),
    ) -> CompleteJob:
        """The completion of a job whose result consists of `entries`."""
        return CompleteJob(
            attempt=self.job.attempt,
            outcome=outcome,
            files=_files(entries),
            report=_files(report),
            work=_files(self._work),
            metadata=dict(metadata),
            run=self.record.statement(entries),
        )

    def failure(self, reason: str, report: Sequence[Entry] = (), metadata: Mapping[str, object] = {}) -> CompleteJob:
        """The completion of a job that failed."""
        return CompleteJob(
            attempt=self.job.attempt,
            outcome="failed",
            reason=reason[:_LONGEST_REASON],
            report=_files(report),
            work=_files(self._work),
            metadata=dict(metadata),
            run=self.record.statement([]),
        )

    def abort(self, reason: str) -> CompleteJob:
        """The completion of a job that can't go on. It keeps what a training has saved on this machine."""
        if self.layout.has_state:
            working_state.reopen(self.layout)
            self.publish_work()
        return self.failure(reason, self.publish_saved(saved.EVERYTHING))

    def _arrange_base(self, role: str) -> str:
        """Arrange an adapter's base model as the training saw it. Returns the name of its new input folder."""
        channel = self.document.bases[role]
        whole = self.layout.channel(role).rename(self.layout.work / role)
        seen = whole / channel if (whole / channel).is_dir() else whole
        seen.rename(self.layout.channel(BASE + channel))
        return BASE + channel

    def _new_record(self) -> RunRecord:
        cores = len(self.place.cores_for(self.limits.cpus)) or environment.visible_cores()
        machine = environment.machine_class(self.limits.cpus, cores, with_gpus=bool(self.place.gpus))
        return RunRecord(
            self.job.id,
            self.job.attempt,
            self.job.action,
            self.place.builder,
            asset=self.document.asset,
            environment=self.document.environment or "",
            program=self.document.program or "",
            arguments=self.document.arguments,
            contract=self.document.contract,
            seed=self.document.seed,
            machine_cores=os.cpu_count() if self.place.cores else None,
            parameters=dict(self.document.parameters),
            limits=self.limits,
            inputs=dict(self.document.inputs),
            machine=machine,
            log=self.log,
        )

    def _report_wait(self, reason: str) -> None:
        """On a cluster, each run of a translation or an evaluation can wait for a node."""
        self._waits = True
        self.reporter.wait(reason)

    def _report_log(self, tail: str) -> None:
        self._end_waiting()
        self.reporter.say(tail)

    def _end_waiting(self) -> None:
        if self._waits:
            self._waits = False
            self.reporter.stage("running")

    def _upload(self, folder: Path, found: list[outputs.OutputFile], prefix: str = "") -> list[Entry]:
        entries = list(outputs.manifest(folder, found).entries)
        if self.is_stopped():
            raise Fenced("the job was cancelled")
        files.publish(self.remote, folder, found, entries, prefix)
        return entries

    def warn(self, warnings: Iterable[str]) -> None:
        self.record.warnings = tuple(dict.fromkeys([*self.record.warnings, *warnings]))


def _files(entries: Iterable[Entry]) -> list[File]:
    return decoding.convert([entry.to_json() for entry in entries], list[File])
