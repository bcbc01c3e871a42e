"""Allows one download at a time into a folder, even across processes and machines. The lock leaves no file behind."""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from polyshare.core.disk.progress import Progress
from polyshare.errors import Conflict
from polyshare.verify.document import LOCK, PARTIAL

if TYPE_CHECKING:
    from filelock import BaseFileLock

_SILENT_WAIT = 1  # seconds


@contextmanager
def locked(folder: Path, progress: Progress) -> Iterator[Path]:
    """Wait for the folder's lock. Yields a folder for incomplete files, which are kept after an error.

    On a file system without locks, each process gets its own such folder, and no download is resumed.
    """
    partial = folder / PARTIAL
    if partial.is_symlink():
        raise Conflict(f"{partial} is a symbolic link: remove it")
    lock = _acquire(partial / LOCK, progress)
    own = partial if lock else Path(tempfile.mkdtemp(dir=partial))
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
        with suppress(OSError):  # while it is locked; on Windows, filelock deletes it afterwards
            (partial / LOCK).unlink()
        if lock:
            lock.release()
        with suppress(OSError):  # it has incomplete files, or the next process's lock
            partial.rmdir()


def _acquire(path: Path, progress: Progress) -> BaseFileLock | None:
    """Wait for the lock at `path`, and return it. Returns None if the file system has no locks."""
    # Late, because only downloads need it.
    from filelock import FileLock, Timeout

    lock = FileLock(path, timeout=_SILENT_WAIT, thread_local=False, fallback_to_soft=False)
    while True:
        try:
            lock.acquire()
        except Timeout:
            progress.note(f"waiting for another download into {path.parent.parent}")
            lock.timeout = -1
        except FileNotFoundError:  # the last holder has removed the folder, which the next attempt creates
            continue
        except PermissionError:
            raise
        except OSError:
            return None
        else:
            return lock
