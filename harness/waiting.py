"""Waits for a condition in a test."""

from __future__ import annotations

import time
from collections.abc import Callable

_PAUSE_FACTOR = 5  # of the time that a check takes
_SHORTEST_PAUSE, _LONGEST_PAUSE = 0.05, 1.0  # seconds


def wait_until(true: Callable[[], object], seconds: float = 60.0, what: str = "it did not come true") -> None:
    """A costly check, such as a command, is repeated less often: it would take the CPU from the work that it awaits."""
    deadline = time.monotonic() + seconds
    while True:
        started = time.monotonic()
        if true():
            return
        assert time.monotonic() < deadline, f"{what} after {seconds:g} s"
        pause = _PAUSE_FACTOR * (time.monotonic() - started)
        time.sleep(min(max(pause, _SHORTEST_PAUSE), _LONGEST_PAUSE))
