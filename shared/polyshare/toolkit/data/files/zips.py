"""Checks that bound the memory of `zipfile`, which trusts the sizes that an archive states."""

from __future__ import annotations

import bz2
import copy
import io
import lzma
import struct
import zipfile
from contextlib import suppress
from typing import IO

_MIB = 1024 * 1024
_MAX_DIRECTORY = 256 * _MIB  # about two million files
_SMALL_DIRECTORY = 16 * _MIB  # a directory up to this size may fill any share of its archive
_MAX_DICTIONARY = 256 * _MIB
_MAX_SURPLUS = 64 * 1024  # LZMA without a mark at its end can decode to a little more than its content
_DIRECTORY_SIZE = 5  # its position in the end record
_LZMA_HEADER = struct.Struct("<4xBI")  # the coder's properties, and the size of the dictionary


def check_directory(file: IO[bytes], limit: int = _MAX_DIRECTORY) -> None:
    """Raises BadZipFile for a directory of more than `limit` bytes, or a large one that fills most of its archive.

    The directory contains the name, comment and extra field of each entry. `zipfile` needs up to ten times its size.
    """
    end_record = zipfile._EndRecData(file)  # type: ignore[attr-defined]  # another parser could find another record
    size = end_record[_DIRECTORY_SIZE] if end_record else 0
    half = file.seek(0, io.SEEK_END) // 2
    file.seek(0)
    allowed = min(limit, max(_SMALL_DIRECTORY, half))
    if size > allowed:
        raise zipfile.BadZipFile(
            f"it has a directory of {size:,} bytes, and its limit is {allowed:,}: pack fewer files"
        )


def check_member(archive: zipfile.ZipFile, member: zipfile.ZipInfo) -> None:
    """Raises BadZipFile if a member needs a large dictionary, or unpacks to more than its stated size.

    `zipfile` notices a false size only after it has decompressed the surplus. That happens if a member is read at once,
    and in many versions of Python with each read of bzip2 or LZMA. This check decompresses the member in pieces.
    """
    if member.compress_type == zipfile.ZIP_STORED:
        return
    allowed = member.file_size + _MAX_SURPLUS
    size = 0
    try:
        with _unpacked(archive, member) as content, suppress(EOFError):  # LZMA needs no mark at its end
            while size <= allowed and (piece := content.read(_MIB)):
                size += len(piece)
    except (lzma.LZMAError, struct.error) as error:
        raise zipfile.BadZipFile(f"{member.filename[:100]!r} is damaged: {error}") from error
    if size > allowed:
        raise zipfile.BadZipFile(f"{member.filename[:100]!r} is larger than the archive states: make the archive again")


def _unpacked(archive: zipfile.ZipFile, member: zipfile.ZipInfo) -> IO[bytes]:
    """The content of a member, even beyond its stated size."""
    unlimited = copy.copy(member)
    unlimited.file_size = 2**64
    del unlimited.CRC  # `zipfile` checks it when the member is really read
    if member.compress_type not in (zipfile.ZIP_BZIP2, zipfile.ZIP_LZMA):
        return archive.open(unlimited)
    unlimited.compress_type = zipfile.ZIP_STORED
    packed = archive.open(unlimited)
    if member.compress_type == zipfile.ZIP_BZIP2:
        return bz2.BZ2File(packed)
    return lzma.LZMAFile(packed, format=lzma.FORMAT_RAW, filters=[_lzma_filter(packed)])


def _lzma_filter(packed: IO[bytes]) -> dict[str, int]:
    properties, dictionary = _LZMA_HEADER.unpack(packed.read(_LZMA_HEADER.size))
    if dictionary > _MAX_DICTIONARY:
        raise zipfile.BadZipFile(
            f"it needs a dictionary of more than {_MAX_DICTIONARY // _MIB} MiB: pack it with Deflate"
        )
    rest, lc = divmod(properties, 9)  # as in the specification of LZMA
    pb, lp = divmod(rest, 5)
    return {"id": lzma.FILTER_LZMA1, "dict_size": dictionary, "lc": lc, "lp": lp, "pb": pb}
