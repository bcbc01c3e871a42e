"""The sandbox of machines without namespaces: a plain process of our own user, in folders of its own.

A seccomp filter closes the network, and Landlock confines the files, each if the kernel has it. This guards against
mistakes, not against an attacker, so `choose` offers it only for trusted code.
"""

from __future__ import annotations

import errno
import json
import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path

from polyshare.core.domain.job import PLAIN_PROCESS
from polyshare.errors import Unavailable
from polyshare.runner.sandbox.isolation import host, keeper, landlock, rlimits, seccomp
from polyshare.runner.sandbox.isolation.links import SANDBOX_PATH, Links
from polyshare.runner.sandbox.run import HOME, Finished, Mount, Run, ignore_log, never
from polyshare.runner.sandbox.supervision import scratch
from polyshare.runner.sandbox.supervision.cgroup import Cgroup
from polyshare.runner.sandbox.supervision.supervise import Watched, supervise

ROOT = "POLYSHARE_SANDBOX_ROOT"  # the variable with the folder of links, for the paths that our own programs spell out
_READABLE = ("/etc", "/proc", "/sys")
_DEVICES = ("null", "zero", "full", "random", "urandom", "shm")
_SEARCHED_LOG = 4096  # bytes at its end
_NO_MOUNTS = (
    "This machine has no namespaces, so a program can't spell out /opt/ml. Use the variables SM_CHANNEL_TRAIN, "
    "SM_MODEL_DIR, SM_OUTPUT_DIR and POLYSHARE_CHECKPOINT_DIR, or pass the path as an argument"
)
_NO_TMP = (
    "This machine has no namespaces, so a job can't use /tmp, which other programs share. Write temporary files to "
    "$TMPDIR if it is set, as Python's tempfile does"
)
_TMP_PATH = re.compile(r"(?<![\w/.-])(/var)?/tmp(?![\w.-])")
_DENIED = re.compile("permission denied|cannot be opened", re.IGNORECASE)  # the second is PyTorch's
NO_LOOPBACK = (
    "This machine has no namespaces, so a job has no network, not even 127.0.0.1, which torch.distributed and NCCL "
    "need. Train in one process, or allow namespaces: see polyshare doctor"
)


@dataclass(frozen=True, slots=True)
class PlainProcess:
    @property
    def name(self) -> str:
        return PLAIN_PROCESS

    @property
    def gaps(self) -> tuple[str, ...]:
        gaps = ["it ran as the machine's user, without namespaces", "it could reach the machine's Unix sockets"]
        if not landlock.version():
            gaps.append("it could read and change that user's files, as the kernel lacks Landlock")
        if landlock.version() < landlock.SCOPES_SIGNALS:
            gaps.append("it could signal that user's processes")
        if not seccomp.is_supported():
            gaps.append("it could use the network, as the kernel lacks seccomp")
        sampled = "disk was" if Cgroup.usable() else "memory, processes and disk were"
        return (*gaps, f"{sampled} sampled, not capped")

    def run(
        self,
        run: Run,
        *,
        cancelled: Callable[[], bool] = never,
        on_log: Callable[[str], None] = ignore_log,
        on_wait: Callable[[str], None] = ignore_log,
    ) -> Finished:
        """See sandbox.Sandbox."""
        if run.environment.image is not None:
            raise Unavailable(f"{run.environment.reference} is a container image, which needs podman or docker")
        started = time.time()
        with ExitStack() as stack:
            own = stack.enter_context(scratch.beside(run.log))
            group = stack.enter_context(Cgroup.make(run.limits))
            watched = _start(run, own, group, stack)
            finished = supervise(watched, run, cancelled=cancelled, on_log=on_log)
            if finished.status == "failed" and group.out_of_memory:
                return finished.out_of_memory(run.limits)
        return _explained(finished, run, started)


def _start(run: Run, own: Path, group: Cgroup, stack: ExitStack) -> Watched:
    mounts = (*run.environment.mounts, *run.mounts, *host.scratch_mounts(own))
    writable = tuple(mount.host for mount in mounts if mount.writable)
    root = stack.enter_context(tempfile.TemporaryDirectory(prefix="job-"))  # short, as the path of a socket must be
    links = Links(Path(root), mounts)
    rules = None
    if landlock.version():
        readable = [mount.host for mount in (*mounts, *host.system_mounts())]
        readable += [links.root, *links.targets.values(), *map(Path, _READABLE)]
        devices = [*run.devices, *(Path("/dev", name) for name in _DEVICES)]
        if run.devices:  # CUDA fails to start unless it can name its threads in /proc/PID/task/TID/comm
            devices.append(Path("/proc"))
        rules = stack.enter_context(landlock.ruleset(readable, [*writable, *devices]))
    calls = seccomp.filter_for(has_own_network=False) if seccomp.is_supported() else None
    settings = {
        "links": root,
        "cgroup": group.entry,
        "cores": sorted(run.cores),
        "limits": rlimits.of(run.limits, shares_user=True),
        "landlock": rules,
        "seccomp": (calls or b"").hex(),
    }
    environ = {name: links.real(value) for name, value in {"HOME": HOME, **run.environ}.items()}
    program = run.environment.python if run.command[0] == "python" else run.command[0]
    command = map(links.real, (program, *run.command[1:]))
    process = subprocess.Popen(
        [sys.executable, "-I", "-S", keeper.__file__, json.dumps(settings), *command],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        env={**environ, ROOT: root, "TMPDIR": str(links.root / "tmp")},
        pass_fds=() if rules is None else (rules,),
        cwd=links.real(HOME),
        start_new_session=True,
    )
    stack.enter_context(process)
    assert process.stdin
    assert process.stdout
    output = os.dup(process.stdout.fileno())
    return Watched(process, output, lambda: process.pid, process.stdin.close, writable, run.grace_seconds)


def _explained(finished: Finished, run: Run, started: float) -> Finished:
    """Add advice to a run's result if its program opened a socket, used /tmp, or hard-coded the path of a mount.

    As root without Landlock, a program can even create that path. Its run then counts as failed.
    """
    if finished.status == "failed":
        end = run.log.read_bytes()[-_SEARCHED_LOG:].decode(errors="replace")
        if SANDBOX_PATH.search(end):
            return replace(finished, reason=f"{finished.reason}. {_NO_MOUNTS}")
        if _was_denied_tmp(end, run):
            return replace(finished, reason=f"{finished.reason}. {_NO_TMP}")
    may_lack_network = finished.status in ("failed", "time")  # torchrun keeps trying to connect
    if may_lack_network and os.strerror(errno.EAFNOSUPPORT).encode() in run.log.read_bytes():
        return replace(finished, reason=f"{finished.reason}. {NO_LOOPBACK}")
    if finished.status == "done" and not landlock.version():
        for mount in run.mounts:
            if mount.writable and _was_bypassed(mount, started):
                return replace(finished, status="failed", reason=f"it wrote to {mount.inside}. {_NO_MOUNTS}")
    return finished


def _was_denied_tmp(log: str, run: Run) -> bool:
    """The job's mounts may be below /tmp too, but a refusal there has another cause."""
    for mount in run.mounts:
        log = log.replace(str(mount.host), mount.inside)
    return any(_DENIED.search(line) and _TMP_PATH.search(line) for line in log.splitlines())


def _was_bypassed(mount: Mount, started: float) -> bool:
    return any(path.lstat().st_ctime >= started for path in Path(mount.inside).rglob("*"))
