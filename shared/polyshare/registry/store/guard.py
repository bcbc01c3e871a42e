"""Watches the free space on SeaweedFS's disk.

The guard resizes the *reserve*, a file that keeps space back for a full disk (see `reserve`). While the disk is too
full for uploads, it closes the inbox bucket (see `inbox_gate`).
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from contextlib import suppress

from polyshare.errors import Unavailable
from polyshare.registry.store.disk import DISK_IS_FULL
from polyshare.registry.store.inbox_gate import InboxGate
from polyshare.registry.store.reserve import Reserve, Space

LOOK_SECONDS = 0.1
_LONGEST_PAUSE = 2.0  # seconds between looks at a disk with much room
_FASTEST_WRITER = 2 * 1024**3  # bytes a second
_CALM_BYTES = 1024 * 1024  # if the free space shrinks by less than this during a wait, no program is filling the disk
_FIRST_WAIT, _LONGEST_WAIT, _WAIT_FACTOR = 0.5, 120.0, 4  # seconds before a part of the reserve is released


class Guard:
    """Guards one disk. Call `look` every LOOK_SECONDS, from one thread. `say` reports messages to the operator."""

    def __init__(
        self, reserve: Reserve, gate: InboxGate, say: Callable[[str], None], now: Callable[[], float] = time.monotonic
    ) -> None:
        self._reserve, self._gate, self._say, self._now = reserve, gate, say, now
        # Set when there is room again after SeaweedFS had none. Its index refuses writes for good after a failed one.
        self.store_needs_restart = threading.Event()
        self._store_was_starved = False
        self._is_closed: bool | None = None
        self._due = 0.0
        self._wait = _FIRST_WAIT
        # While space is tight: when the current wait began, and the free space at that time.
        self._calm: tuple[float, int] | None = None
        self._said = ""

    def look(self) -> None:
        """Measure the disk, and adjust the reserve and the inbox. A failure is reported; the next call tries again."""
        if self._now() < self._due:
            return
        try:
            space = Space.of(self._reserve.folder)
            self._due = self._now() + min(space.for_uploads / _FASTEST_WRITER, _LONGEST_PAUSE)
            self._adjust_reserve(space)
            if space.is_starved:
                self._store_was_starved = True
                return
            if self._store_was_starved:
                self._store_was_starved = False
                self.store_needs_restart.set()
            self._adjust_gate(is_full=not space.for_uploads)
        except (OSError, Unavailable) as error:
            self._report(f"can't protect the disk's reserve at the moment: {error}")

    def _adjust_reserve(self, space: Space) -> None:
        """Refill the reserve if there is room, or release a part of it if space is tight.

        A program that is still filling the disk would take the released space too, so the guard first waits until the
        free space stops shrinking. The wait grows with each release, in case that program tries again.
        """
        if not space.is_tight:
            self._calm = None
            self._reserve.refill()
            if space.for_uploads:
                self._wait = _FIRST_WAIT
        elif self._calm is None or space.free < self._calm[1] - _CALM_BYTES:
            self._calm = self._now(), space.free
        elif self._now() >= self._calm[0] + self._wait:
            self._reserve.release()
            self._calm = None
            self._wait = min(self._wait * _WAIT_FACTOR, _LONGEST_WAIT)

    def _adjust_gate(self, *, is_full: bool) -> None:
        if is_full == self._is_closed:
            return
        was_closed, self._is_closed = self._is_closed, None  # the state stays unknown if the next call fails
        self._gate.set_closed(is_full)
        self._is_closed = is_full
        if is_full:
            self._report(DISK_IS_FULL)
        elif was_closed:
            self._report("the disk has room for uploads again")

    def _report(self, text: str) -> None:
        if text != self._said:
            self._said = text
            with suppress(OSError):  # the log is on the full disk
                self._say(text)
