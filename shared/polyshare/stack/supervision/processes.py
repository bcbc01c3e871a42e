"""Supervises child processes: starts them, waits until they are ready, and restarts those that die.

The kernel kills the children when the supervisor dies (PR_SET_PDEATHSIG). Each child has its own process group, so
Ctrl-C reaches only the supervisor, which then stops the children in order. Use a supervisor from one thread only:
the kernel also kills a child when the thread that started it ends.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from polyshare.core.waiting import polls
from polyshare.errors import PolyshareError, Unavailable

_PR_SET_PDEATHSIG = 1  # linux/prctl.h
_LARGEST_LOG = 8 * 1024 * 1024  # bytes; one older log is kept
_CALM = 30.0  # after this many seconds of running, the restart delay is reset
_LONGEST_WAIT = 10.0  # seconds between restarts
_CHECK_EVERY = 5.0
_HUNG_AFTER = 12  # failed checks in a row

Spawn = Callable[[Sequence[str], Mapping[str, str]], "subprocess.Popen[bytes]"]


@dataclass(frozen=True, slots=True)
class Service:
    """A child process: how to start it, and when it is ready. `start` receives a function that runs a command."""

    name: str
    start: Callable[[Spawn], subprocess.Popen[bytes]]
    ready: Callable[[], bool]  # must return within seconds
    folder: Path = Path("/")  # working folder
    patience: float = 60.0  # time limit to become ready, in seconds
    stop_seconds: float = 10.0  # between SIGTERM and SIGKILL
    # Called on each tick while the child is ready.
    look: Callable[[subprocess.Popen[bytes]], None] = lambda process: None
    stopping: Callable[[], None] = lambda: None  # called before SIGTERM


@dataclass(slots=True)
class _Child:
    service: Service
    process: subprocess.Popen[bytes]
    started: float
    ready: bool = False
    checked: float = 0.0
    failures: int = 0  # failed checks in a row
    deaths: int = 0  # in quick succession
    again: float | None = None  # when to restart it


@dataclass(slots=True)
class Supervisor:
    """The supervisor of several services."""

    log: Path
    on_change: Callable[[], None] = lambda: None  # a process id changed
    say: Callable[[str], None] = lambda text: None
    _children: dict[str, _Child] = field(default_factory=dict)

    def start(self, *services: Service) -> None:
        """Start services in parallel and wait until all are ready; raises Unavailable with the end of the log."""
        for service in services:
            self._children[service.name] = _Child(service, self._spawn(service), time.monotonic())
        for service in services:
            child = self._children[service.name]
            self._wait_until_ready(child)
            child.ready, child.checked = True, time.monotonic()
        self.on_change()

    def tick(self) -> None:
        """Check all children and restart dead ones. Call this several times a second."""
        for child in self._children.values():
            now = time.monotonic()
            if child.again is not None:
                if now >= child.again:
                    self._start_again(child)
            elif child.process.poll() is not None:
                _kill_group(child.process)  # only now: later, its number can be that of another process
                self._say(f"{child.service.name} ended (status {child.process.returncode}): restarting it")
                self._wait(child, now)
            else:
                self._check(child, now)
        self._rotate()

    def stop(self, name: str) -> None:
        """Stop a child with SIGTERM, and with SIGKILL if it does not end in time."""
        child = self._children.pop(name, None)
        if child is None or child.process.poll() is not None:
            return
        child.service.stopping()
        _signal(child.process, signal.SIGTERM)
        try:
            child.process.wait(timeout=child.service.stop_seconds)
        except subprocess.TimeoutExpired:
            self._say(f"{name} did not stop in time: killing it")
        _kill_group(child.process)

    @contextlib.contextmanager
    def paused(self, name: str) -> Iterator[None]:
        """Stop a child, and start it again after the block. After an error, the next tick starts it."""
        child = self._children[name]
        try:
            self.stop(name)
            yield
        finally:
            child.again, self._children[name] = 0.0, child
        self.start(child.service)

    def kill(self, name: str, reason: str) -> None:
        """Kill a child, so that the next tick starts it again."""
        child = self._children[name]
        if child.process.poll() is None:
            self._say(f"{name} {reason}: killing it")
            _kill_group(child.process)

    def pids(self) -> dict[str, int]:
        return {name: child.process.pid for name, child in self._children.items()}

    def log_tail(self, name: str, size: int = 2000) -> str:
        try:
            with (self.log / f"{name}.log").open("rb") as file:
                file.seek(max(0, file.seek(0, os.SEEK_END) - size))
                return file.read().decode(errors="replace").strip()
        except OSError:
            return "(no log)"

    def _wait_until_ready(self, child: _Child) -> None:
        for _ in polls(child.service.patience, pause=0.03):
            if _is_ready(child):
                return
            if child.process.poll() is not None:
                break
        name, ended = child.service.name, child.process.poll()
        what = "did not become ready" if ended is None else f"ended with status {ended}"
        raise Unavailable(f"{name} {what}; the end of its log:", *self.log_tail(name).split("\n"))

    def _spawn(self, service: Service) -> subprocess.Popen[bytes]:
        def spawn(command: Sequence[str], environ: Mapping[str, str]) -> subprocess.Popen[bytes]:
            with (self.log / f"{service.name}.log").open("ab") as log:
                return start_child(command, environ, folder=service.folder, output=log.fileno())

        return service.start(spawn)

    def _start_again(self, child: _Child) -> None:
        child.again, child.started, child.ready, child.failures = None, time.monotonic(), False, 0
        try:
            child.process = self._spawn(child.service)
        except (OSError, PolyshareError) as error:
            self._say(f"{child.service.name} can't be started: {error}")
            self._wait(child, time.monotonic())
        with contextlib.suppress(OSError):
            self.on_change()

    def _say(self, text: str) -> None:
        with contextlib.suppress(OSError):  # a full disk must not end the other services
            self.say(text)

    def _wait(self, child: _Child, now: float) -> None:
        """Schedule the next start of a dead child."""
        child.deaths = 1 if now - child.started > _CALM else child.deaths + 1
        wait = 0.0 if child.deaths == 1 else min(0.25 * 2.0 ** (child.deaths - 2), _LONGEST_WAIT)
        child.again = now + wait

    def _check(self, child: _Child, now: float) -> None:
        if child.ready:
            child.service.look(child.process)
        if now - child.checked < (_CHECK_EVERY if child.ready else 0.1):
            return
        if _is_ready(child):
            child.ready, child.failures = True, 0
        elif child.ready:
            child.failures += 1
        child.checked = time.monotonic()
        late = not child.ready and now - child.started > child.service.patience
        if late or child.failures >= _HUNG_AFTER:
            self._say(f"{child.service.name} does not respond: killing it")
            _kill_group(child.process)

    def _rotate(self) -> None:
        """Rotate large logs. Children keep their log open, so it is copied and truncated instead of renamed."""
        for name in self._children:
            path = self.log / f"{name}.log"
            with contextlib.suppress(OSError):
                if path.stat().st_size > _LARGEST_LOG:
                    shutil.copyfile(path, path.with_suffix(".log.1"))
                    os.truncate(path, 0)


def start_child(
    command: Sequence[str], environ: Mapping[str, str], *, folder: Path, output: int, stdin: int = subprocess.DEVNULL
) -> subprocess.Popen[bytes]:
    """Start a command that is killed when this thread ends. Only the owner can read the files it creates."""
    return subprocess.Popen(
        command,
        cwd=folder,
        env=dict(environ),
        stdin=stdin,
        stdout=output,
        stderr=subprocess.STDOUT,
        start_new_session=True,
        umask=0o077,
        preexec_fn=_Leash(os.getpid()),
    )


class _Leash:
    """Runs in the child before its program, so that the kernel kills the child when its parent dies."""

    def __init__(self, parent: int) -> None:
        self._parent = parent
        self._prctl = ctypes.CDLL(None, use_errno=True).prctl

    def __call__(self) -> None:
        self._prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
        if os.getppid() != self._parent:  # the parent died before prctl
            os._exit(1)


def _is_ready(child: _Child) -> bool:
    return child.process.poll() is None and child.service.ready()


def _signal(process: subprocess.Popen[bytes], number: int) -> None:
    with contextlib.suppress(ProcessLookupError):
        process.send_signal(number)


def _kill_group(process: subprocess.Popen[bytes]) -> None:
    """Kill a child's process group, including its own children."""
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait(timeout=10)
