"""Scans a local folder before a fetch: finds and hashes the files that already exist at the paths of an asset."""

from __future__ import annotations

import errno
import os
import stat
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from polyshare.core.disk.hashing import sha256_files
from polyshare.core.disk.links import is_link
from polyshare.core.disk.progress import Progress, with_progress
from polyshare.core.domain.listing import ListedFile

Stamp = tuple[int, int, int, int]  # changes when a file is written or replaced
_ABSENT = errno.ENOENT, errno.ENOTDIR, errno.ELOOP


class FoundFile(NamedTuple):
    """An entry on disk that is not a folder, such as a file or a link."""

    stamp: Stamp
    sha256: str  # empty if no listed file can be equal
    is_linked: bool  # it is a symbolic link, or below one


def survey(
    folder: Path, listed: Sequence[ListedFile], progress: Progress, known: Mapping[str, FoundFile] | None = None
) -> dict[str, FoundFile]:
    """The entries that exist at the listed paths. Files that are unchanged since `known` are not read again."""
    stamps = _stamps(folder, listed)
    if not stamps:
        return {}
    links = {above for above in folders_above(stamps) if is_link(f"{folder}/{above}")}
    plausible = {(file.path.casefold(), file.size) for file in listed}  # some systems ignore case
    found: dict[str, FoundFile] = {}
    sizes: dict[str, int] = {}  # of the files to hash
    for path, stamp in stamps.items():
        is_linked = _is_linked(path, stamp, links)
        before = known.get(path) if known else None
        if before and before.stamp == stamp and before.sha256 and not is_linked:
            found[path] = before
            continue
        found[path] = FoundFile(stamp, "", is_linked)
        size = _file_size(f"{folder}/{path}", stamp)
        if size is not None and (path.casefold(), size) in plausible:
            sizes[path] = size
    for path, sha256 in _hash(folder, sizes, progress):
        found[path] = found[path]._replace(sha256=sha256.hex())
    return found


def _stamps(folder: Path, listed: Iterable[ListedFile]) -> dict[str, Stamp]:
    """The stamps of the listed paths at which anything but a folder exists."""
    stamps = {}
    for file in listed:
        stamp = stamp_of(f"{folder}/{file.path}")
        if stamp and not stat.S_ISDIR(stamp[0]):
            stamps[file.path] = stamp
    return stamps


def _is_linked(path: str, stamp: Stamp, linked_folders: set[str]) -> bool:
    return stat.S_ISLNK(stamp[0]) or bool(linked_folders and linked_folders & folders_above([path]))


def _file_size(place: str, stamp: Stamp) -> int | None:
    """The size of a regular file, also behind a link; None for anything else."""
    mode, size, _, _ = stamp
    if stat.S_ISLNK(mode) and os.path.isfile(place):
        return os.path.getsize(place)
    return size if stat.S_ISREG(mode) else None


def _hash(folder: Path, sizes: Mapping[str, int], progress: Progress) -> Iterable[tuple[str, bytes]]:
    if not sizes:
        return ()
    places = (f"{folder}/{path}" for path in sizes)
    hashed = with_progress(sha256_files, places, sizes.values(), progress, "checking existing files")
    return zip(sizes, hashed, strict=True)


def has(found: Mapping[str, FoundFile], file: ListedFile) -> bool:
    """Whether the scan found a file with the right content at this file's path."""
    return file.path in found and found[file.path].sha256 == file.sha256


def stamp_of(place: str) -> Stamp | None:
    """The mode, size, inode and modification time of a path, or None if nothing is there.

    It leaves out the ctime, which also changes when another hard link is removed.
    """
    try:
        status = os.lstat(place)
    except OSError as error:
        if error.errno in _ABSENT:
            return None
        raise
    return status.st_mode, status.st_size, status.st_ino, status.st_mtime_ns


def folders_above(paths: Iterable[str]) -> set[str]:
    """All folders above these paths."""
    found: set[str] = set()
    for path in paths:
        above = path.rpartition("/")[0]
        while above and above not in found:
            found.add(above)
            above = above.rpartition("/")[0]
    return found
