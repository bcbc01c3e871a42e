"""The lock that lets only one stack run in a data folder, and the free space that a start needs."""

from __future__ import annotations

import fcntl
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from polyshare.core.domain.sizes import show_bytes
from polyshare.core.waiting import wait_until
from polyshare.errors import Conflict, Unavailable
from polyshare.registry.store import Reserve
from polyshare.stack.folder.layout import Layout, read_json
from polyshare.stack.folder.restore_draft import check_no_draft

_LEAST_SPACE, _LEAST_SPACE_AGAIN = 256 * 1024 * 1024, 4 * 1024 * 1024  # free bytes for the first start, and later ones


@contextmanager
def hold_data_folder(layout: Layout) -> Iterator[None]:
    """Lock the data folder; raises Conflict if another stack is running in it, or a restore has not finished."""
    check_no_draft(layout)
    layout.make()
    with layout.lock.open("a+") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            url = (read_json(layout.stack) or {}).get("url", "").removesuffix("/{function}")
            where = f" at {url}" if url else ""
            raise Conflict(
                f"a stack is already running in {layout.data}{where}: run polyshare down, or set another --data folder"
            ) from None
        release_reserve(layout)
        if not shutil.disk_usage(layout.data).free:
            check_space(layout)
        file.truncate(0)
        file.write(str(os.getpid()))
        file.flush()
        yield


def locking_process(layout: Layout) -> int | None:
    """The process id of the stack that is running in a data folder; None if none is."""
    with suppress(FileNotFoundError), layout.lock.open("r") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            with suppress(ValueError):
                return int(file.read() or 0) or None
    return None


def wait_until_free(layout: Layout, seconds: float) -> bool:
    return wait_until(lambda: locking_process(layout) is None, seconds, pause=0.1)


def release_reserve(layout: Layout) -> None:
    """Gives up the reserve file's disk space if the disk is full, so that the stack can start or stop."""
    with suppress(OSError):
        Reserve(layout.volumes).release()


def check_space(layout: Layout) -> None:
    """Raises Unavailable if the disk has too little free space for a start.

    An existing registry needs very little, because only a running registry can prune old versions.
    """
    free = shutil.disk_usage(layout.data).free
    is_new = not layout.trust_root.exists()
    least = _LEAST_SPACE if is_new else _LEAST_SPACE_AGAIN
    if free < least:
        problem = f"the disk of {layout.data} has only {show_bytes(free)} free"
        alternative = ", or set another --data folder" if is_new else ""
        raise Unavailable(f"{problem}: free some space (at least {show_bytes(least)}){alternative}")
