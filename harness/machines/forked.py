"""Runs a command in a fork of a process that has done the imports, which take most of a short command's time.

The fork has its own process, environment, working folder and standard streams. Python has started before it gets the
environment, so variables such as PYTHONPATH have no effect: `can_run` tells whether that matters.
"""

from __future__ import annotations

import atexit
import multiprocessing
import os
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from harness.paths import STARTUP
from polyshare.cli import main

_STREAMS = ("stdin", "stdout", "stderr")  # in the order of their file descriptors
_READ_AT_START = ("PYTHON", "LANG", "LC_", "TZ", "LD_", "COVERAGE_")  # prefixes of variables
_FORKS = multiprocessing.get_context("forkserver")
_FORKS.set_forkserver_preload(["harness.machines.preloaded"])


def _read_at_start(environ: Mapping[str, str]) -> dict[str, str]:
    read = {name: value for name, value in environ.items() if name.startswith(_READ_AT_START)}
    return {"PYTHONPATH": str(STARTUP)} | read


_OWN_START = _read_at_start(os.environ)


def can_run(environ: Mapping[str, str]) -> bool:
    """Whether a new Python would start with these variables as this one has."""
    return _read_at_start(environ) == _OWN_START


def run(
    command: Sequence[str], *, env: Mapping[str, str], cwd: Path, input: str | None, timeout: float
) -> subprocess.CompletedProcess[str]:
    """Like `subprocess.run` with captured text, for a command that begins with the path of `polyshare`."""
    with tempfile.TemporaryDirectory(prefix="streams-") as name:
        streams = [Path(name, stream) for stream in _STREAMS]
        stdin, stdout, stderr = streams
        stdin.write_text(input or "")
        process = _FORKS.Process(target=_run_in_fork, args=(command, env, cwd, streams))
        process.start()
        try:
            process.join(timeout)
            if process.exitcode is None:
                raise subprocess.TimeoutExpired(command, timeout, stdout.read_text(), stderr.read_text())
        finally:
            process.kill()
        return subprocess.CompletedProcess(command, process.exitcode, stdout.read_text(), stderr.read_text())


def _run_in_fork(command: Sequence[str], env: Mapping[str, str], cwd: Path, streams: Sequence[Path]) -> None:
    for descriptor, path in enumerate(streams):
        opened = os.open(path, os.O_RDWR | os.O_CREAT)
        os.dup2(opened, descriptor)
        os.close(opened)
    sys.stdin = open(0, closefd=False)  # noqa: SIM115 - multiprocessing has replaced it with /dev/null
    sys.argv = [os.fspath(word) for word in command]
    os.environ.clear()
    os.environ.update(env)
    os.chdir(cwd)
    try:
        sys.exit(main())
    finally:
        atexit._run_exitfuncs()  # multiprocessing skips them
