"""A log of bounded size that keeps the beginning and the end of the output."""

from __future__ import annotations

import fcntl
import os
import select
import time
from collections import deque
from contextlib import suppress
from pathlib import Path
from types import TracebackType

from polyshare.core.domain.log_tail import END_BYTES, omission
from polyshare.core.domain.progress_bars import Screen

_TAIL = 16 * 1024  # bytes shown while it runs
_RATE = 8 * 1024**2  # bytes read per second after the head is full, so that endless output uses little CPU
_PIPE = 64 * 1024
_REST = 9  # the pause after collapsing progress bars, as a multiple of its CPU time, so endless bars cost little


class JobLog:
    """Writes a job's output to a log file of at most about `limit` bytes. The file is complete once it is closed."""

    def __init__(self, path: Path, limit: int, *, appends: bool = False) -> None:
        """If the log `appends` to its file, the earlier content counts towards the limit."""
        self._path = path
        path.touch(mode=0o600)
        self._file = path.open("ab" if appends else "wb", buffering=0)
        self._start = self._file.tell()
        self._keep = min(limit // 2, END_BYTES)
        self._room = max(0, limit - self._keep - self._start)
        self._chunks: deque[bytes] = deque()
        self._kept = 0
        self._dropped = 0
        self._screen = Screen()
        self._after: float = 0
        self._closed_pause = 0.002
        self.news = False

    def __enter__(self) -> JobLog:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._store(self._screen.unfinished())
        if self._dropped:
            self._file.write(omission(self._dropped).encode())
        self._file.write(b"".join(self._chunks))
        self._file.close()

    def read(self, fd: int, seconds: float, *, keep: bool = True) -> None:
        """Read for about `seconds`. Without `keep`, discard the output so that the writer can exit."""
        until = time.monotonic() + seconds
        poller = select.poll()
        poller.register(fd, select.POLLIN)
        while (left := until - time.monotonic()) > 0:
            pause = self._after - time.monotonic()
            if pause > 0 and keep:
                time.sleep(min(pause, left))
                continue
            if not poller.poll(left * 1000):
                return
            data = os.read(fd, _PIPE)
            if not data:  # all writers closed it; processes may still be running
                time.sleep(min(left, self._closed_pause))
                self._closed_pause = min(1.0, 2 * self._closed_pause)
                return
            if keep:
                self.add(data)
            if len(data) < _PIPE:  # let lines collect, and wake early only if the pipe is closed
                poller.modify(fd, select.POLLHUP)

    def drain(self, fd: int) -> None:
        """Read the rest of the pipe after all writers have exited."""
        os.set_blocking(fd, False)
        try:
            for _ in range(32):
                data = os.read(fd, _PIPE)
                if not data:
                    return
                self.add(data)
        except BlockingIOError:
            return

    def tail(self) -> str:
        """The last 16 KiB, beginning at a line if possible."""
        self.news = False
        data = self._screen.unfinished()
        for chunk in reversed(self._chunks):
            data = chunk + data
            if len(data) >= _TAIL:
                break
        if len(data) < _TAIL and not self._dropped:
            size = self._file.tell()
            with open(self._path, "rb") as head:
                head.seek(max(self._start, size - (_TAIL - len(data))))
                data = head.read(_TAIL) + data
        data = data[-_TAIL:]
        if len(data) == _TAIL and b"\n" in data[:-1]:
            data = data.partition(b"\n")[2]
        return data.decode(errors="replace")

    def last_line(self) -> str:
        """The last non-empty line, shortened."""
        lines = [line.strip() for line in self.tail().splitlines() if line.strip()]
        return lines[-1][:500] if lines else ""

    def add(self, data: bytes) -> None:
        """Append output. Of a progress bar, only the last state stays."""
        self.news = True
        began = time.thread_time()
        self._store(self._screen.add(data))
        self._after = max(self._after, time.monotonic()) + _REST * (time.thread_time() - began)

    def _store(self, data: bytes) -> None:
        if self._room:
            self._file.write(data[: self._room])
            data, self._room = data[self._room :], max(0, self._room - len(data))
        if not data:
            return
        self._after = max(self._after, time.monotonic()) + len(data) / _RATE
        self._chunks.append(data)
        self._kept += len(data)
        while self._kept - len(self._chunks[0]) >= self._keep:
            gone = self._chunks.popleft()
            self._kept -= len(gone)
            self._dropped += len(gone)


def enlarge_pipe(fd: int) -> None:
    """Let a pipe hold the output between two reads, if the kernel allows it."""
    with suppress(OSError):
        fcntl.fcntl(fd, fcntl.F_SETPIPE_SZ, 16 * _PIPE)
