"""Enforces the limits of a whole job by sampling: memory and tasks of all its processes, disk usage of its folders.

A job that exceeds a limit is killed through the first process of its PID namespace. Scratch folders are on disk, not in
a tmpfs: outputs must outlive the namespace and may be larger than memory. For what happens between two samples there
are rlimits (rlimits.py) and, if available, a cgroup.
"""

from __future__ import annotations

import os
import select
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from dataclasses import dataclass
from pathlib import Path

from polyshare.core.domain.sizes import show_bytes
from polyshare.errors import Unavailable
from polyshare.runner.sandbox import machine
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Finished, Run, Verdict
from polyshare.runner.sandbox.supervision import scratch
from polyshare.runner.sandbox.supervision.log import JobLog, enlarge_pipe
from polyshare.runner.sandbox.supervision.pace import Pace
from polyshare.runner.sandbox.supervision.processes import (
    ResourceSample,
    Sampler,
    shared_memory,
    sigterm_handlers,
    terminate,
)

_TICK = 0.1  # seconds between cheap checks; see Pace for the others
_KILL_SECONDS = 20.0  # for killing all processes


@dataclass(frozen=True, slots=True)
class Watched:
    """A started job: the process to wait for, its output, and how to find and kill its processes."""

    process: subprocess.Popen[bytes]
    output: int  # readable descriptor; closed here
    first: Callable[[], int | None]  # host's PID of the first process of its namespace; None before it starts
    kill: Callable[[], None]
    folders: tuple[Path, ...]  # all folders that it can write to
    grace_seconds: float = 0  # see Run
    terminate: Callable[[list[int]], None] = terminate  # sends SIGTERM; it gets the processes that handle it
    samples_memory: bool = True  # False in a pod, where the kernel and the kubelet decide


def supervise(watched: Watched, run: Run, *, cancelled: Callable[[], bool], on_log: Callable[[str], None]) -> Finished:
    """Wait for a job and enforce its limits; returns when all its processes have ended."""
    started, limits = time.monotonic(), run.limits
    verdict: Verdict | None = None
    interruption = _Interruption(watched, limits, cancelled)
    killed_at = next_tail = 0.0
    enlarge_pipe(watched.output)
    with JobLog(run.log, limits.log_bytes, appends=run.appends) as kept, ThreadPoolExecutor(1) as pool:
        usage = _Usage(watched, limits, pool)
        while watched.process.poll() is None:
            now = time.monotonic() - started
            kept.read(watched.output, min(_TICK, max(0.01, now / 2)), keep=verdict is None)
            if verdict is None:
                verdict = interruption.check(now) or usage.check()
                killed_at = now
                if now >= next_tail and kept.news:
                    on_log(kept.tail())
                    next_tail = now + 1
            if verdict is not None:
                _kill(watched, waited=now - killed_at)
        kept.drain(watched.output)
        os.close(watched.output)
        if kept.news:
            on_log(kept.tail())
        seconds = time.monotonic() - started
        code = watched.process.returncode
        verdict = interruption.verdict or verdict  # even after a clean exit: the work is unfinished
        last_line = kept.last_line()
        status, reason, raisable = verdict or usage.disk.check() or _exit_verdict(code, last_line)
    seen = usage.processes.seen
    quote = last_line if status == "failed" else ""
    return Finished(status, reason, code, seconds, seen.cpu_seconds, seen.peak, raisable, quote)


def _kill(watched: Watched, *, waited: float) -> None:
    watched.kill()
    if waited > _KILL_SECONDS:
        raise Unavailable(
            f"a job (PID {watched.process.pid}) did not die within {_KILL_SECONDS:.0f} s of being killed: "
            "it may hang in the kernel; look at the machine's log"
        )


def _exit_verdict(code: int, last_line: str) -> Verdict:
    """Judge a job by its exit code. Call this only if the job exceeded no limit."""
    if code == 0:
        return Verdict("done", "")
    if last_line:
        return Verdict("failed", f"it ended with {_ending(code)}: {last_line}")
    return Verdict("failed", f"it ended with {_ending(code)}; it printed nothing")


