"""One download at a time in a folder, also among processes and machines. The lock leaves no file behind."""

from __future__ import annotations

import os
import shutil
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from polyshare.disk.progress import Progress
from polyshare.errors import Conflict
from polyshare.verify.document import LOCK, PARTIAL
from polyshare.waiting import FOREVER, polls

_POLL = 0.05  # seconds


@contextmanager
def locked(folder: Path, progress: Progress) -> Iterator[Path]:
    """Wait for the folder's lock. Yields a folder for incomplete files, which are kept after an error.

    On a file system without locks, each process gets its own, and no download is resumed.
    """
    partial = folder / PARTIAL
    if partial.is_symlink():
        raise Conflict(f"{partial} is a symbolic link: remove it")
    for tries, _ in enumerate(polls(FOREVER, _POLL)):
        partial.mkdir(parents=True, exist_ok=True)
        with suppress(FileNotFoundError, BlockingIOError):
            lock = _acquire(partial / LOCK)
            own = partial if lock is not None else Path(tempfile.mkdtemp(dir=partial))
            break
        if tries == 20:
            progress.note(f"waiting for another download into {folder}")
    try:
        yield own
        for left in own.iterdir():
            if left.is_dir():
                shutil.rmtree(left, ignore_errors=True)
            elif left.name != LOCK:
                left.unlink()
    finally:
        if lock is None:
            shutil.rmtree(own, ignore_errors=True)
        _release(lock, partial / LOCK)
        with suppress(OSError):  # it has incomplete files, or the next process's lock
            partial.rmdir()


def _acquire(path: Path) -> int | None:
    """The locked file, or None if there are no locks. Raises BlockingIOError or FileNotFoundError to try again."""
    lock = os.open(path, os.O_RDWR | os.O_CREAT | getattr(os, "O_NOFOLLOW", 0), 0o666)
    try:
        if sys.platform == "win32":
            import msvcrt

            msvcrt.locking(lock, msvcrt.LK_NBLCK, 1)
        else:
            import fcntl

            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        if not os.path.samestat(os.fstat(lock), path.stat()):  # its last holder deleted it
            raise BlockingIOError
    except (OSError, ImportError) as error:
        os.close(lock)
        if isinstance(error, BlockingIOError | PermissionError | FileNotFoundError):
            raise BlockingIOError from error
        return None
    return lock


def _release(lock: int | None, path: Path) -> None:
    """Delete the file while it is locked. Windows deletes only a file that no process has open."""
    if lock is not None and sys.platform == "win32":
        os.close(lock)
    with suppress(OSError):
        path.unlink()
    if lock is not None and sys.platform != "win32":
        os.close(lock)
