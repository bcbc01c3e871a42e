"""Counts requests in this process's memory, with the library `limits`."""

from __future__ import annotations

import math
import time
from functools import cached_property
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from limits.strategies import RateLimiter

WINDOW_SECONDS = 10  # short, because clients give up after a minute


class RequestCounter:
    """Counts requests in fixed windows of time.

    `limits` is imported with the first counted request, because functions that only get events never need it.
    """

    def count(self, key: str, most: int, alike: str = "", seconds: int = WINDOW_SECONDS) -> int:
        """Count a request for `key`. Returns 0 if the request is allowed, and otherwise the seconds to wait.

        The first `most` requests in each window of `seconds` are allowed. `alike` identifies equivalent requests: after
        one of them was allowed, the others are allowed for one window without being counted.
        """
        from limits import RateLimitItemPerSecond

        limit, once = RateLimitItemPerSecond(most, seconds), RateLimitItemPerSecond(1, seconds)
        if alike and not self._limiter.test(once, key, alike):
            return 0
        if self._limiter.hit(limit, key):
            if alike:
                self._limiter.hit(once, key, alike)
            return 0
        remaining = self._limiter.get_window_stats(limit, key).reset_time - time.time()
        return max(1, math.ceil(remaining))

    @cached_property
    def _limiter(self) -> RateLimiter:
        from limits.storage import MemoryStorage
        from limits.strategies import FixedWindowRateLimiter

        return FixedWindowRateLimiter(MemoryStorage())
