"""Reads files from a folder that hostile code writes to, even while it still runs.

Only regular files with one link and a limited size are read. Links are not followed, and a FIFO does not block.
"""

from __future__ import annotations

import os
import stat
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import BinaryIO, TypeVar

import msgspec

from polyshare.core.domain import decoding
from polyshare.errors import Invalid

T = TypeVar("T")
if sys.platform == "win32":  # it runs no sandbox, and reads only verified files here
    _CAREFULLY = 0
else:
    _CAREFULLY = os.O_NOFOLLOW | os.O_NONBLOCK


def copy(source: Path, target: Path, limit: int) -> Path:
    """Copy an untrusted file to a new file. Raises Invalid if it is missing, too large or not a regular file."""
    with _opened(source, limit) as file, target.open("xb") as out:
        left = os.fstat(file.fileno()).st_size  # later writes are ignored
        while left and (data := file.read(min(left, 1024 * 1024))):
            left -= out.write(data)
    return target


def decode(path: Path, limit: int, kind: type[T]) -> T:
    """Parse an untrusted JSON file as `kind`. Raises Invalid."""
    with _opened(path, limit) as file:
        data = file.read(limit)
    try:
        return decoding.decode(data, kind)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise Invalid(f"{path.name} is malformed: {error}") from error


def text(path: Path, limit: int) -> str:
    """The printable text of an untrusted file; empty if it can't be read."""
    try:
        with _opened(path, limit) as file:
            return _printable(file.read(limit))
    except Invalid:
        return ""


def tail(log: Path, limit: int) -> str:
    """The printable end of a log; empty if it does not exist."""
    if not log.is_file():
        return ""
    with log.open("rb") as file:
        file.seek(max(0, log.stat().st_size - limit))
        return _printable(file.read(limit))


def _printable(data: bytes) -> str:
    words = data.decode("utf-8", "replace").split()
    return "".join(c if c.isprintable() else "�" for c in " ".join(words))


@contextmanager
def _opened(path: Path, limit: int) -> Iterator[BinaryIO]:
    try:
        handle = os.open(path, os.O_RDONLY | _CAREFULLY)
    except FileNotFoundError as error:
        raise Invalid(f"{path.name} was not written") from error
    except OSError as error:
        raise Invalid(f"{path.name} can't be read: {error.strerror}") from error
    about = os.fstat(handle)
    if not stat.S_ISREG(about.st_mode) or about.st_nlink != 1 or about.st_size > limit:
        os.close(handle)
        if stat.S_ISREG(about.st_mode) and about.st_nlink == 1:
            raise Invalid(f"{path.name} has {about.st_size} bytes, over the limit of {limit}")
        raise Invalid(f"{path.name} is not a regular file with a single link")
    with os.fdopen(handle, "rb") as file:
        yield file
