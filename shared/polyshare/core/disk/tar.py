"""Stream files as a reproducible tar archive."""

from __future__ import annotations

import tarfile
from collections.abc import Iterable, Iterator, Sequence

BLOCK = 512
END = bytes(2 * BLOCK)


def size_of(files: Sequence[tuple[str, int]]) -> int:
    """Size in bytes of an archive with these files (path, size)."""
    return sum(header_size(path, size) + size + -size % BLOCK for path, size in files) + len(END)


def pieces(files: Iterable[tuple[str, int, Iterator[bytes]]]) -> Iterator[bytes]:
    """Yield an archive with these files (path, size, content)."""
    for path, size, content in files:
        yield header(path, size)
        yield from content
        if size % BLOCK:
            yield bytes(-size % BLOCK)
    yield END


def header(path: str, size: int) -> bytes:
    """A pax header (POSIX.1-2001) with constant time, owner and mode."""
    if _is_short(path, size):  # tarfile needs ten times as long
        name, octal = path.encode(), b"%011o" % size
        total = _TOTAL + sum(name) + sum(octal)
        return b"%b%b%b%b%06o%b" % (name, _MODE[len(name) :], octal, _TIME, total, _REST)
    return _header(path, size)


def header_size(path: str, size: int) -> int:
    return BLOCK if _is_short(path, size) else len(_header(path, size))


def parse(data: bytes, start: int) -> tuple[str, int, int]:
    """The path, size and position of the file whose `header` begins at `start`. Raises ValueError for other headers."""
    at, name = start, b""
    if data[start + 156 : start + 157] == b"x":  # the path is longer than 100 bytes, or not ASCII
        length = int(data[start + 124 : start + 135], 8)
        name = data[start + BLOCK : start + BLOCK + length].partition(b"=")[2][:-1]
        at += BLOCK + length + -length % BLOCK
    path, octal = (name or data[at : at + 100].rstrip(b"\0")).decode(), data[at + 124 : at + 135]
    size = int(octal, 8) if octal.isdigit() else 0
    expected = header(path, size)
    if not data.startswith(expected, start):
        raise ValueError(f"there is no file at {start}")
    return path, size, start + len(expected)


def _is_short(path: str, size: int) -> bool:
    """Whether the header is one block."""
    return path.isascii() and len(path) <= 100 and size < 8**11


def _header(path: str, size: int) -> bytes:
    info = tarfile.TarInfo(path)
    info.size, info.mode = size, 0o644
    return info.tobuf(tarfile.PAX_FORMAT)


_EMPTY = _header("", 0)
_MODE, _TIME, _REST = _EMPTY[:124], _EMPTY[135:148], _EMPTY[154:]
_TOTAL = sum(_EMPTY[:124]) + sum(_EMPTY[135:148]) + 8 * ord(" ") + sum(_EMPTY[156:])
