"""Reads a training's log as it grows. The ledger covers only a finished log, so these bytes are not verified."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from polyshare.core.api.fetch_asset import LogPiece
from polyshare.core.domain.training_log import LOG_END
from polyshare.errors import Conflict, Erased, Invalid, NotFound

Read = Callable[[str, int], LogPiece]  # such as `Client.log_piece`


class LogReader:
    """A job without such a log gives no lines: a translation, or a training of a format before 7."""

    def __init__(self, read: Read, asset: str) -> None:
        self._read, self._asset = read, asset
        self._unfinished = b""
        self._skips_line = False
        self.position = 0

    def resumed(self) -> str | None:
        """The training that this one continues, if the user can read it."""
        return self._piece(LOG_END).resumed

    def skip_to_last(self, size: int) -> None:
        """Continue with the whole lines in this many bytes at the log's end."""
        self.position = max(0, self._piece(LOG_END).size - size)
        self._skips_line = self.position > 0

    def news(self, *, is_final: bool) -> Iterator[str]:
        """The lines since the last call, with their line ends."""
        end = LOG_END
        while self.position < end and (piece := self._piece(self.position)).data:
            end = min(end, piece.size)
            self.position += len(piece.data)
            *lines, self._unfinished = (self._unfinished + piece.data).split(b"\n")
            if self._skips_line and lines:
                lines, self._skips_line = lines[1:], False
            yield from (line.decode(errors="replace") + "\n" for line in lines)
        if is_final and self._unfinished:
            yield self._unfinished.decode(errors="replace")

    def _piece(self, start: int) -> LogPiece:
        try:
            return self._read(self._asset, start)
        except (NotFound, Invalid, Conflict, Erased):
            return LogPiece(b"", 0)


def resumed_trainings(read: Read, model: str) -> list[str]:
    """Returns the ids of a chain of resumed trainings, oldest first. The last id is that of `model`."""
    chain = [model]
    while (earlier := LogReader(read, chain[0]).resumed()) and earlier not in chain:
        chain.insert(0, earlier)
    return chain
