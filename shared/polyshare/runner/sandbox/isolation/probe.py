"""Finds out whether a sandbox works, by running a trivial Python program with a job's full isolation."""

from __future__ import annotations

import os
import sys
import tempfile
from pathlib import Path

from polyshare.errors import Unavailable
from polyshare.runner.sandbox.isolation.host import python_mounts
from polyshare.runner.sandbox.isolation.process import PlainProcess
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Overloaded, Prepared, Run, Sandbox

_PROGRAM = "import os; assert len(os.listdir('/proc/self/fd')) == 4; os.mkdir('writable')"
_WITHOUT_ROOT = "; assert os.getuid() != 0"


def try_out(sandbox: Sandbox, timeouts: tuple[float, ...] = (20, 60)) -> None:
    """Run the test program in a sandbox. `timeouts` are in seconds: after a timeout, it runs again with the next one.

    Raises errors.Unavailable if the program fails, Overloaded if it never finishes.
    """
    program = _PROGRAM if isinstance(sandbox, PlainProcess) else _PROGRAM + _WITHOUT_ROOT
    with tempfile.TemporaryDirectory(prefix="polyshare-probe-") as folder:
        bare = Prepared("uv:probe", python_mounts(), sys.executable)
        command = (os.path.realpath(sys.executable), "-I", "-S", "-c", program)
        for seconds in timeouts:
            finished = sandbox.run(Run(bare, command, limits=Limits(wall_seconds=seconds), log=Path(folder, "log")))
            if finished.status == "done":
                return
            if finished.status == "failed":
                raise Unavailable(finished.reason)
    raise Overloaded(f"this machine is too busy for a test of the sandbox: {finished.reason}")
