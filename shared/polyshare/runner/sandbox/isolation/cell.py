"""The first process of a *cell*: a sidecar container without network, in which a job's pod runs untrusted programs.

It connects to the job's main container (see `cell_sandbox`), installs the seccomp filter, and then supervises one run
after another. A run can't impersonate this process, because the filter forbids new sockets, and no other process may
inspect this one. It runs in the image of an environment, so it imports only the standard library and MODULES.
"""

from __future__ import annotations

import ctypes
import json
import os
import resource
import signal
import socket
import subprocess
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path
from typing import Any, NoReturn

from polyshare.errors import Unavailable
from polyshare.runner.sandbox.isolation import keeper, rlimits, seccomp
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import HOME, Finished, Prepared, Run
from polyshare.runner.sandbox.supervision import scratch
from polyshare.runner.sandbox.supervision.supervise import Watched, readable, supervise

MODULES = (
    "errors",
    "core.domain.log_tail",
    "core.domain.progress_bars",
    "core.domain.sizes",
    "core.domain.wheel",
    "toolkit.starting",
    "runner.sandbox.limits",
    "runner.sandbox.machine",
    "runner.sandbox.run",
    "runner.sandbox.isolation.cell",
    "runner.sandbox.isolation.keeper",
    "runner.sandbox.isolation.rlimits",
    "runner.sandbox.isolation.seccomp",
    "runner.sandbox.supervision.log",
    "runner.sandbox.supervision.pace",
    "runner.sandbox.supervision.processes",
    "runner.sandbox.supervision.scratch",
    "runner.sandbox.supervision.supervise",
)
FOLDER = "/opt/polyshare/cell"  # read-only; the main container creates LIBRARY, SOCKET and ORDER in it
LIBRARY, SOCKET, ORDER = "library", "socket", "order.json"
START, STOP = b"start", b"stop"  # START comes with a descriptor of the run's log
# The cell starts before the main container, and waits for its program.
COMMAND = (
    "python", "-S", "-P", "-c",
    "import os, signal, sys, time\n"
    "signal.signal(signal.SIGTERM, lambda *_: os._exit(0))\n"
    f"while not os.path.exists('{FOLDER}/{LIBRARY}'): time.sleep(0.02)\n"
    f"sys.path.insert(0, '{FOLDER}/{LIBRARY}')\n"
    "from polyshare.runner.sandbox.isolation.cell import main\n"
    "main()",
)  # fmt: skip
CLOSE_NETWORK = f"from {__name__} import close_network; close_network()"  # a program that fails where no cell works
_SET_DUMPABLE = 4  # see prctl(2)
_SHM = Path("/dev/shm")  # noqa: S108
_TERMINATION_MESSAGE = "/dev/termination-log"  # a kubelet mounts this file, and anybody can write to it
_MEMORY_EVENTS = ("/sys/fs/cgroup/memory.events", "/sys/fs/cgroup/memory/memory.oom_control")  # cgroup v2 and v1
_MOST_ORPHANS = 1000  # that are collected between two checks of the limits


def main() -> NoReturn:
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # a run's signals reach process 1 only if it has a handler
    link = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with suppress(ConnectionError):  # the main container has ended
        link.connect(f"{FOLDER}/{SOCKET}")
        try:
            _check_own_processes()
            close_network()
            _send(link, {})
            _serve(link)
        except (OSError, Unavailable) as error:
            _send(link, {"problem": str(error)})
    while True:  # until the kubelet's SIGTERM, because it would restart a cell that ends
        signal.pause()


def _check_own_processes() -> None:
    if os.getpid() != 1:
        raise Unavailable("it shares its process ids with other containers")


def close_network() -> None:
    """Raises Unavailable or OSError unless this process and its children have lost the network."""
    rules = seccomp.filter_for_cells()
    if rules is None or ctypes.CDLL(None).prctl(_SET_DUMPABLE, 0, 0, 0, 0):
        raise Unavailable("this machine lacks the filter of system calls")
    keeper.confine(None, rules)
    try:
        socket.socket().close()
    except PermissionError:
        return
    raise Unavailable("this machine ignores the filter of system calls")


def _serve(link: socket.socket) -> None:
    while True:
        message, descriptors, _, _ = socket.recv_fds(link, len(START), 1)
        if not message:
            return
        if message == START:
            finished = _run(link, log=descriptors[0])
            _send(link, {"finished": asdict(finished)})


def _run(link: socket.socket, log: int) -> Finished:
    """Run the command in the file ORDER. Returns when all its processes have ended, and its traces are removed."""
    order = json.loads(Path(FOLDER, ORDER).read_bytes())
    run = Run(
        Prepared("uv:"),
        tuple(order["command"]),
        environ={**os.environ, **order["environ"]},
        limits=Limits.from_json(order["limits"]),
        log=Path(f"/proc/self/fd/{log}"),
        grace_seconds=order["grace_seconds"],
        appends=order["appends"],
    )
    on_termination = signal.signal(signal.SIGTERM, signal.SIG_DFL)
    try:
        return _supervise(link, run, tuple(map(Path, order["writable"])))
    finally:
        _end_all()
        os.close(log)
        scratch.empty(_SHM)
        with suppress(FileNotFoundError):
            os.truncate(_TERMINATION_MESSAGE, 0)
        signal.signal(signal.SIGTERM, on_termination)


def _supervise(link: socket.socket, run: Run, writable: tuple[Path, ...]) -> Finished:
    kills_before = _memory_kills()
    process = subprocess.Popen(
        run.command,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        cwd=HOME,
        env=run.environ,
        start_new_session=True,
        preexec_fn=lambda: _limit(run.limits),
    )
    assert process.stdout
    with process.stdout:
        output = os.dup(process.stdout.fileno())

    def must_end() -> bool:
        _collect_orphans(process.pid)
        if _memory_kills() > kills_before:  # as under cgroup v2, where the kernel kills the whole container
            _kill_all()
        return readable(link.fileno(), 0)  # STOP, or the main container has ended

    watched = Watched(process, output, os.getpid, _kill_all, writable, run.grace_seconds, samples_memory=False)
    finished = supervise(watched, run, cancelled=must_end, on_log=lambda tail: _send(link, {"tail": tail}))
    if finished.status == "failed" and _memory_kills() > kills_before:
        return finished.out_of_memory(run.limits)
    return finished


def _limit(limits: Limits) -> None:
    for which, value in rlimits.of(limits, shares_user=False):
        if which != resource.RLIMIT_NPROC:  # it would count the processes of all pods on the node
            resource.setrlimit(which, (value, value))


def _collect_orphans(program: int) -> None:
    for _ in range(_MOST_ORPHANS):
        ended = os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
        if ended is None or ended.si_pid == program:
            return
        os.waitpid(ended.si_pid, 0)


def _kill_all() -> None:
    """Kill all other processes of this container at once, which process 1 can do."""
    with suppress(ProcessLookupError):
        os.kill(-1, signal.SIGKILL)


def _end_all() -> None:
    _kill_all()
    with suppress(ChildProcessError):
        while True:
            os.wait()


def _memory_kills() -> int:
    """How many processes of this container the kernel has killed for lack of memory."""
    for path in filter(os.path.exists, _MEMORY_EVENTS):
        counts = dict(map(str.split, Path(path).read_text().splitlines()))
        return int(counts.get("oom_kill", 0))
    return 0


def _send(link: socket.socket, message: dict[str, Any]) -> None:
    link.send(json.dumps(message).encode())
