"""Read the outputs of untrusted code safely: only regular files with one hard link, without following symbolic links.

Call these functions after all processes of the run have exited. Any other kind of file fails the job.
"""

from __future__ import annotations

import hashlib
import os
import re
import stat
import unicodedata
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from polyshare.disk.hashing import hash_files
from polyshare.domain.manifest import Entry, Manifest, check_path
from polyshare.errors import Invalid

MOST_FILES = 10_000
DEEPEST = 16  # folders
_BATCH = 64  # files open at once
_FOLDER = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC
_FILE = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC


@dataclass(frozen=True, slots=True)
class Output:
    """A file to publish. `identity` is (device, inode, modification time) and detects later changes."""

    path: str
    size: int
    identity: tuple[int, int, int]
    original: str = ""  # the path on disk, if an asset can't have it


def collect(folder: Path, *, most_files: int = MOST_FILES, most_bytes: int) -> list[Output]:
    """All files below a folder, sorted by the bytes of their paths. Raises Invalid if one can't be published."""
    found: list[Output] = []
    fd = os.open(folder, _FOLDER)
    try:
        _walk(fd, "", "", 1, found, most_files)
    finally:
        os.close(fd)
    size = sum(output.size for output in found)
    if size > most_bytes:
        raise Invalid(f"the outputs have {size} bytes; the limit is {most_bytes}")
    return sorted(found, key=lambda output: output.path.encode())


def manifest(folder: Path, outputs: list[Output]) -> Manifest:
    """Hash outputs. Raises Invalid if one changed."""
    entries: list[Entry] = []
    for start in range(0, len(outputs), _BATCH):
        batch = outputs[start : start + _BATCH]
        fds = [_open(folder, output) for output in batch]
        try:
            for output, hashed in zip(batch, hash_files([f"/proc/{os.getpid()}/fd/{fd}" for fd in fds]), strict=True):
                entries.append(Entry(output.path, hashed.digest, hashed.parts))
        finally:
            for fd in fds:
                os.close(fd)
    return Manifest.of(entries)


@contextmanager
def opened(folder: Path, output: Output) -> Iterator[int]:
    """Open an output for reading, as a file descriptor."""
    fd = _open(folder, output)
    try:
        yield fd
    finally:
        os.close(fd)


def output_of(folder: Path, path: str) -> Output:
    """A file that the platform itself wrote."""
    status = (folder / path).stat()
    return Output(path, status.st_size, _identity(status))


def read_small(folder: Path, path: str, most: int = 64 * 1024) -> bytes | None:
    """The first bytes of a file, or None if it can't be read safely. For reports, not for publishing."""
    try:
        fd = _descend(folder, path)
    except OSError:
        return None
    try:
        status = os.fstat(fd)
        if not stat.S_ISREG(status.st_mode) or status.st_nlink != 1:
            return None
        return os.read(fd, most)
    finally:
        os.close(fd)


def _walk(fd: int, prefix: str, published: str, depth: int, found: list[Output], most_files: int) -> None:
    with os.scandir(fd) as entries:
        listed = sorted((entry.name, entry.stat(follow_symlinks=False)) for entry in entries)
    portable = _portable_paths(published, [name for name, _ in listed])
    for name, status in listed:
        path, new = f"{prefix}{name}", portable[name]
        if stat.S_ISDIR(status.st_mode):
            if depth >= DEEPEST:
                raise Invalid(f"output {path!r} can't be published: folders are nested more than {DEEPEST} deep")
            inner = _opened(name, _FOLDER, fd, path)
            try:
                _walk(inner, path + "/", new + "/", depth + 1, found, most_files)
            finally:
                os.close(inner)
            continue
        _check(path, status)
        os.close(_opened(name, _FILE, fd, path))
        found.append(Output(check_path(new), status.st_size, _identity(status), "" if new == path else path))
        if len(found) > most_files:
            raise Invalid(f"there are more than {most_files} output files: pack them in an archive")


def _portable_paths(folder: str, names: list[str]) -> dict[str, str]:
    """A path for each name that is valid and unique on all systems. Valid names stay, in lower case first."""
    paths, used = dict[str, str](), set[str]()
    for rename in (str, _without_special_characters, _with_digest):
        for name in sorted(set(names) - paths.keys(), reverse=True):
            path = folder + rename(name)
            folded = unicodedata.normalize("NFD", path).casefold()
            with suppress(Invalid):
                if folded not in used:
                    paths[name] = check_path(path)
                    used.add(folded)
    return {name: paths.get(name, folder + name) for name in names}


def _without_special_characters(name: str) -> str:
    return re.sub(r"[^\w .,=+()-]|[. ]$", "_", unicodedata.normalize("NFC", name))


def _with_digest(name: str) -> str:
    return f"{hashlib.sha256(os.fsencode(name)).hexdigest()[:8]}-{_without_special_characters(name)[-60:]}"


def _open(folder: Path, output: Output) -> int:
    try:
        fd = _descend(folder, output.original or output.path)
    except OSError as error:
        raise Invalid(f"output {output.path!r} can't be read: {error.strerror}") from error
    status = os.fstat(fd)
    if _identity(status) != output.identity or status.st_size != output.size:
        os.close(fd)
        raise Invalid(f"output {output.path!r} changed after the run ended")
    _check(output.path, status)
    return fd


def _descend(folder: Path, path: str) -> int:
    *folders, name = path.split("/")
    fd = os.open(folder, _FOLDER)
    for part in folders:
        try:
            inner = os.open(part, _FOLDER, dir_fd=fd)
        finally:
            os.close(fd)
        fd = inner
    try:
        return os.open(name, _FILE, dir_fd=fd)
    finally:
        os.close(fd)


def _opened(name: str, flags: int, fd: int, path: str) -> int:
    try:
        return os.open(name, flags, dir_fd=fd)
    except OSError as error:
        raise Invalid(f"output {path!r} can't be published: {error.strerror}") from error


def _check(path: str, status: os.stat_result) -> None:
    kinds = {
        stat.S_IFLNK: "a symbolic link",
        stat.S_IFIFO: "a FIFO",
        stat.S_IFSOCK: "a socket",
        stat.S_IFCHR: "a device",
        stat.S_IFBLK: "a device",
    }
    kind = kinds.get(stat.S_IFMT(status.st_mode))
    if kind is None and status.st_nlink != 1:
        kind = f"one of {status.st_nlink} hard links to a file"
    if kind is not None:
        raise Invalid(f"output {path!r} can't be published: it is {kind}, not a regular file")


def _identity(status: os.stat_result) -> tuple[int, int, int]:
    return status.st_dev, status.st_ino, status.st_mtime_ns