class _Usage:
    """Samples a job's processes and folders. Files are counted in a thread, so memory is watched meanwhile."""

    def __init__(self, watched: Watched, limits: Limits, pool: ThreadPoolExecutor) -> None:
        self.processes = _Processes(limits, samples_memory=watched.samples_memory)
        self.disk = scratch.Meter(watched.folders, limits)
        self._watched, self._pool = watched, pool
        self._counting: Future[Verdict | None] | None = None

    def check(self) -> Verdict | None:
        """The verdict, if the job exceeds a limit."""
        return self.processes.check(self._watched.first()) or self._check_disk()

    def _check_disk(self) -> Verdict | None:
        if self._counting is None and self.disk.is_due():
            self._counting = self._pool.submit(self.disk.check, self.processes.seen.pids)
            wait([self._counting], _TICK / 2)
        if self._counting is None or not self._counting.done():
            return None
        counted, self._counting = self._counting, None
        return counted.result()


class _Interruption:
    """Ends a job that is cancelled or out of time. If it handles SIGTERM, it first gets that signal and its grace."""

    def __init__(self, watched: Watched, limits: Limits, cancelled: Callable[[], bool]) -> None:
        self._watched, self._limits, self._cancelled = watched, limits, cancelled
        self._kill_at = 0.0
        self.verdict: Verdict | None = None

    def check(self, now: float) -> Verdict | None:
        """The verdict, once the job must be killed. `now` is in seconds since its start."""
        if self.verdict is None:
            self.verdict = self._reason(now)
            if self.verdict is not None:
                self._kill_at = now + self._warn()
        return self.verdict if now >= self._kill_at else None

    def _reason(self, now: float) -> Verdict | None:
        if self._cancelled():
            return Verdict("cancelled", "it was cancelled")
        if now > self._limits.wall_seconds:
            return Verdict("time", f"it ran longer than its limit of {self._limits.wall_seconds:.0f} s")
        return None

    def _warn(self) -> float:
        """Send SIGTERM. Returns the seconds that the job has left."""
        watched = self._watched
        if watched.grace_seconds and (handlers := sigterm_handlers(watched.first())):
            watched.terminate(handlers)
            return watched.grace_seconds
        return 0


class _Processes:
    """Checks a job's memory and tasks against its limits repeatedly. Address space that is only reserved is free."""

    def __init__(self, limits: Limits, *, samples_memory: bool) -> None:
        self._limits, self._sampler = limits, Sampler()
        self._samples_memory = samples_memory
        self._pace = Pace(limits.memory_bytes, limits.processes, pause=0.5)
        self.seen = ResourceSample()

    def check(self, first: int | None) -> Verdict | None:
        limits, (total, available) = self._limits, machine.memory()
        reserve = min(256 * 1024**2, total // 50)
        if first is None or not (self._pace.is_due(available, -machine.tasks()) or available < 4 * reserve):
            return None
        begun = time.thread_time()
        seen = self.seen = self.seen.then(self._sampler.sample(first))
        if seen.tasks > limits.processes:
            return Verdict("processes", f"it had {seen.tasks} processes and threads; the limit is {limits.processes}")
        if not self._samples_memory:
            self._pace.record(time.thread_time() - begun, 0, seen.tasks)
            return None
        memory = seen.memory + shared_memory(first)
        if memory > limits.memory_bytes:  # shared pages may have been counted several times
            memory = shared_memory(first, seen.pids) + seen.confirm()  # in this order, for processes that are ending
        self._pace.record(time.thread_time() - begun, memory, seen.tasks)
        if memory > limits.memory_bytes:
            reason = f"it used {show_bytes(memory)} of memory; the limit is {show_bytes(limits.memory_bytes)}"
            return Verdict("memory", reason)
        # Jobs end before the kernel kills anything else, and the largest job first.
        if available < reserve * min(4, 1 + 6 * memory / total):
            reason = f"the machine's memory ran out while it used {show_bytes(memory)}; try again when less is running"
            return Verdict("memory", reason, raisable=False)
        return None


def _ending(code: int) -> str:
    number = -code if code < 0 else code - 128  # bubblewrap and the engines report a signal as 128 + its number
    return f"signal {number}" if code < 0 or 128 < code < 160 else f"exit code {code}"


def readable(fd: int, seconds: float) -> bool:
    """Whether there are data to read; waits up to `seconds`."""
    poller = select.poll()
    poller.register(fd, select.POLLIN)
    return bool(poller.poll(seconds * 1000))
