"""Finds the copies of a training's inputs among the files that its program has written.

The launcher uses this after the program has ended, so that copied or unpacked data are kept neither in the model nor as
work files. Sizes are compared first, so most files need no hashing.
"""

from __future__ import annotations

import hashlib
import re
import tarfile
import zipfile
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import IO, NamedTuple

from polyshare.toolkit.model_files import content

from ..listing import regular_files

_COMPRESSED = (".gz", ".bz2", ".xz")
_TAR = re.compile(r"\.(tar(\.\w+)?|tgz|tbz2?|txz)$")


class InputDigest(NamedTuple):
    size: int
    sha256: bytes


def copies(folder: Path, written: Mapping[Path, int], *, with_tar: bool) -> set[Path]:
    """Returns the written files that have the same bytes as an input in `folder`, or as a member of an archive there.

    `written` has the size of each file. Tar files are searched only `with_tar`: they have no index, so a search takes
    as long as unpacking them.
    """
    sizes = set(written.values())
    names = {file.name for file in written}
    known: set[InputDigest] = set()
    for path, status in regular_files(folder):
        with suppress(*content.BROKEN, tarfile.TarError):  # files from a broken archive count as no copies
            if status.st_size in sizes and (whole := digest_of(folder / path)):
                known.add(whole)
            if path.suffix.lower() == ".zip":
                known.update(_digests_in_zip(folder / path, sizes))
            elif _TAR.search(path.name.lower()) and with_tar:
                known.update(_digests_in_tar(folder / path, sizes))
            elif path.suffix.lower() in _COMPRESSED and path.stem in names:
                with (folder / path).open("rb") as packed:
                    known.add(_digest(content.unpacked(packed)))
    known_sizes = {digest.size for digest in known}
    return {file for file, size in written.items() if size in known_sizes and digest_of(file) in known}


def digest_of(file: Path) -> InputDigest | None:
    """Returns the size and the SHA-256 of a file, or None if it can't be read."""
    try:
        with file.open("rb") as opened:
            return _digest(opened)
    except OSError:
        return None


def _digest(file: IO[bytes]) -> InputDigest:
    """Hashes a stream and counts its bytes. `hashlib.file_digest` would not give the size of an unpacked stream."""
    size = 0
    found = hashlib.sha256()
    while block := file.read(content.HEAD):
        size += len(block)
        found.update(block)
    return InputDigest(size, found.digest())


def _digests_in_zip(file: Path, sizes: set[int]) -> Iterator[InputDigest]:
    with zipfile.ZipFile(file) as archive:
        for entry in archive.infolist():
            if entry.file_size in sizes:
                yield _digest(archive.open(entry))


def _digests_in_tar(file: Path, sizes: set[int]) -> Iterator[InputDigest]:
    with tarfile.open(file) as archive:
        for entry in archive:
            if entry.isfile() and entry.size in sizes and (member := archive.extractfile(entry)):
                yield _digest(member)
