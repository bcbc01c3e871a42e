"""The daemon of the local runner: starts a process for each job of the spool, and repeats those that crash.

The *spool* is the folder in which each submitted attempt at a job is a file.
"""

from __future__ import annotations

import argparse
import contextlib
import fcntl
import hashlib
import logging
import os
import shutil
import signal
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from multiprocessing import get_context
from pathlib import Path
from types import FrameType
from typing import TYPE_CHECKING

import httpx

from polyshare.core.disk.folder_cache import FolderCache
from polyshare.core.domain.job import Job
from polyshare.core.domain.manifest import Entry
from polyshare.errors import Conflict, Invalid, Unavailable
from polyshare.runner.jobs import working_state
from polyshare.runner.jobs.folders import JobFolders
from polyshare.runner.jobs.local import preparation
from polyshare.runner.jobs.local.schedule import Allocation, JobSlots
from polyshare.runner.jobs.local.spool import SpooledJob, make_spool, read_entries
from polyshare.runner.jobs.sizing import Capacity
from polyshare.runner.jobs.steps import Workspace, give_up, perform
from polyshare.runner.sandbox import cuda, environment, machine
from polyshare.runner.sandbox.choose import choose_sandbox
from polyshare.runner.sandbox.gpus import GraphicsCard, gpu_cards, gpus
from polyshare.runner.sandbox.isolation import container
from polyshare.runner.sandbox.run import Sandbox
from polyshare.runner.sandbox.supervision import scratch
from polyshare.runner.sandbox.supervision.processes import die_with

if TYPE_CHECKING:
    from multiprocessing.context import ForkProcess

MOST_FAILURES = 3  # crashes of a job's process before the job fails
_POLL = 0.1  # seconds between checks of the spool
_REREAD = 10.0  # seconds between readings of a spool that has not changed
_TRIM = 1.0  # seconds between checks of the room that the cache leaves
_SLOWEST_RETRY = 60.0
_NEXT_ATTEMPT = 600.0  # seconds within which the registry submits a job again, if it does
_LATER = 75  # exit status for a retry: EX_TEMPFAIL of sysexits.h
_FORK = get_context("fork")  # safe: the daemon has one thread
_log = logging.getLogger("polyshare.runner")


@dataclass(slots=True)
class _Tries:
    """The failed attempts to run a job's process."""

    again: float = 0.0  # earliest next start
    pause: float = 0.25  # seconds; doubles with each failure
    failures: int = 0
    reason: str = ""  # of the last failure
    saved: frozenset[Entry] = frozenset()


