"""The one retry loop of the client and of jobs, and the renewal of expired URLs.

tenacity would need as many lines for the delays and limits as this loop has, and its import would slow every command.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import TypeVar

from polyshare.errors import PolyshareError, Unavailable

_URLS_PER_TRANSFER = 3
_T = TypeVar("_T")


class Temporary(Exception):
    """An attempt failed, but another one can succeed. `retry` raises `error` if it gives up.

    `delay` replaces the next pause of the backoff, in seconds.
    """

    def __init__(self, error: PolyshareError, delay: float | None = None) -> None:
        super().__init__(error.message)
        self.error, self.delay = error, delay


class Expired(Unavailable):
    """The signed URL has expired: request a new one."""

    slug = "url-expired"


@dataclass(frozen=True, slots=True)
class Backoff:
    """Pauses that grow by a factor from the first to the longest, in seconds."""

    first: float
    longest: float
    factor: float = 2


@dataclass(frozen=True, slots=True)
class Outage:
    """The failures so far. The caller of `retry` decides from them whether to continue."""

    failures: int
    seconds: float  # since the first failure
    pause: float  # seconds before the next attempt
    has_delay: bool  # whether the last failure set the pause


def retry(
    attempt: Callable[[], _T], backoff: Backoff, *, continues: Callable[[Outage], bool], sleep: Callable[[float], None]
) -> _T:
    """Call `attempt` until it no longer raises Temporary, or until `continues` returns False.

    Example: `retry(send, Backoff(0.5, 8), continues=lambda outage: outage.failures < 5, sleep=time.sleep)`
    """
    failures, first_failure, scheduled = 0, 0.0, backoff.first
    while True:
        try:
            return attempt()
        except Temporary as temporary:
            failure = temporary
        now = time.monotonic()
        failures += 1
        if failures == 1:
            first_failure = now
        pause = scheduled if failure.delay is None else failure.delay
        if not continues(Outage(failures, now - first_failure, pause, failure.delay is not None)):
            raise failure.error from failure.__cause__
        sleep(pause)
        scheduled = min(scheduled * backoff.factor, backoff.longest)


def renewing(transfer: Callable[[_T], None], signed: _T, renew: Callable[[], _T]) -> None:
    """Run a transfer with a signed URL. If it raises Expired, run it again with a URL from `renew`, at most twice."""
    for _ in range(_URLS_PER_TRANSFER - 1):
        try:
            return transfer(signed)
        except Expired:
            signed = renew()
    return transfer(signed)
