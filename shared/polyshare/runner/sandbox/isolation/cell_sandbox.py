"""The sandbox of a cluster's job that is a single pod. This side runs in the pod's main container.

It sends each run to a *cell*: a sidecar container without network (see `cell`). There is one cell for each role of a
run, such as "converter".
"""

from __future__ import annotations

import json
import os
import socket
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from polyshare.errors import Unavailable
from polyshare.runner.sandbox import definitions, sources
from polyshare.runner.sandbox.isolation import cell
from polyshare.runner.sandbox.isolation.cell_folders import WRITABLE, CellFolders
from polyshare.runner.sandbox.run import HOME, Finished, Run, ignore_log, never
from polyshare.runner.sandbox.supervision.supervise import readable

_GAPS = (
    "the kernel is shared with the node",
    "a seccomp filter closed the network, which the pod has",
    "processes and disk were sampled, not capped",
)
_TICK = 0.02  # seconds between checks for a cancellation
_PATIENCE = 120.0  # seconds for a cell to start, or to end a run whose time is up
_LONGEST_MESSAGE = 256 * 1024  # bytes


class CellSandbox:
    """See run.Sandbox. `root` has a folder for each cell, named after its role.

    The mounts of all runs must be on the same volume. A run's writable folders keep their files until the next run of
    its role.
    """

    def __init__(self, root: Path) -> None:
        """Connect to the cells. Raises Unavailable unless every cell has closed its network."""
        self._cells = {folder.name: _Cell(folder) for folder in root.iterdir()}
        for one in self._cells.values():
            one.connect()

    @property
    def name(self) -> str:
        return "kubernetes cell"

    @property
    def gaps(self) -> tuple[str, ...]:
        return _GAPS

    def run(
        self,
        run: Run,
        *,
        cancelled: Callable[[], bool] = never,
        on_log: Callable[[str], None] = ignore_log,
        on_wait: Callable[[str], None] = ignore_log,
    ) -> Finished:
        """See run.Sandbox. It waits for the previous run of the same role to end."""
        if run.role not in self._cells:
            raise Unavailable(f"the pod has no cell for the role {run.role}")
        return self._cells[run.role].run(run, cancelled, on_log)


class _Cell:
    def __init__(self, root: Path) -> None:
        self._name = root.name
        self._folders = CellFolders(root)
        self._own = self._folders.outside(cell.FOLDER)
        self._turn = threading.Lock()
        self._listener = _listen(self._own)
        self._link: socket.socket
        _supply_program(self._own)

    def connect(self) -> None:
        if not readable(self._listener.fileno(), _PATIENCE):
            raise Unavailable(f"the cell {self._name} does not answer")
        self._link, _ = self._listener.accept()
        if self._receive() is None:
            raise Unavailable(f"the cell {self._name} has ended before it closed its network")

    def run(self, run: Run, cancelled: Callable[[], bool], on_log: Callable[[str], None]) -> Finished:
        with self._turn:
            self._folders.mount(run.mounts)
            self._start(run)
            finished = self._follow(run, cancelled, on_log)
            self._folders.unmount()
            return finished

    def _start(self, run: Run) -> None:
        environ = {"HOME": HOME, **run.environ}
        environ.pop("PATH", None)  # the image sets its own
        order = {
            "command": run.command,
            "environ": environ,
            "limits": run.limits.to_json(),
            "grace_seconds": run.grace_seconds,
            "appends": run.appends,
            "writable": WRITABLE,
        }
        (self._own / cell.ORDER).write_text(json.dumps(order), "utf-8")
        with run.log.open("ab") as log:
            socket.send_fds(self._link, [cell.START], [log.fileno()])

    def _follow(self, run: Run, cancelled: Callable[[], bool], on_log: Callable[[str], None]) -> Finished:
        started, is_stopping = time.monotonic(), False
        while time.monotonic() - started < run.limits.wall_seconds + run.grace_seconds + _PATIENCE:
            if not is_stopping and cancelled():
                is_stopping = True
                self._link.send(cell.STOP)
            if not readable(self._link.fileno(), _TICK):
                continue
            message = self._receive()
            if message is None:
                return self._after_restart(run, time.monotonic() - started)
            if "finished" in message:
                return Finished(**message["finished"])
            on_log(message["tail"])
        raise Unavailable(f"the cell {self._name} has not ended a run whose time is up")

    def _after_restart(self, run: Run, seconds: float) -> Finished:
        """Wait until a cell that died has restarted, and report its run as out of memory.

        The restart shows that the pod still runs, and only lack of memory kills a cell in such a pod.
        """
        self._link.close()
        self.connect()
        self._folders.forget()
        return Finished("failed", "", None, seconds, 0, 0).out_of_memory(run.limits)

    def _receive(self) -> dict[str, Any] | None:
        """The next message, or None if the cell has died. Raises Unavailable if it reports a problem."""
        try:
            data = self._link.recv(_LONGEST_MESSAGE)
        except ConnectionError:
            return None
        message: dict[str, Any] | None = json.loads(data) if data else None
        if message and "problem" in message:
            raise Unavailable(f"the cell {self._name} can't run programs: {message['problem']}")
        return message


def _listen(folder: Path) -> socket.socket:
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    opened = os.open(folder, os.O_PATH)
    try:
        listener.bind(f"/proc/self/fd/{opened}/{cell.SOCKET}")  # the path of a socket must be short
    finally:
        os.close(opened)
    listener.listen()
    return listener


def _supply_program(folder: Path) -> None:
    """Write the cell's program to its folder, which lets the cell start.

    The program is always that of this release, however old the cell's image is.
    """
    files = {"polyshare/__init__.py": ""}
    for module in cell.MODULES:
        files |= {path: data.decode() for path, data in definitions.library_files(f"polyshare.{module}").items()}
    sources.write(files, folder / "part")
    (folder / "part").rename(folder / cell.LIBRARY)
