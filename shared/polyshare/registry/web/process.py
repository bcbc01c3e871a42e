"""Prepares a function's process for thousands of open connections."""

from __future__ import annotations

import gc
import resource
from contextlib import suppress

_OPEN_FILES = 65_536  # some systems refuse an unlimited number
_YOUNG_OBJECTS = 50_000  # at which the garbage collector runs


def prepare() -> None:
    """Raise the limit of open files, and make garbage collections rarer. Call this when the process starts.

    Each connection is an open file, and the usual limit is 1,024.
    """
    gc.set_threshold(_YOUNG_OBJECTS)  # by default, the collector spends a quarter of the time on the waiting requests
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = _OPEN_FILES if hard == resource.RLIM_INFINITY else min(hard, _OPEN_FILES)
    if file_limit() < wanted:
        with suppress(OSError, ValueError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))


def file_limit() -> int:
    """The number of files that this process can open."""
    soft, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    return _OPEN_FILES if soft == resource.RLIM_INFINITY else soft
