"""Read the outputs of untrusted code safely: only regular files, and without following symbolic links.

A link to files of the same folder becomes a copy. Its target is looked up in the list of that folder, never on the
disk. Call these functions after all processes of the run have exited.
"""

from __future__ import annotations

import hashlib
import os
import posixpath
import re
import shutil
import stat
import unicodedata
from collections import Counter, defaultdict
from collections.abc import Container, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

from polyshare.core.disk.hashing import hash_files
from polyshare.core.domain.manifest import Entry, Manifest, check_path
from polyshare.errors import Invalid

MOST_FILES = 10_000
DEEPEST = 15  # levels of subfolders
UNMOUNTED = "/outputs"  # stands for the path in the sandbox of a folder that has none
_BATCH = 64  # files open at once
_MOST_HOPS = 40  # from link to link, as in Linux
_SPECIAL = {stat.S_IFIFO: "a FIFO", stat.S_IFSOCK: "a socket", stat.S_IFCHR: "a device", stat.S_IFBLK: "a device"}
_FOLDER = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC
_FILE = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC


@dataclass(frozen=True, slots=True)
class OutputFile:
    """A file to publish. `identity` is (device, inode, modification time) and detects later changes."""

    path: str
    size: int
    identity: tuple[int, int, int]
    original: str = ""  # the path on disk, if it is another

    @property
    def modified(self) -> int:
        return self.identity[2]


@dataclass(slots=True)
class Survey:
    """The files of a folder that can be published. Unless there are `problems`, `files` has all of them."""

    files: list[OutputFile] = field(default_factory=list)  # sorted by the bytes of their paths
    problems: list[str] = field(default_factory=list)
    is_too_large: bool = False
    renamed: list[OutputFile] = field(default_factory=list)  # because other systems refuse their names
    lost_links: list[str] = field(default_factory=list)  # their paths, each with the reason

    def whole(self, missing: str) -> list[OutputFile]:
        """The files. Raises Invalid with the first problem, or with `missing` if there are none."""
        if self.problems:
            raise Invalid(self.problems[0])
        if not self.files:
            raise Invalid(missing)
        return self.files


def survey(
    folder: Path,
    inside: str = UNMOUNTED,
    prefix: str = "",
    *,
    most_files: int = MOST_FILES,
    most_bytes: int,
    only: Container[str] | None = None,
) -> Survey:
    """Find the files below a folder that can be published within the limits, under paths that start with `prefix`.

    `inside` is the folder's path in the sandbox, to which absolute links refer. `only` selects files by their paths.
    """
    walk = _Walk(most_files, only)
    walk.enter(str(folder), None, "", prefix, 0)
    found = Survey(problems=walk.problems)
    regular = _without_foreign_hard_links(walk, found)
    room = most_bytes
    for output in regular:
        if output.size <= room:
            found.files.append(output)
            room -= output.size
    if len(found.files) < len(regular):
        found.is_too_large = True
        found.problems.append(f"the outputs have {sum(one.size for one in regular)} bytes; the limit is {most_bytes}")
    found.renamed = [output for output in found.files if output.path != prefix + output.original]
    _copy_links(walk.links, inside, found, most_files, room)
    found.files.sort(key=lambda output: output.path.encode())
    return found


def manifest(folder: Path, outputs: list[OutputFile]) -> Manifest:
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
def opened(folder: Path, output: OutputFile) -> Iterator[int]:
    """Open an output for reading, as a file descriptor."""
    fd = _open(folder, output)
    try:
        yield fd
    finally:
        os.close(fd)


def copy(folder: Path, output: OutputFile, target: Path) -> None:
    """Copy a surveyed file to a new one."""
    target.parent.mkdir(parents=True, exist_ok=True)
    with opened(folder, output) as fd, open(fd, "rb", closefd=False) as file, target.open("xb") as new:
        shutil.copyfileobj(file, new)


def replace_link(folder: Path, output: OutputFile, target: Path) -> bool:
    """Move a surveyed file to the same path in the folder `target`, if a link is there. Returns whether it moved."""
    parent, name = posixpath.split(output.original)
    with suppress(OSError), ExitStack() as opened_folders:
        fds = []
        for root in (folder, target):
            fds.append(_descend(root, posixpath.join(parent, ".")))
            opened_folders.callback(os.close, fds[-1])
        os.readlink(name, dir_fd=fds[1])
        os.replace(name, name, src_dir_fd=fds[0], dst_dir_fd=fds[1])
        return True
    return False


def output_of(folder: Path, path: str) -> OutputFile:
    """A file that the platform itself wrote."""
    status = (folder / path).stat()
    return OutputFile(path, status.st_size, _identity(status))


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


@dataclass(frozen=True, slots=True)
class _Link:
    path: str  # to publish
    original: str
    target: str


