"""Runs the command of `fetch --watch --exec` after each change, in a thread, so that it never delays the link."""

from __future__ import annotations

import logging
import os
import signal
import subprocess
import threading
from collections.abc import Mapping
from contextlib import suppress

_COMMAND_SECONDS = 120
_log = logging.getLogger("polyshare")


class Hook:
    """Runs a shell command, one run at a time. Of the changes during a run, only the last gets a run of its own."""

    def __init__(self, command: str, retry_seconds: float) -> None:
        self._command, self._retry_seconds = command, retry_seconds
        self._changed = threading.Condition()
        self._waiting: Mapping[str, str] | None = None  # the variables of the next run
        self._running: subprocess.Popen[bytes] | None = None
        threading.Thread(target=self._work, name="exec", daemon=True).start()

    def run(self, variables: Mapping[str, str], *, is_urgent: bool = False) -> None:
        """Schedule a run with these environment variables, and return at once.

        An urgent run kills the current one, which is about a version that may no longer be used.
        """
        with self._changed:
            self._waiting = variables
            if is_urgent and self._running is not None:
                _kill(self._running)
            self._changed.notify()

    def _work(self) -> None:
        last_problem = None
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._waiting is not None)
                variables, self._waiting = self._waiting or {}, None
                problem = self._start(variables)
            problem = problem or self._finish()
            with self._changed:
                if problem and self._waiting is None:
                    if problem != last_problem:
                        _log.warning("the command of --exec %s, and will run again", problem)
                    self._changed.wait(self._retry_seconds)
                    self._waiting = self._waiting or variables
            last_problem = problem

    def _start(self, variables: Mapping[str, str]) -> str | None:
        try:
            self._running = subprocess.Popen(  # noqa: S602
                self._command, shell=True, env={**os.environ, **variables}, start_new_session=True
            )
        except OSError as error:
            return f"can't start ({error})"
        return None

    def _finish(self) -> str | None:
        """Wait for the running command. Returns why it failed, or None if it succeeded."""
        process = self._running
        assert process is not None
        try:
            code = process.wait(_COMMAND_SECONDS)
        except subprocess.TimeoutExpired:
            _kill(process)
            process.wait()
            return f"took more than {_COMMAND_SECONDS} seconds"
        return f"ended with the code {code}" if code else None


def _kill(process: subprocess.Popen[bytes]) -> None:
    """End a shell that is still running, with the programs that it started."""
    if process.returncode is None:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
