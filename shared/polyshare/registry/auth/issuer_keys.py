"""The cached public keys of one issuer. They are read in the background, so a slow issuer occupies no more threads."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, wait
from typing import TYPE_CHECKING

from polyshare.errors import Unavailable

if TYPE_CHECKING:
    from joserfc.jwk import KeySet

_FRESH_SECONDS, _STALE_SECONDS = 300.0, 3600.0  # until keys are read again; until they are refused if that fails
_PAUSE_SECONDS = 10.0  # between two readings
_SHARED_SECONDS = 1.0  # from the start of a reading, for which all requests wait for it
_READ_SECONDS = 30.0  # for which the request that started it waits, if it has no keys


class IssuerKeys:
    """Thread-safe."""

    def __init__(self, issuer: str, read: Callable[[], KeySet]) -> None:
        self._issuer, self._read, self._lock = issuer, read, threading.Lock()
        self._known: tuple[float, KeySet | None] = float("-inf"), None  # with the time of their reading
        self._reading: Future[KeySet] = Future()
        self._tried, self._began = float("-inf"), 0.0  # its start by the callers' clock, and the monotonic one

    def get(self, now: float, *, fresh: bool) -> KeySet:
        """`fresh`: a token has an unknown key, which may be new. Raises Unavailable or Misconfigured."""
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
