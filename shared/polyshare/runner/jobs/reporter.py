"""Reports the stage and the log of a running job to complete_job, the registry's service for jobs."""

from __future__ import annotations

import threading
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from types import TracebackType

from polyshare.core.domain.log_tail import waiting_line
from polyshare.errors import PolyshareError
from polyshare.runner.jobs.remote import Fenced, Remote

_LOG_SECONDS = 1.0  # between reports of new log output
_HEARTBEAT_SECONDS = 4.0  # between reports without news; the answer tells a training that it is cancelled


class Reporter:
    """Reports progress from a separate thread.

    `fenced` is set when the registry no longer accepts this attempt, and `stopping` when it must save its work and end.
    Stages are reported immediately and in order, the end of the log at most once a second.
    """

    def __init__(self, remote: Remote) -> None:
        self.fenced = threading.Event()
        self.stopping = threading.Event()
        self.send_log: Callable[[], None] = lambda: None  # of a training; called with each report
        self._remote = remote
        self._stage, self._last, self._tail = "preparing", "", ""
        self._ahead: deque[str] = deque()  # unreported stages
        self._changed = threading.Condition()
        self._news = self._over = False
        self._thread = threading.Thread(target=self._loop, name="reporter", daemon=True)

    def stage(self, stage: str) -> None:
        """Report a stage, unless it is the last one again."""
        with self._changed:
            if stage != self._last:
                self._last = stage
                self._ahead.append(stage)
                self._changed.notify()

    def say(self, tail: str) -> None:
        """Report the end of the log."""
        with self._changed:
            self._tail = tail.encode()[-16_384:].decode(errors="ignore")
            self._news = True
            self._changed.notify()

    def wait(self, reason: str) -> None:
        """Report that the job waits, with the reason in place of its log."""
        with self._changed:
            self.say(waiting_line(reason))
            self.stage("waiting")

    def __enter__(self) -> Reporter:
        self._thread.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        with self._changed:
            self._over = True
            self._changed.notify()
        self._thread.join(timeout=60)

    def _loop(self) -> None:
        while self._due():
            try:
                if self._remote.progress(self._stage, self._tail):
                    self.stopping.set()
            except Fenced:
                self.fenced.set()
                return
            except PolyshareError:
                continue  # retried with the next report; the job does not depend on it
            with suppress(PolyshareError):
                self.send_log()

    def _due(self) -> bool:
        """Wait for the next report. Returns False after the last one."""
        last = time.monotonic()
        with self._changed:
            while not self._ahead and not self._over:
                interval = _LOG_SECONDS if self._news else _HEARTBEAT_SECONDS
                left = last + interval - time.monotonic()
                if left <= 0:
                    break
                self._changed.wait(left)
            if self._ahead:
                self._stage = self._ahead.popleft()
            elif self._over and not self._news:
                return False
            self._news = False
            return True
