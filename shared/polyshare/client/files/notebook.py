"""The SDK's default display of progress: bars in a notebook, and elsewhere only notes in the log."""

from __future__ import annotations

import logging
import sys
import threading
import time
from typing import Any

from polyshare.core.disk.progress import Progress, Silent
from polyshare.core.domain.sizes import show_bytes
from polyshare.errors import printable

_MIN_BYTES = 10_000_000  # a smaller transfer ends too quickly for a bar


def default_progress() -> Progress:
    """Bars in a notebook, otherwise notes as warnings of the logger `polyshare`."""
    shell = sys.modules["IPython"].get_ipython() if "IPython" in sys.modules else None
    return NotebookBars() if hasattr(shell, "kernel") else Logged()


class Logged(Silent):
    def note(self, text: str) -> None:
        logging.getLogger("polyshare").warning("%s", printable(text))


class NotebookBars:
    """One line for each step, such as `fetching 1.2 of 3.4 GB`."""

    def begin(self, what: str, total: int) -> None:
        # Late, because IPython is optional.
        from IPython.display import display

        self._what, self._total, self._done, self._shown = what, total, 0, time.monotonic()
        self._lock = threading.Lock()
        self._display: Any = display(self, display_id=True) if total >= _MIN_BYTES else None

    def advance(self, count: int) -> None:
        """Update the bar at most four times a second."""
        with self._lock:
            self._done += count
            if self._display is not None and time.monotonic() > self._shown + 0.25:
                self._display.update(self)
                self._shown = time.monotonic()

    def end(self) -> None:
        if self._display is not None:
            self._display.update(self)

    def note(self, text: str) -> None:
        print(printable(text))

    def _repr_html_(self) -> str:
        size = f"{show_bytes(self._done)} of {show_bytes(self._total)}"
        return f'<progress value="{self._done}" max="{self._total}"></progress> {self._what}: {size}'
