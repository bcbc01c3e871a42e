"""Caches the public keys of one token issuer.

A background thread fetches the keys, so that a slow issuer does not occupy the threads of many requests.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, wait
from typing import TYPE_CHECKING

from polyshare.errors import Unavailable

if TYPE_CHECKING:
    from joserfc.jwk import KeySet

# The age at which keys are fetched again; the age at which they are refused if fetching fails.
_FRESH_SECONDS, _STALE_SECONDS = 300.0, 3600.0
_PAUSE_SECONDS = 10.0  # the shortest time between two fetches
_SHARED_SECONDS = 1.0  # other requests wait for a fetch until this long after its start
_READ_SECONDS = 30.0  # the request that started a fetch waits this long, if it has no usable keys


class IssuerKeys:
    """The cached keys of an issuer. `read` fetches them. Thread-safe."""

    def __init__(self, issuer: str, read: Callable[[], KeySet]) -> None:
        self._issuer, self._read, self._lock = issuer, read, threading.Lock()
        # The time of the last successful fetch, and its keys.
        self._known: tuple[float, KeySet | None] = float("-inf"), None
        self._reading: Future[KeySet] = Future()
        # The start of the last fetch: by the callers' clock, and by the monotonic clock.
        self._tried, self._began = float("-inf"), 0.0

    def get(self, now: float, *, fresh: bool) -> KeySet:
        """Return the issuer's keys. Raises Unavailable or Misconfigured.

        Set `fresh` if a token has an unknown key, which may be new. The keys are then fetched again, unless the last
        fetch was only seconds ago.
        """
        read_at, keys = self._known
        if keys is not None and now - read_at <= (_PAUSE_SECONDS if fresh else _FRESH_SECONDS):
            return keys
        if fresh or now - read_at > _STALE_SECONDS:
            keys = None
        with self._lock:
            starts = abs(now - self._tried) > (_PAUSE_SECONDS if self._reading.done() else _READ_SECONDS)
            if starts:
                self._reading, self._tried, self._began = Future(), now, time.monotonic()
                threading.Thread(target=self._refresh, args=(self._reading, now), daemon=True).start()
            patience = _READ_SECONDS if starts and not keys else _SHARED_SECONDS
            reading, until = self._reading, self._began + patience
        if wait([reading], max(0.0, until - time.monotonic())).done and not (keys and reading.exception()):
            return reading.result()
        if keys is None:
            raise Unavailable(f"the issuer {self._issuer} has not sent its keys yet: try again", retry_after=2)
        return keys

    def _refresh(self, reading: Future[KeySet], now: float) -> None:
        try:
            keys = self._read()
        except Exception as error:
            reading.set_exception(error)
        else:
            self._known = now, keys
            reading.set_result(keys)
