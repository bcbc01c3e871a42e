"""Keeps a training's log file in sync with the registry's copy, so that the log outlasts its attempt."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from polyshare.core.domain.training_log import LOG_BYTES, PIECE_BYTES
from polyshare.runner.jobs.remote import Fenced, Remote


class GrowingLog:
    """A log file to which other code appends.

    `mark` is a text in which that code records its progress. The registry stores it with the log.
    """

    def __init__(self, remote: Remote, path: Path) -> None:
        """Download the output of earlier attempts and steps that the file lacks."""
        self._remote, self.path = remote, path
        self._sent, self.mark = 0, ""
        path.parent.mkdir(parents=True, exist_ok=True)
        # A repeated step can find its attempt ended. Its next request handles that.
        with path.open("ab") as file, suppress(Fenced):
            while (stored := remote.exchange_log(file.tell())).data:
                file.write(stored.data)
            self._sent, self.mark = stored.size, stored.mark

    def note(self, text: str) -> None:
        """Write a line of polyshare's own."""
        with self.path.open("a+b") as file:
            file.seek(max(0, file.tell() - 1))
            is_in_line = file.read() not in (b"", b"\n")
            file.write(b"\n" * is_in_line + f"polyshare: {text}\n".encode())

    def send(self, size: int | None = None, mark: str = "") -> None:
        """Send the file up to `size`, which `mark` describes. Raises PolyshareError; the next call continues."""
        size = min(self.path.stat().st_size if size is None else size, LOG_BYTES)
        with self.path.open("rb") as file:
            while self._sent < size:
                file.seek(self._sent)
                data = file.read(min(size - self._sent, PIECE_BYTES))
                reached = mark if file.tell() == size else self.mark
                stored = self._remote.exchange_log(self._sent, data, reached, patience=0)
                self._sent, self.mark = stored.size, stored.mark
