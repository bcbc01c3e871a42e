"""The observer's own errors. They never reach the program, and their messages are dropped, as they can quote data."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

found: set[str] = set()  # in this process


@contextmanager
def noted(step: str) -> Iterator[None]:
    """End the block at an error, and remember the step and the error's type."""
    try:
        yield
    except Exception as error:
        note(step, error)


def note(step: str, error: BaseException) -> None:
    found.add(f"{step} failed with {type(error).__name__}")
