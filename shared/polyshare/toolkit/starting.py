"""The start of a function's or a job's process. Some environments contain this module, so their digests cover it."""

from __future__ import annotations

import gc
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def lasting_imports() -> Iterator[None]:
    """Keep Python's garbage collector away from the modules that are imported in this block.

    Modules live as long as their process, so the collector would search their objects again and again, and free
    nothing. That takes a fifth of a function's start. Objects that are created after the block are collected as usual.
    """
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        if was_enabled:
            gc.enable()
