"""Times the repeated steps of `serve` and `fetch --watch`, such as the check for a new version, with random jitter."""

from __future__ import annotations

import math
import random
import threading
import time
from collections.abc import Callable
from typing import NoReturn

between = random.SystemRandom().uniform  # a program that seeds `random` must not put its devices in step


class Schedule:
    """Repeats a step every `period` seconds, and earlier on request.

    After a failure, the pauses grow from `first_retry` to `last_retry` seconds. All pauses are a little shorter by
    chance, so that devices that start together don't stay in step.
    """

    def __init__(self, period: float, first_retry: float, last_retry: float) -> None:
        self._period, self._first_retry, self._last_retry = period, first_retry, last_retry
        self._changed = threading.Condition()
        self._due, self._retry = math.inf, first_retry
        self._run_after(period)

    def run_within(self, seconds: float) -> None:
        """Run the step at a random moment within the next `seconds`, even if it is running now."""
        with self._changed:
            self._retry = max(self._first_retry, seconds)  # spread the retries of many devices over the same time
            self._run_by(time.monotonic() + between(0, seconds))

    def repeat(self, step: Callable[[], bool]) -> NoReturn:
        """Run `step` for ever, each time that it is due. `step` returns whether it succeeded."""
        while True:
            self._wait_until_due()
            has_succeeded = step()
            with self._changed:
                self._run_after(self._period if has_succeeded else min(self._retry, self._last_retry))
                self._retry = self._first_retry if has_succeeded else min(2 * self._retry, self._last_retry)

    def _run_after(self, pause: float) -> None:
        self._run_by(time.monotonic() + pause * between(0.8, 1))

    def _run_by(self, moment: float) -> None:
        with self._changed:
            self._due = min(self._due, moment)
            self._changed.notify()

    def _wait_until_due(self) -> None:
        with self._changed:
            while (left := self._due - time.monotonic()) > 0:
                self._changed.wait(min(left, threading.TIMEOUT_MAX))
            self._due = math.inf
