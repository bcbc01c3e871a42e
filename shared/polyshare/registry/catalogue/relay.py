"""The relay sends the events in the `outbox` after their transactions are committed."""

from __future__ import annotations

import logging
import math
import threading
import time

from polyshare.registry.catalogue.outbox import deliver
from polyshare.registry.context import Ports

_BURST_SECONDS = 1.0  # an idle process earns up to this much credit, which shortens its next pauses


def pace(count: int) -> float:
    """Return the seconds to wait after a batch of `count` items.

    Larger batches are cheaper, so the interval grows with the load.
    """
    return min(0.25 + count / 50, 1.0)


class Pacer:
    """Keeps the interval `pace` between batches.

    After an idle time, a few batches need no pause, such as the events of a job's consecutive steps.
    """

    def __init__(self) -> None:
        self._next = -math.inf  # earliest time of the next batch, on the monotonic clock

    def record(self, count: int, seconds_ago: float = 0.0) -> None:
        """Note a batch of `count` items."""
        began = time.monotonic() - seconds_ago
        saved_up = min(max(began - self._next, 0.0), _BURST_SECONDS)
        self._next = began + pace(count) - saved_up

    def pause(self) -> float:
        """Seconds until the next batch."""
        return max(0.0, self._next - time.monotonic())

    def gather(self, began: float, count: int) -> None:
        """Note a batch of `count` items that started at the Unix time `began`, and sleep until the next batch is due.

        The sleep is never longer than `pace`, even if the clock is changed.
        """
        self.record(count, seconds_ago=max(0.0, time.time() - began))
        time.sleep(self.pause())


class Relay:
    """Sends the outbox after a commit, in background threads. `sweep` sends events that fail here.

    There are several threads, so that a slow subscriber does not delay other events. The first events are sent at once;
    under load, they are sent in batches (`Pacer`).
    """

    _THREADS = 4
    _CLOSE_SECONDS = 5.0  # maximum time to finish on close; sweep sends the rest

    def __init__(self) -> None:
        self.ports: Ports | None = None
        self._changed = threading.Condition()
        self._due = False
        self._pausing = False  # a thread waits for the pacer, to send a batch
        self._pacer = Pacer()
        self._idle = 0
        self._threads: list[threading.Thread] = []
        self._closing = False

    def wake(self) -> None:
        with self._changed:
            self._due = True
            if self._pausing:
                return
            if not self._idle and len(self._threads) < self._THREADS:
                self._threads.append(threading.Thread(target=self._run, name="relay", daemon=True))
                self._threads[-1].start()
            self._changed.notify()

    def close(self) -> None:
        """Send the due events and stop."""
        with self._changed:
            self._closing = True
            self._changed.notify_all()
        until = time.monotonic() + self._CLOSE_SECONDS
        for thread in self._threads:
            thread.join(max(0.0, until - time.monotonic()))

    def _run(self) -> None:
        while self._wait():
            try:
                while self.ports is not None and (sent := deliver(self.ports)) and not self._closing:
                    self._pacer.record(sent)
            except Exception:  # one event must not stop the relay; sweep sends it again
                logging.getLogger("polyshare").exception("the relay could not deliver")

    def _wait(self) -> bool:
        """Wait for events and for the time of the next batch. Returns False when closing without events."""
        with self._changed:
            self._idle += 1
            self._changed.wait_for(lambda: self._closing or (self._due and not self._pausing))
            self._idle -= 1
            if not self._closing:
                self._pausing = True
                self._changed.wait(self._pacer.pause())
            due = self._due
            self._pausing = self._due = False
            return due


def send_now(ports: Ports) -> None:
    """Send one batch of events before the response, on platforms that stop a function's threads after it.

    A failure is only logged, so the request still succeeds.
    """
    try:
        deliver(ports)
    except Exception:
        logging.getLogger("polyshare").exception("events could not be delivered")
