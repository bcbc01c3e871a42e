"""Periodic tasks of the supervisor, such as calling sweep and saving checkpoints of the embedded chain."""

from __future__ import annotations

import logging
import threading
import time
import uuid
from collections.abc import Callable

from polyshare.core.events import SWEEP_DUE, Event
from polyshare.stack.supervision.listening import answers

_TIMEOUT = 120.0  # time limit of a sweep, in seconds
_log = logging.getLogger(__name__)


class Timer:
    """Calls functions periodically, each in its own thread; calls of one function never overlap."""

    def __init__(self) -> None:
        self._over = threading.Event()
        self._threads: list[threading.Thread] = []

    def every(self, seconds: float, act: Callable[[], object]) -> None:
        def run() -> None:
            while not self._over.wait(seconds):
                try:
                    act()
                except Exception:  # the next call may succeed
                    _log.exception("a periodic task failed")

        thread = threading.Thread(target=run, name="timer", daemon=True)
        self._threads.append(thread)
        thread.start()

    def stop(self) -> None:
        self._over.set()
        for thread in self._threads:
            thread.join(timeout=5)


def post_sweep(functions_url: str, token: str) -> bool:
    """Send the event that starts a sweep. Returns False if it was not accepted; the next call then does the work."""
    headers, body = Event(SWEEP_DUE, str(uuid.uuid4()), time=time.time()).structured()
    headers["authorization"] = f"Bearer {token}"
    return answers(functions_url.format(function="sweep"), headers, body, seconds=_TIMEOUT)