class Daemon:
    """Runs the jobs of a spool, as their `Schedule` admits them.

    Each job has its own process, which enforces limits and reads outputs. So a hostile file that blocks or kills this
    process does not affect other jobs.
    """

    def __init__(
        self,
        spool: Path,
        cache: Path,
        slots: int | None = None,
        gpus: tuple[Path, ...] = (),
        cards: Sequence[GraphicsCard] = (),
    ) -> None:
        """`gpus` are the device files that jobs can use; `cards` describe those of NVIDIA."""
        self._spool, self._cache, self._gpus, self._cards = spool, cache, gpus, cards
        self._schedule = JobSlots(os.sched_getaffinity(0), slots, gpus, cuda.old_devices(cards))
        self._idle_ticks = machine.idle_ticks()  # at the last reading of the spool
        self._changed = self._next_reading = 0.0  # the spool's time of modification; a monotonic time
        self._owner = hashlib.sha256(str(spool.resolve()).encode()).hexdigest()[:16]
        self._inputs_cache = FolderCache.of_runner(spool)
        self._next_trim = 0.0
        self._ending = False
        self._entries: dict[str, SpooledJob] = {}  # by file name
        self._running: dict[str, ForkProcess] = {}  # by spool name
        self._tries: dict[str, _Tries] = {}  # by spool name
        self._orphaned: dict[Path, float] = {}  # for each folder of checkpoints without a job, the time since then
        self._unprepared: dict[str, Job] = {}  # by spool name, trainings whose translator is still to be installed
        self._preparation: ForkProcess | None = None

    def run(self) -> None:
        """Run jobs until stop() is called. Raises Conflict if another daemon uses this spool."""
        import polyshare.runner.translation.pipeline  # noqa: F401 - import once, before the forks

        make_spool(self._spool)
        with open(self._spool / "lock", "w") as lock:
            try:
                fcntl.lockf(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)  # jobs would inherit a lock by flock
            except BlockingIOError as error:
                raise Conflict(f"another runner uses {self._spool}: stop it first") from error
            self._clean()
            with contextlib.suppress(OSError):  # a shared cache may be read-only
                environment.keep_sources(self._cache)
            with httpx.Client(trust_env=False) as client:  # each job's process uses its own copy
                while not self._ending:
                    self._look(client)
                    with contextlib.suppress(OSError, Invalid):  # the translation can do without it
                        self._prepare_translation()
                    time.sleep(_POLL)
            for one in self._running.values():
                one.terminate()
            for one in self._running.values():
                one.join(timeout=30)
            if self._preparation:  # last, or a translation that waits for it would begin the installation again
                preparation.stop(self._preparation)

    def stop(self) -> None:
        """Stop soon. Running jobs are ended, and stay in the spool with their checkpoints."""
        self._ending = True

    def _clean(self) -> None:
        """Clean up after a killed daemon. Its processes are gone, but containers may still run."""
        with contextlib.suppress(Unavailable):  # each job tries again before it runs
            container.remove_leftovers(self._owner)
        for folder in ("work", "running"):
            if (self._spool / folder).is_dir():
                scratch.remove_scratch(self._spool / folder)
            (self._spool / folder).mkdir(mode=0o700)
        (self._spool / "checkpoints").mkdir(mode=0o700, exist_ok=True)
        self._inputs_cache.clear()  # it is never synced, so a power failure can damage it
        for path in self._spool.glob(".new-*"):
            path.unlink(missing_ok=True)

    def _look(self, client: httpx.Client) -> None:
        for name, one in list(self._running.items()):
            if one.exitcode is not None:
                self._end(name, one.exitcode)
        changed, now = self._spool.stat().st_mtime, time.monotonic()
        if now >= self._next_trim:
            self._inputs_cache.trim()
            self._next_trim = now + _TRIM
        if changed == self._changed and now < self._next_reading:
            return
        pause = _REREAD if changed == self._changed else 1.0  # a second change may get the same timestamp
        retries = (tries.again for tries in self._tries.values() if tries.again > now)
        self._changed, self._next_reading = changed, min([now + pause, *retries])
        before, self._idle_ticks = self._idle_ticks, machine.idle_ticks()
        idle = {core: ticks - before.get(core, 0) for core, ticks in self._idle_ticks.items()}
        for grant in self._schedule.admit(self._waiting(), idle, time.time()):
            self._start(grant, client)
        self._remove_checkpoints()

    def _remove_checkpoints(self) -> None:
        """Remove the checkpoints of jobs that have left the spool without a result, and have not come back."""
        unfinished, now = {entry.job.id for entry in self._entries.values()} | self._running_jobs(), time.monotonic()
        folders = (folder for folder in (self._spool / "checkpoints").iterdir() if folder.stem not in unfinished)
        self._orphaned = {folder: self._orphaned.get(folder, now) for folder in folders}
        for folder, since in self._orphaned.items():
            if now - since > _NEXT_ATTEMPT:
                try:
                    scratch.remove_scratch(folder)
                except Unavailable as error:
                    _log.warning("job %s: %s", folder.name, error.message)

    def _running_jobs(self) -> set[str]:
        return {name.partition(".")[0] for name in self._running}

    def _waiting(self) -> list[SpooledJob]:
        entries = list(read_entries(self._spool, known=self._entries))
        self._entries = {entry.path.name: entry for entry in entries}
        newest: dict[str, int] = {}
        for entry in entries:
            newest[entry.job.id] = max(entry.job.attempt, newest.get(entry.job.id, 0))
        waiting = []
        running = self._running_jobs()  # the attempts at a job share its checkpoints, so they take turns
        for entry in entries:
            if entry.job.attempt < newest[entry.job.id] or time.time() > entry.job.deadline:
                entry.path.unlink(missing_ok=True)  # replaced or expired; a running job notices the missing file
            elif entry.job.id not in running and self._tries.get(entry.name, _Tries()).again <= time.monotonic():
                waiting.append(entry)
        return waiting

    def _start(self, grant: Allocation, client: httpx.Client) -> None:
        name = grant.entry.name
        (self._spool / "running" / name).touch()
        self._running[name] = _FORK.Process(target=self._work, args=(grant, client, os.getpid()), name=name)
        self._running[name].start()
        if grant.entry.job.translated_trainer:
            self._unprepared[name] = grant.entry.job

    def _prepare_translation(self) -> None:
        """Install the environments for one training's translation in the background, unless an installation runs.

        This waits until the training's own environment is installed, because the others reuse its packages.
        """
        if self._preparation and self._preparation.is_alive():
            return
        for name, job in self._unprepared.items():
            if environment.is_installed(job.translated_trainer, self._cache):
                del self._unprepared[name]
                arguments = (job, self._cache, os.getpid())
                self._preparation = _FORK.Process(target=preparation.install, args=arguments, daemon=True)
                self._preparation.start()
                return

    def _end(self, name: str, code: int) -> None:
        """Handle the exit of a job's process. A status other than 0 leads to a retry."""
        del self._running[name]
        self._unprepared.pop(name, None)
        if code < 0:  # killed, so it has not cleaned up
            try:
                container.remove_leftovers(self._owner_of(name))
                if (self._spool / "work" / name).exists():
                    scratch.remove_scratch(self._spool / "work" / name)
            except Unavailable as error:
                _log.warning("job %s: %s", name, error.message)
        self._schedule.release(name)
        self._next_reading = 0.0
        note = self._spool / "running" / name
        reason = note.read_text("utf-8", errors="replace") or f"its process exited with status {code}"
        note.unlink()
        tries = self._tries.setdefault(name, _Tries())
        if code not in (0, _LATER) and not self._has_advanced(name, tries):
            tries.failures, tries.reason = tries.failures + 1, reason
        if code == 0 or tries.failures > MOST_FAILURES:  # if reporting the failure failed too, sweep detects it
            (self._spool / f"{name}.json").unlink(missing_ok=True)
            del self._tries[name]
            return
        tries.pause = min(2 * tries.pause, _SLOWEST_RETRY)
        tries.again = time.monotonic() + tries.pause
        _log.warning("job %s: %s; retry in %.0f s", name, reason, tries.pause)

    def _has_advanced(self, name: str, tries: _Tries) -> bool:
        """Whether a crashed job has saved something new."""
        layout = JobFolders(self._spool / "work" / name, self._spool / "checkpoints" / name.partition(".")[0])
        saved = working_state.progress(layout)
        is_new = not saved <= tries.saved
        tries.saved |= saved
        return is_new

    def _owner_of(self, name: str) -> str:
        """The label of a job's containers, which is the same in all attempts."""
        return f"{self._owner}/{name.partition('.')[0]}"

    def _sandbox(self, entry: SpooledJob, reference: str) -> Sandbox:
        """Returns a job's sandbox.

        While an earlier attempt's container remains, raises Overloaded, so the job waits.
        """
        sandbox = choose_sandbox(reference, self._owner_of(entry.name), trusted=entry.job.is_trusted)
        if isinstance(sandbox, container.Container):
            container.remove_leftovers(sandbox.owner)
        return sandbox

    def _work(self, grant: Allocation, client: httpx.Client, parent: int) -> None:
        """Run a job in its own process. For a retry, write the reason to the file in `running`."""
        die_with(parent)
        entry, name = grant.entry, grant.entry.name
        work, note = self._spool / "work" / name, self._spool / "running" / name
        checkpoints = self._spool / "checkpoints" / entry.job.id
        tries = self._tries.get(name, _Tries())

        def cancelled() -> bool:
            return self._ending or not entry.path.exists()

        try:
            if work.exists():  # left by a killed process
                scratch.remove_scratch(work)
            work.mkdir(mode=0o700)
            place = Workspace(
                work,
                self._cache,
                grant.cores,
                partial(self._sandbox, entry),
                gpus=grant.gpus,
                spare_cores=grant.spare_cores,
                capacity=Capacity(machine.usable_memory(), shutil.disk_usage(work).free),
                checkpoints=checkpoints,
                inputs_cache=self._inputs_cache,
            )
            if entry.gpus > len(self._schedule.usable_gpus(entry)):
                give_up(entry.job, client, place, self._lack_of_gpus(entry))
            elif tries.failures < MOST_FAILURES:
                if perform(entry.job, client, place, cancelled=cancelled):
                    scratch.remove_scratch(checkpoints)
                    scratch.remove_scratch(JobFolders(work, checkpoints).state)
            else:
                give_up(entry.job, client, place, f"the runner gave up after {MOST_FAILURES} tries: {tries.reason}")
            if self._ending:  # the daemon was stopped
                sys.exit(_LATER)
        except Unavailable as error:
            with contextlib.suppress(OSError):  # a full disk may be the reason
                note.write_text(error.message, "utf-8")
            sys.exit(_LATER)
        except Exception as error:
            _log.exception("job %s", name)
            note.write_text(f"{type(error).__name__}: {getattr(error, 'strerror', None) or error}"[:1000], "utf-8")
            sys.exit(1)
        finally:
            try:
                scratch.remove_scratch(work)
            except Unavailable:
                _log.exception("job %s", name)

    def _lack_of_gpus(self, entry: SpooledJob) -> str:
        """The reason why a training can never get its GPUs on this machine."""
        usable = self._schedule.usable_gpus(entry)
        needs = f"the training needs {entry.gpus} GPU{'s' * (entry.gpus > 1)}"
        has = f"this machine has {len(usable) or 'none'}"
        if usable == self._gpus:
            return f"{needs}, but {has} that jobs can use: train with a lower --gpus, or elsewhere"
        problem = cuda.old_gpu_problem(self._cards)
        return f"{needs}, but {has} that its environment can use. {problem}: {cuda.TRAINING_ADVICE}"


def main() -> None:
    """Run the daemon until SIGTERM or SIGINT."""
    parser = argparse.ArgumentParser(description="Run the jobs of a spool folder.")
    parser.add_argument("--spool", type=Path, required=True)
    parser.add_argument("--cache", type=Path, required=True, help="prepared environments")
    parser.add_argument("--slots", type=int, help="trainings and translations at a time")
    chosen = parser.parse_args()
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")
    logging.getLogger("httpx").setLevel(logging.WARNING)  # it logs presigned URLs
    os.umask(0o022)  # sandboxes read mounted files with another uid; the spool itself is private
    daemon = Daemon(chosen.spool, chosen.cache, chosen.slots, gpus(), gpu_cards())

    def end(_number: int, _frame: FrameType | None) -> None:
        daemon.stop()

    signal.signal(signal.SIGTERM, end)
    signal.signal(signal.SIGINT, end)
    daemon.run()
