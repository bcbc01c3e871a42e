"""The local runner as a process of its own."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from harness.paths import CACHE


@contextmanager
def daemon(spool: Path, slots: int = 2) -> Iterator[subprocess.Popen[bytes]]:
    """The runner as a process of its own."""
    command = [sys.executable, "-m", "polyshare.runner.jobs.local", "--spool", str(spool), "--cache", str(CACHE)]
    process = subprocess.Popen([*command, "--slots", str(slots)])
    try:
        yield process
    finally:
        process.terminate()
        process.wait(timeout=60)
