"""Keeps the progress of `polyshare check` in a file, so that an interrupted check continues."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from hashlib import sha256

import msgspec

from polyshare.core.disk.private_files import write_private
from polyshare.core.disk.state_folder import state_folder
from polyshare.core.domain import decoding
from polyshare.registry.operations import CheckTally

_SAVE_SECONDS = 1.0


@contextmanager
def resumable_check(
    target: str, restart: bool, say: Callable[[str], None]
) -> Iterator[tuple[CheckTally, Callable[[], None]]]:
    """Yields the progress of checking `target`, and a function that saves the progress at most once a second.

    The saved progress is deleted when the block ends without an error.
    """
    folder = state_folder() / "checks"
    path = folder / sha256(target.encode()).hexdigest()
    checked, due = CheckTally(), 0.0
    if not restart:
        with suppress(OSError, UnicodeError, msgspec.MsgspecError):
            checked = decoding.decode(path.read_bytes(), CheckTally)
            day = time.strftime("%Y-%m-%d %H:%M", time.localtime(path.stat().st_mtime))
            say(f"continuing the check of {day} after {checked.objects:,} objects; --restart begins anew")

    def save() -> None:
        nonlocal due
        if time.monotonic() > due:
            due = time.monotonic() + _SAVE_SECONDS
            with suppress(OSError):  # containers may have no writable home
                folder.mkdir(mode=0o700, parents=True, exist_ok=True)
                write_private(path, msgspec.json.encode(checked))

    yield checked, save
    with suppress(OSError):
        path.unlink()
