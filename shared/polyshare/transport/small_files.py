"""Hash many small files in other processes, because threads would mostly wait for each other."""

from __future__ import annotations

import marshal
import os
import signal
import subprocess
import sys
from collections.abc import Sequence
from hashlib import sha256
from queue import SimpleQueue

LARGEST = 16 * 1024 * 1024  # bytes of a file that is read at once
_BINARY = os.O_RDONLY | getattr(os, "O_BINARY", 0)  # the latter on Windows


def read(path: str | bytes, size: int) -> bytes | None:
    """A file of this size, or None if it has another one. `open` needs three times as many system calls."""
    fd = os.open(path, _BINARY)
    try:
        data = os.read(fd, size + 1)
    finally:
        os.close(fd)
    return data if len(data) == size else None


def _hash(files: Sequence[tuple[bytes, int]]) -> list[bytes] | None:
    found = []
    for path, size in files:
        data = read(path, size) if size <= LARGEST else None
        if data is None:
            return None
        found.append(sha256(data).digest())
    return found


class Processes:
    """At most `count` processes, which are started when they are needed."""

    def __init__(self, count: int) -> None:
        self._count = count
        self._idle: SimpleQueue[subprocess.Popen[bytes] | None] = SimpleQueue()
        for _ in range(count):
            self._idle.put(None)

    def hash(self, files: Sequence[tuple[bytes, int]]) -> list[bytes] | None:
        """The SHA-256 of files of these sizes, or None if that fails for one of them."""
        process = self._idle.get()
        try:
            process = process or _start()
            assert process.stdin is not None
            assert process.stdout is not None
            process.stdin.write(marshal.dumps(list(files)))
            process.stdin.flush()
            found: list[bytes] | None = marshal.load(process.stdout)  # noqa: S302 - our own
            return found
        except (OSError, EOFError):  # it was killed, or can't be started
            return None
        finally:
            self._idle.put(process)

    def close(self) -> None:
        for _ in range(self._count):
            process = self._idle.get()
            if process is not None:
                process.communicate()


def _start() -> subprocess.Popen[bytes]:
    command = [sys.executable, "-I", "-S", __file__]
    return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)


def _serve() -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # it ends with its parent's pipe
    while True:
        try:
            files: list[tuple[bytes, int]] = marshal.load(sys.stdin.buffer)  # noqa: S302 - our own
        except EOFError:
            return
        try:
            found = _hash(files)
        except OSError:
            found = None
        marshal.dump(found, sys.stdout.buffer)
        sys.stdout.buffer.flush()


if __name__ == "__main__":
    _serve()
