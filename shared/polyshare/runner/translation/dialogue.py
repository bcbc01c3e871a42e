"""Sends several requests to a program in a sandbox, as files in a folder that it can only read.

If runs can be concurrent, the program starts once, and loads its packages while other runs work. If not (where each
run is a closed pod, and there may be no room for a second one), it starts again for each request.
"""

from __future__ import annotations

import os
import shutil
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from types import TracebackType

from polyshare.errors import Invalid
from polyshare.runner.translation import untrusted_files

_SHORTEST_PAUSE, _LONGEST_PAUSE = 0.01, 0.25  # seconds between checks for an answer

# Runs the program on a folder of requests and an out folder until it ends, or until the function returns True. Raises
# an error if the program fails.
Start = Callable[[Path, Path, Callable[[], bool]], None]


class Dialogue:
    """A session of requests to one program. It is a context manager: leaving it stops the program.

    `limits` has the maximal size of an answer's files, by suffix. With `replays`, a program that starts again gets all
    earlier requests too, because its answers depend on them.
    """

    def __init__(
        self, start: Start, folder: Path, limits: Mapping[str, int], *, concurrent: bool, replays: bool = False
    ) -> None:
        self._start, self._folder, self._limits = start, folder, limits
        self._concurrent, self._replays = concurrent, replays
        self._requests: list[Mapping[str, Path]] = []
        self._over = threading.Event()
        self._pool = ThreadPoolExecutor(1)
        self._running: Future[None] | None = None

    def __enter__(self) -> Dialogue:
        self._folder.mkdir()
        if self._concurrent:
            self._running = self._pool.submit(self._start, *self._folders("live"), self._over.is_set)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.end()
        self._pool.shutdown()

    def end(self) -> None:
        """Tell the program to end, without waiting for it."""
        self._over.set()

    def ask(
        self, files: Mapping[str, Path], wanted: Sequence[str], optional: Sequence[str] = (), *, alone: bool = False
    ) -> dict[str, Path]:
        """Send a request and return its answer. Both are files by suffix, named `<number>.<suffix>`.

        The last file of each is written last and marks it as complete. A suffix that starts with `/` names a file for
        all requests. A request that stands `alone` needs no replay.
        Raises Invalid on a malformed answer, and the error of `start` if the program fails.
        """
        number = len(self._requests)
        self._requests.append(files)
        if self._running is not None:
            position, out = number, self._folder / "live-out"
            _send(self._folder / "live-requests", number, files)
            self._wait(self._running, out / f"{number}.{wanted[-1]}")
        else:
            requests, out = self._folders(str(number))
            batch = self._requests if self._replays and not alone else [files]
            position = len(batch) - 1
            for index, one in enumerate(batch):
                _send(requests, index, one)
            (requests / "end").touch()
            self._start(requests, out, self._over.is_set)
        answer = self._folder / f"{number}-answer"
        answer.mkdir()
        present = [suffix for suffix in optional if os.path.lexists(out / f"{position}.{suffix}")]
        return {
            suffix: untrusted_files.copy(out / f"{position}.{suffix}", answer / suffix, self._limits[suffix])
            for suffix in (*present, *wanted)
        }

    def _folders(self, name: str) -> tuple[Path, Path]:
        requests, out = self._folder / f"{name}-requests", self._folder / f"{name}-out"
        requests.mkdir()
        out.mkdir()
        return requests, out

    def _wait(self, running: Future[None], answer: Path) -> None:
        started = time.monotonic()
        while not os.path.lexists(answer):
            if running.done():
                running.result()
                if not os.path.lexists(answer):
                    raise Invalid("it ended without an answer")
            time.sleep(min(_LONGEST_PAUSE, max(_SHORTEST_PAUSE, (time.monotonic() - started) / 20)))


def _send(requests: Path, number: int, files: Mapping[str, Path]) -> None:
    for suffix, path in files.items():
        is_for_all_requests = suffix.startswith("/")
        name = suffix[1:] if is_for_all_requests else f"{number}.{suffix}"
        target = requests / name
        if not target.exists():
            try:
                os.link(path, target)
            except OSError:  # some volumes have no links
                shutil.copyfile(path, requests / ".part")
                (requests / ".part").rename(target)  # appears only when complete
