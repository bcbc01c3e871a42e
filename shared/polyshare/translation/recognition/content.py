"""Reads the beginning of a file, and the directory of a zip archive, in bounded memory."""

from __future__ import annotations

import bz2
import lzma
import zipfile
import zlib
from pathlib import Path

HEAD = 256 * 1024
_TAIL = 1024 * 1024
# Errors of zipfile for a corrupt archive or a missing member.
_BROKEN = (OSError, ValueError, KeyError, RuntimeError, EOFError, zipfile.BadZipFile, zlib.error, lzma.LZMAError)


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
    except _BROKEN:
        return None


def members(path: Path) -> frozenset[str]:
    """The file names, without folders, in a zip archive; empty if it is not an archive."""
    if not _is_archive(path):
        return frozenset()
    try:
        with zipfile.ZipFile(path) as archive:
            return frozenset(name.rsplit("/", 1)[-1] for name in archive.namelist())
    except _BROKEN:
        return frozenset()


def _is_archive(path: Path) -> bool:
    """Whether it is a zip archive with a small directory, since Python reads all of that."""
    if not head(path).startswith(b"PK\x03\x04"):
        return False
    with path.open("rb") as file:
        file.seek(max(0, path.stat().st_size - _TAIL))
        tail = file.read(_TAIL)
    end = tail.rfind(b"PK\x05\x06")
    return end >= 0 and len(tail) >= end + 22 and int.from_bytes(tail[end + 12 : end + 16], "little") <= end


def is_pickle(data: bytes) -> bool:
    return data[:1] == b"\x80" and data[1:2] in (b"\x02", b"\x03", b"\x04", b"\x05")


def unpacked(data: bytes) -> bytes:
    """Decompress the beginning of a joblib file; uncompressed bytes are returned as they are."""
    try:
        if data[:1] == b"\x78":
            return zlib.decompressobj().decompress(data, HEAD)
        if data[:2] == b"\x1f\x8b":
            return zlib.decompressobj(wbits=31).decompress(data, HEAD)
        if data[:3] == b"BZh":
            return bz2.BZ2Decompressor().decompress(data, HEAD)
        if data[:6] == b"\xfd7zXZ\x00" or data[:3] == b"\x5d\x00\x00":
            return lzma.LZMADecompressor(memlimit=128 * 1024 * 1024).decompress(data, HEAD)
    except (zlib.error, OSError, lzma.LZMAError, EOFError):
        return b""
    return data
