"""Runs a program as the launcher's child, with the signals and the exit code that it would have without a parent.

On one machine, the sandbox sends SIGTERM to the outermost processes that have a handler. A container engine or a
cluster sends it to the first process, which is the launcher. So the launcher installs no handler: it blocks the
signal, waits for it, and passes it on. Either way, the program receives the signal once.
"""

from __future__ import annotations

import os
import signal
from collections.abc import Sequence

_KILLED = 128  # plus the signal's number, as sandboxes and shells report a death by a signal


def run(command: Sequence[str]) -> int:
    """Run a command to its end, and return its exit code. Raises OSError if it can't start."""
    awaited = {signal.SIGCHLD, signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2}
    usual_mask = signal.pthread_sigmask(signal.SIG_BLOCK, awaited) - awaited  # an earlier run has blocked them
    ignored_by_python = signal.SIGPIPE, signal.SIGXFSZ
    program = os.posix_spawn(command[0], list(command), os.environ, setsigmask=usual_mask, setsigdef=ignored_by_python)
    while (code := _reap(program)) is None:
        received = signal.sigwaitinfo(awaited)
        is_from_program = received.si_pid == program  # it signalled its process group, and so itself too
        if received.si_signo != signal.SIGCHLD and not is_from_program:
            os.kill(program, received.si_signo)
    return code if code >= 0 else _KILLED - code


def _reap(program: int) -> int | None:
    """The program's exit code, if it has ended. The first process of a container must also collect the orphans."""
    while True:
        ended, status = os.waitpid(-1, os.WNOHANG)
        if ended == program:
            return os.waitstatus_to_exitcode(status)
        if ended == 0:
            return None
