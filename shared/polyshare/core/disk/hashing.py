"""Hashes files on all cores."""

from __future__ import annotations

import hashlib
import os
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import CancelledError, Future, ThreadPoolExecutor, wait
from contextlib import contextmanager
from functools import partial
from io import FileIO
from pathlib import Path
from typing import TypeVar

from polyshare.core.domain.hashing import SMALLEST_PART, Digest, Hashed, part_count, part_range
from polyshare.errors import Mismatch

_READ = 1024 * 1024  # bytes per read: small enough to stay in the CPU cache for hashing
_SMALL = 64 * 1024  # bytes
_File = tuple[Path | str, int]  # with its size
OnBytes = Callable[[int], None]  # called with the number of bytes; negative when the transfer of a part restarts
_SIGNAL_SECONDS = 0.1  # the longest delay of a Ctrl-C
T = TypeVar("T")


def hash_file(path: Path, *, on_bytes: OnBytes = lambda n: None) -> Hashed:
    """Hash one file. Raises Mismatch if it changes meanwhile."""
    return next(hash_files([path], on_bytes=on_bytes))


def hash_files(
    paths: Iterable[Path | str],
    sizes: Iterable[int] | None = None,
    *,
    workers: int | None = None,
    on_bytes: OnBytes = lambda n: None,
) -> Iterator[Hashed]:
    """Hash files on all cores and yield the results in order. Each worker uses 16 MiB of memory at most.

    `sizes` are the files' expected sizes, if the caller knows them. `on_bytes` is called from the workers with the
    number of bytes hashed since the last call.
    """
    return _hash_all(paths, sizes, workers, on_bytes, _hash_one, _in_one_part)


def sha256_files(
    paths: Iterable[Path | str], sizes: Iterable[int] | None = None, *, on_bytes: OnBytes = lambda n: None
) -> Iterator[bytes]:
    """Like hash_files, without the parts: half the work for large files."""
    return _hash_all(paths, sizes, None, on_bytes, _sha256_one, lambda size, sha256: sha256)


def read_small(path: Path | str, size: int) -> bytes | None:
    """Returns the content of a small file, or None if its size isn't `size`.

    This uses `os.open`, because `open` needs three times as many system calls.
    """
    fd = os.open(path, os.O_RDONLY | getattr(os, "O_BINARY", 0))
    try:
        data = os.read(fd, size + 1)
    finally:
        os.close(fd)
    return data if len(data) == size else None


def _hash_all(
    paths: Iterable[Path | str],
    sizes: Iterable[int] | None,
    workers: int | None,
    on_bytes: OnBytes,
    hash_one: Callable[[Path | str, OnBytes], T],
    result: Callable[[int, bytes], T],
) -> Iterator[T]:
    """Yields the result of `hash_one` for each file, in order.

    Small files take a shortcut: `result` builds the same value from a file's size and SHA-256.
    """
    workers = workers or os.cpu_count() or 1
    files = zip(paths, sizes, strict=True) if sizes else ((path, os.stat(path).st_size) for path in paths)
    ended = False

    def advance(count: int) -> None:
        if ended:
            raise CancelledError  # nobody waits for the results
        on_bytes(count)

    def large(task: Sequence[_File]) -> list[T]:
        return [hash_one(path, advance) for path, _ in task]

    def small(task: Sequence[_File]) -> list[T]:
        found = []
        for path, size in task:
            data = read_small(path, size)
            found.append(
                hash_one(path, lambda n: None) if data is None else result(size, hashlib.sha256(data).digest())
            )
        advance(sum(size for _, size in task))
        return found

    with ThreadPoolExecutor(workers, thread_name_prefix="hash") as pool:
        results: deque[Callable[[], list[T]]] = deque()
        try:
            for task in _tasks(files):
                if sum(size for _, size in task) >= len(task) * _SMALL:
                    results.append(partial(_result_of, pool.submit(large, task)))
                else:  # threads would mostly wait for each other
                    results.append(partial(small, task))
                if len(results) > 2 * workers:
                    yield from results.popleft()()
            while results:
                yield from results.popleft()()
        finally:
            ended = True


def _result_of(task: Future[T]) -> T:
    """Wait in short steps: Python handles a Ctrl-C that another thread received only when this thread runs."""
    while not task.done():
        wait([task], timeout=_SIGNAL_SECONDS)
    return task.result()


def _tasks(files: Iterable[_File]) -> Iterator[list[_File]]:
    """Divide the work into tasks: a large file, or many small ones of about one part together."""
    batch: list[_File] = []
    total = 0
    for file in files:
        batch.append(file)
        total += file[1] + _SMALL  # opening a file costs about as much as hashing _SMALL
        if total >= SMALLEST_PART:
            yield batch
            batch, total = [], 0
    if batch:
        yield batch


def _in_one_part(size: int, sha256: bytes) -> Hashed:
    return Hashed(Digest(size, sha256), (sha256,))


def _hash_one(path: Path | str, on_bytes: OnBytes) -> Hashed:
    with _opened(path) as (file, status):
        size = status.st_size
        if size <= SMALLEST_PART:
            return _in_one_part(size, _sha256(file, size, on_bytes))
        # Another thread hashes the whole file. It gets the same bytes from the system's cache.
        with _opened(path) as (again, same), ThreadPoolExecutor(1) as pool:
            whole = pool.submit(_sha256, again, size, lambda n: on_bytes(0))
            lengths = (part_range(size, part + 1)[1] for part in range(part_count(size)))
            parts = [_sha256(file, length, on_bytes) for length in lengths]
            if not os.path.samestat(status, same):
                raise _changed(path)
            return Hashed.of(size, whole.result(), parts)


def _sha256_one(path: Path | str, on_bytes: OnBytes) -> bytes:
    with _opened(path) as (file, status):
        return _sha256(file, status.st_size, on_bytes)


@contextmanager
def _opened(path: Path | str) -> Iterator[tuple[FileIO, os.stat_result]]:
    """Opens a file, and yields it with its status. Raises Mismatch if the file changes during the block."""
    with open(path, "rb", buffering=0) as file:
        before = os.fstat(file.fileno())
        yield file, before
        after = os.fstat(file.fileno())
    if (after.st_size, after.st_mtime_ns) != (before.st_size, before.st_mtime_ns):
        raise _changed(path)


def _changed(path: Path | str) -> Mismatch:
    return Mismatch(f"{path} changed while it was hashed: try again when no program writes to it")


def _sha256(file: FileIO, length: int, on_bytes: OnBytes) -> bytes:
    """Hash the next `length` bytes, or fewer if the file ends."""
    state = hashlib.sha256()
    # Into new bytes: with a bytearray's alignment, the kernel copies far more slowly on some AMD CPUs.
    while data := file.read(min(_READ, length)):
        state.update(data)
        on_bytes(len(data))
        length -= len(data)
    return state.digest()
