"""Progress of long operations."""

from __future__ import annotations

from array import array
from collections.abc import Callable, Iterable, Iterator
from typing import Protocol, TypeVar

T = TypeVar("T")


class Progress(Protocol):
    """Receives the progress of one step at a time. `advance` is called from several threads."""

    def begin(self, what: str, total: int) -> None:
        """Begin a step of `total` bytes."""
        ...

    def advance(self, count: int) -> None:
        """Add `count` bytes; negative when a transfer restarts."""
        ...

    def end(self) -> None: ...

    def note(self, text: str) -> None:
        """Show a note to the user."""
        ...


class Silent:
    def begin(self, what: str, total: int) -> None:
        pass

    def advance(self, count: int) -> None:
        pass

    def end(self) -> None:
        pass

    def note(self, text: str) -> None:
        pass


def with_progress(
    hash_all: Callable[..., Iterator[T]],
    files: Iterable[str],
    expected: Iterable[int],
    progress: Progress,
    step: str = "hashing",
) -> Iterator[T]:
    """Hash files of the expected sizes with hash_files or sha256_files."""
    sizes = array("q", expected)
    progress.begin(step, sum(sizes))
    yield from hash_all(files, sizes, on_bytes=progress.advance)
    progress.end()
