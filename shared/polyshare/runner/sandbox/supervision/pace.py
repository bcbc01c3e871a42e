"""Decides when a costly measurement of a job is repeated."""

from __future__ import annotations

import time

_SHARE = 0.003  # of a core, for one kind of measurement
_BURST = 10.0  # seconds for which an unused share is kept


class Pace:
    """Spaces measurements so that they cost a fixed share of a core, however many files or processes a job has.

    A job can't use the pauses to exceed a limit. Its use reduces the machine's free resources, which are cheap to read.
    So a measurement is also due when these have fallen by as much as the job had left below its limit. The arguments
    `free` and `used` have one amount for each of `limits`, in the same order.

    Cheap measurements slow down too as the job ages, to one in `pause` seconds.
    """

    def __init__(self, *limits: int, pause: float) -> None:
        self._limits, self._pause, self._started = limits, pause, time.monotonic()
        self._left = list(limits)
        self._most_free = [0] * len(limits)
        # Monotonic times: `_paid` is when the share has covered all costs so far, and `_next` is when the next
        # measurement is due.
        self._paid = self._next = 0.0

    def is_due(self, *free: int) -> bool:
        """Whether to measure now, given the free amounts of the whole machine. Only their changes matter."""
        self._most_free = list(map(max, self._most_free, free))
        amounts = zip(self._most_free, free, self._left, strict=True)
        if time.monotonic() < self._next and all(most - now <= left for most, now, left in amounts):
            return False
        self._most_free = list(free)
        return True

    def record(self, cpu_seconds: float, *used: int) -> None:
        """Note the cost and the result of a measurement."""
        now = time.monotonic()
        self._paid = min(now, max(self._paid, now - _BURST)) + cpu_seconds / _SHARE
        self._next = max(self._paid, now + min(self._pause, (now - self._started) / 10))
        self._left = [max(limit - one, limit // 16) for limit, one in zip(self._limits, used, strict=True)]
