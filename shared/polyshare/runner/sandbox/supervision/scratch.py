"""Measures and removes folders that hostile code may be writing to. Links are never followed."""

from __future__ import annotations

import os
import secrets
import stat
import tempfile
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from polyshare.core.domain.sizes import show_bytes
from polyshare.errors import Unavailable
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Verdict
from polyshare.runner.sandbox.supervision.pace import Pace
from polyshare.runner.sandbox.supervision.processes import unlinked

MAX_DEPTH = 64  # of nested folders; each level needs a file descriptor
_FOLDER = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC | os.O_NONBLOCK


@dataclass(frozen=True, slots=True)
class DiskUsage:
    """The content of folders. If a limit is exceeded, `over` says which, and the count is incomplete."""

    size: int = 0
    files: int = 0
    over: Verdict | None = None


class Meter:
    """Checks a job's folders against its limits repeatedly."""

    def __init__(self, folders: Iterable[Path], limits: Limits) -> None:
        self._folders, self._limits = tuple(folders), limits
        self._devices = {os.stat(folder).st_dev: folder for folder in self._folders}
        sizes = (disk.f_blocks * disk.f_frsize for disk in map(os.statvfs, self._folders))
        self._reserve = min(256 * 1024**2, min(sizes) // 100)
        self._pace = Pace(limits.disk_bytes, limits.files, pause=2.0)

    def is_due(self) -> bool:
        """Whether it is time for a check. This is cheap."""
        room, inodes = self._room()
        return self._pace.is_due(room, inodes) or room < self._reserve

    def check(self, pids: tuple[int, ...] = ()) -> Verdict | None:
        """The exceeded limit, if any. `pids` are the job's processes while it runs."""
        begun, (room, _) = time.thread_time(), self._room()
        if pids and room < self._reserve:
            return Verdict("disk", "the machine's disk is nearly full: free some space, then try again", False)
        usage = measure(self._folders, self._limits)
        size = usage.size
        if not usage.over:
            size += unlinked(pids, frozenset(self._devices))
            if size > self._limits.disk_bytes:
                return Verdict("disk", _too_big(self._limits) + ", deleted files that it keeps open included")
        self._pace.record(time.thread_time() - begun, size, usage.files)
        return usage.over

    def _room(self) -> tuple[int, int]:
        """Free bytes and inodes."""
        disks = [os.statvfs(folder) for folder in self._devices.values()]
        return min(disk.f_bavail * disk.f_frsize for disk in disks), min(disk.f_favail for disk in disks)


def measure(folders: Iterable[Path], limits: Limits) -> DiskUsage:
    """Count bytes and entries in folders, up to the limits.

    A file counts by its length or its blocks, whichever is larger: sparse files are not free.
    """
    usage = DiskUsage()
    for folder in folders:
        try:
            fd = os.open(folder, _FOLDER)
            try:
                usage = _below(fd, usage, limits, 1)
            finally:
                os.close(fd)
        except PermissionError as error:  # the job closed one of its folders
            name = Path(error.filename).name
            return DiskUsage(
                usage.size,
                usage.files,
                Verdict("files", f"nobody can look into one of its folders: {name[:100]!r}", False),
            )
        if usage.over:
            break
    return usage


def _below(fd: int, usage: DiskUsage, limits: Limits, depth: int) -> DiskUsage:
    size, files = usage.size, usage.files
    folders = []
    with os.scandir(fd) as entries:
        for entry in entries:
            files += 1
            if files > limits.files:
                return DiskUsage(size, files, Verdict("files", f"it made more than {limits.files} files and folders"))
            try:
                status = entry.stat(follow_symlinks=False)
            except FileNotFoundError:
                continue  # the job removed it meanwhile
            if stat.S_ISDIR(status.st_mode):
                folders.append(entry.name)
            size += max(status.st_size, status.st_blocks * 512)
            if size >= limits.disk_bytes:  # the kernel truncates files at this size
                return DiskUsage(size, files, Verdict("disk", _too_big(limits)))
    for name in folders:
        if depth >= MAX_DEPTH:
            return DiskUsage(size, files, Verdict("files", f"its folders are nested deeper than {MAX_DEPTH}", False))
        try:
            inner = os.open(name, _FOLDER, dir_fd=fd)
        except FileNotFoundError:
            continue
        except NotADirectoryError:
            continue
        try:
            usage = _below(inner, DiskUsage(size, files), limits, depth + 1)
        finally:
            os.close(inner)
        if usage.over:
            return usage
        size, files = usage.size, usage.files
    return DiskUsage(size, files)


@contextmanager
def beside(file: Path) -> Iterator[Path]:
    """Yields a new folder in the same folder as `file`, and removes it afterwards."""
    folder = Path(tempfile.mkdtemp(prefix="scratch-", dir=file.parent))
    try:
        yield folder
    finally:
        remove_scratch(folder)


def remove_scratch(folder: Path) -> None:
    """Remove a folder with any content: unreadable folders, a million files, paths longer than the maximum.

    It needs no programs, because the images of a job's steps have none. Raises errors.Unavailable.
    """
    if not os.path.lexists(folder):
        return
    empty(folder)
    with _removing(folder):
        os.rmdir(folder)


def empty(folder: Path) -> None:
    """Like `remove_scratch`, but the folder itself stays, as a mount point must."""
    with _removing(folder):
        top = _opened(str(folder))
        try:
            names = _emptied(top, top)
            for name in names:  # which grows
                inner = _opened(name, top)
                try:
                    names += _emptied(inner, top)
                finally:
                    os.close(inner)
                os.rmdir(name, dir_fd=top)
        finally:
            os.close(top)


@contextmanager
def _removing(folder: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise Unavailable(f"{folder} could not be removed ({error}): remove it by hand") from error


def _emptied(folder: int, top: int) -> list[str]:
    """Delete a folder's files, and move its folders to `top`, so that no path gets too long. Returns their names."""
    names = []
    with os.scandir(folder) as entries:
        for entry in entries:
            if not entry.is_dir(follow_symlinks=False):
                os.unlink(entry.name, dir_fd=folder)
            elif folder == top:
                names.append(entry.name)
            else:
                os.close(_opened(entry.name, folder))  # only a writable folder can be moved
                names.append(secrets.token_hex(8))
                os.rename(entry.name, names[-1], src_dir_fd=folder, dst_dir_fd=top)
    return names


def _opened(name: str, within: int | None = None) -> int:
    """A descriptor of a folder, which becomes readable and writable. Raises OSError for links."""
    found = os.open(name, os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=within)
    try:
        with suppress(PermissionError):  # a kubelet's folders belong to root, and are open to all
            os.chmod(f"/proc/self/fd/{found}", 0o700)
        return os.open(f"/proc/self/fd/{found}", os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    finally:
        os.close(found)


def _too_big(limits: Limits) -> str:
    return f"it wrote more than its limit of {show_bytes(limits.disk_bytes)}"