@dataclass(slots=True)
class _Walk:
    """Lists the regular files and the symbolic links of a folder."""

    most_files: int
    only: Container[str] | None
    files: list[OutputFile] = field(default_factory=list)
    hard_links: dict[tuple[int, int, int], int] = field(default_factory=dict)  # by identity
    links: list[_Link] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)
    is_full: bool = False

    def enter(self, name: str, parent: int | None, on_disk: str, published: str, depth: int) -> None:
        """List a folder. The paths of its files start with `on_disk`, and will start with `published`."""
        try:
            fd = os.open(name, _FOLDER, dir_fd=parent)
            try:
                self._list(fd, on_disk, published, depth)
            finally:
                os.close(fd)
        except FileNotFoundError:
            return  # the run removed its whole folder
        except OSError as error:
            self._refuse(on_disk.rstrip("/") or ".", str(error.strerror))

    def _list(self, fd: int, on_disk: str, published: str, depth: int) -> None:
        with os.scandir(fd) as entries:
            listed = sorted((entry.name, entry.stat(follow_symlinks=False)) for entry in entries)
        portable = _portable_paths(published, [name for name, _ in listed])
        for name, status in listed:
            original, path = on_disk + name, portable[name]
            if self.is_full:
                return
            is_unselected = self.only is not None and original not in self.only
            if is_unselected and not stat.S_ISDIR(status.st_mode):
                continue
            if stat.S_ISLNK(status.st_mode):
                if len(self.links) < self.most_files:
                    self.links.append(_Link(path, original, os.readlink(name, dir_fd=fd)))
            elif not stat.S_ISDIR(status.st_mode):
                self._add(name, fd, OutputFile(path, status.st_size, _identity(status), original), status)
            elif depth >= DEEPEST:
                self._refuse(original, f"folders are nested more than {DEEPEST} deep")
            else:
                self.enter(name, fd, original + "/", path + "/", depth + 1)

    def _add(self, name: str, parent: int, output: OutputFile, status: os.stat_result) -> None:
        if kind := _SPECIAL.get(stat.S_IFMT(status.st_mode)):
            self._refuse(output.original, f"it is {kind}, not a regular file")
            return
        if len(self.files) == self.most_files:
            self.problems.append(f"there are more than {self.most_files} output files: pack them in an archive")
            self.is_full = True
            return
        try:
            check_path(output.path)
            os.close(os.open(name, _FILE, dir_fd=parent))
        except Invalid as error:
            self.problems.append(error.message)
        except OSError as error:
            self._refuse(output.original, str(error.strerror))
        else:
            self.files.append(output)
            self.hard_links[output.identity] = status.st_nlink

    def _refuse(self, path: str, why: str) -> None:
        self.problems.append(f"output {path[:200]!r} can't be published: {why}")


def _without_foreign_hard_links(walk: _Walk, found: Survey) -> list[OutputFile]:
    """Returns the files whose hard links all lie in the folder. Any other file may belong to the host."""
    names = Counter(output.identity for output in walk.files)
    own = []
    for output in walk.files:
        if names[output.identity] == walk.hard_links[output.identity]:
            own.append(output)
        else:
            found.lost_links.append(f"{output.original[:100]!r} (a hard link to a file outside its folder)")
    return own


def _copy_links(links: list[_Link], inside: str, found: Survey, most_files: int, room: int) -> None:
    """Add a copy of the file, or of the folder's files, that each link leads to. `room` is in bytes."""
    if not links:
        return
    targets = {f"{inside}/{link.original}": link.target for link in links}
    reachable = _by_ancestor(found.files, inside)
    for link in links:
        files = reachable.get(_resolve(f"{inside}/{link.original}", targets), [])
        size = sum(output.size for output, _ in files)
        why = ""
        if not files:
            why = f"it leads to no file in {inside}"
        elif size > room or len(found.files) + len(files) > most_files:
            why = "a copy would exceed the limits"
        else:
            try:
                found.files += [replace(output, path=check_path(link.path + rest)) for output, rest in files]
                room -= size
            except Invalid:
                why = "its path is too long"
        if why:
            found.lost_links.append(f"{link.original[:100]!r} ({why})")


def _by_ancestor(files: list[OutputFile], inside: str) -> dict[str, list[tuple[OutputFile, str]]]:
    """For the path of each file and folder in the sandbox: its files, each with the rest of its published path."""
    found = defaultdict(list)
    for output in files:
        on_disk = output.original.split("/")
        published = output.path.split("/")[-len(on_disk) :]
        for depth in range(len(on_disk) + 1):
            rest = "".join(f"/{name}" for name in published[depth:])
            found["/".join([inside, *on_disk[:depth]])].append((output, rest))
    return found


def _resolve(path: str, targets: Mapping[str, str]) -> str:
    """The absolute path that a link leads to, given the targets of all links. Empty for a loop."""
    reached, hops = "/", 0
    ahead = path.split("/")[::-1]
    while ahead:
        reached = posixpath.normpath(posixpath.join(reached, ahead.pop()))
        if (target := targets.get(reached)) is None:
            continue
        hops += 1
        if hops > _MOST_HOPS:
            return ""
        reached = "/" if target.startswith("/") else posixpath.dirname(reached)
        ahead += target.split("/")[::-1]
    return reached


def _portable_paths(folder: str, names: list[str]) -> dict[str, str]:
    """Returns a path for each name that is valid and unique on all systems.

    Valid names stay. Of names that differ only in case, the one in lower case stays.
    """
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


def _open(folder: Path, output: OutputFile) -> int:
    try:
        fd = _descend(folder, output.original or output.path)
    except OSError as error:
        raise Invalid(f"output {output.path!r} can't be read: {error.strerror}") from error
    status = os.fstat(fd)
    if _identity(status) != output.identity or status.st_size != output.size:
        os.close(fd)
        raise Invalid(f"output {output.path!r} changed after the run ended")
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


def _identity(status: os.stat_result) -> tuple[int, int, int]:
    return status.st_dev, status.st_ino, status.st_mtime_ns
