"""Counts requests in this process's memory.

The library `limits` would start a thread every 10 ms to expire its counters, which took a tenth of a read's time.
"""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Hashable
from dataclasses import dataclass

WINDOW_SECONDS = 10  # short, because clients give up after a minute


@dataclass(slots=True)
class _Window:
    end: float
    count: int = 0


class RequestCounter:
    """Counts requests in fixed windows of time. A window begins with its first request."""

    def __init__(self) -> None:
        self._windows: dict[Hashable, _Window] = {}
        self._next_cleaning = 0.0
        self._lock = threading.Lock()

    def count(self, key: str, most: int, alike: str = "", seconds: int = WINDOW_SECONDS) -> int:
        """Count a request for `key`. Returns 0 if the request is allowed, and otherwise the seconds to wait.

        The first `most` requests in each window of `seconds` are allowed. `alike` identifies equivalent requests: after
        one of them was allowed, the others are allowed for one window without being counted.
        """
        now = time.monotonic()
        with self._lock:
            self._forget_ended(now)
            if alike and self._open((key, alike), now):
                return 0
            window = self._windows[key] = self._open(key, now) or _Window(now + seconds)
            window.count += 1
            if window.count > most:
                return math.ceil(window.end - now)
            if alike:
                self._windows[key, alike] = _Window(now + seconds)
            return 0

    def _open(self, key: Hashable, now: float) -> _Window | None:
        window = self._windows.get(key)
        return window if window and window.end > now else None

    def _forget_ended(self, now: float) -> None:
        if now >= self._next_cleaning:
            self._windows = {key: window for key, window in self._windows.items() if window.end > now}
            self._next_cleaning = now + WINDOW_SECONDS
