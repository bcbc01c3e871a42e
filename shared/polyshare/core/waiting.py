"""Polls for a condition that sends no notification. To repeat a request that failed, use `transport.retry`."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterator

FOREVER = math.inf
_GROWTH = 1.5  # of a pause that may grow


def polls(seconds: float, pause: float, *, longest: float | None = None) -> Iterator[None]:
    """Yield at once, and then after each pause, for the last time when `seconds` have passed.

    With `longest`, the pauses grow up to that length.

    ```python
    for _ in polls(30, pause=0.1):
        if answer := ask():
            return answer
    raise Unavailable("no answer")
    ```
    """
    deadline = time.monotonic() + seconds
    yield
    while (left := deadline - time.monotonic()) > 0:
        time.sleep(min(pause, left))
        yield
        if longest is not None:
            pause = min(pause * _GROWTH, longest)


def wait_until(is_done: Callable[[], object], seconds: float, pause: float) -> bool:
    """Whether `is_done` became true in time."""
    return any(is_done() for _ in polls(seconds, pause))
