"""Reads a file's beginning, also after decompression, and the members of a zip archive, in bounded memory.

The launcher runs this package in users' images, so it uses only the standard library, even to recognise a format.
"""

from __future__ import annotations

import bz2
import gzip
import io
import lzma
import zipfile
import zlib
from pathlib import Path
from typing import IO, Any, cast

HEAD = 256 * 1024
ZIP = b"PK\x03\x04"
_MAX_DICTIONARY = 128 * 1024 * 1024  # bytes of memory for decompressing xz
_TAIL = 1024 * 1024  # bytes at the end of a zip archive in which its end record is searched
# The errors for a corrupt file, or for a missing member of an archive.
BROKEN = (OSError, ValueError, KeyError, RuntimeError, EOFError, zipfile.BadZipFile, zlib.error, lzma.LZMAError)


def head(path: Path, size: int = HEAD) -> bytes:
    """The first bytes of a file; empty if it is not a regular file."""
    if not is_file(path):
        return b""
    with path.open("rb") as file:
        return file.read(size)


def is_file(path: Path) -> bool:
    return path.is_file() and not path.is_symlink()


def is_folder(path: Path) -> bool:
    return path.is_dir() and not path.is_symlink()


def member(path: Path, name: str, limit: int) -> bytes | None:
    """The first `limit` bytes of a member of a zip archive; None if there is none."""
    if not _is_archive(path):
        return None
    try:
        with zipfile.ZipFile(path) as archive, archive.open(name) as opened:
            return opened.read(limit)
    except BROKEN:
        return None


def members(path: Path) -> frozenset[str]:
    """The file names, without folders, in a zip archive; empty if it is not an archive."""
    if not _is_archive(path):
        return frozenset()
    try:
        with zipfile.ZipFile(path) as archive:
            return frozenset(name.rsplit("/", 1)[-1] for name in archive.namelist())
    except BROKEN:
        return frozenset()


def _is_archive(path: Path) -> bool:
    """Whether the file is a zip archive with a small directory. Python loads the whole directory into memory."""
    if not head(path).startswith(ZIP):
        return False
    with path.open("rb") as file:
        file.seek(max(0, path.stat().st_size - _TAIL))
        tail = file.read(_TAIL)
    end = tail.rfind(b"PK\x05\x06")
    return end >= 0 and len(tail) >= end + 22 and int.from_bytes(tail[end + 12 : end + 16], "little") <= end


def unpacked_head(path: Path, size: int = HEAD) -> bytes:
    """As `head`, after decompression. Empty if the file is corrupt."""
    if not is_file(path):
        return b""
    try:
        with path.open("rb") as file:
            return unpacked(file).read(size)
    except BROKEN:
        return b""


def unpacked(file: IO[bytes]) -> IO[bytes]:
    """The content of a file that may have one of joblib's compressions. Reading can raise any of BROKEN."""
    start = file.read(6)
    file.seek(0)
    if start.startswith(b"\x1f\x8b"):
        return cast(IO[bytes], gzip.open(file))
    if start.startswith(b"BZh"):
        return bz2.open(file)
    if start.startswith((b"\xfd7zXZ\x00", b"\x5d\x00\x00")):
        return io.BufferedReader(_Decompressed(file, lzma.LZMADecompressor(memlimit=_MAX_DICTIONARY)))
    if start.startswith((b"\x78\x01", b"\x78\x5e", b"\x78\x9c", b"\x78\xda")):
        return io.BufferedReader(_Decompressed(file, zlib.decompressobj()))
    return file


class _Decompressed(io.RawIOBase):
    """A decompressing file object. The standard library has none for zlib, and none for xz with a memory limit."""

    def __init__(self, file: IO[bytes], decompressor: Any) -> None:
        self._file = file
        self._decompressor = decompressor

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        packed = getattr(self._decompressor, "unconsumed_tail", b"")  # xz keeps this itself
        while not self._decompressor.eof:
            if data := self._decompressor.decompress(packed, len(buffer)):
                buffer[: len(data)] = data
                return len(data)
            packed = self._file.read(io.DEFAULT_BUFFER_SIZE)
            if not packed:
                break
        return 0
