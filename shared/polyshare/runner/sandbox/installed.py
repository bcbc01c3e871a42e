"""Lists and removes `uv:` environments: those of this release, and those still installed from earlier releases."""

from __future__ import annotations

import fcntl
import itertools
import os
import re
import tempfile
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from polyshare.errors import Conflict
from polyshare.runner.sandbox.definitions import environment_folder, environment_names, folder_digest
from polyshare.runner.sandbox.environment import resolve_environment
from polyshare.runner.sandbox.installer import PACKAGES, WHEELS
from polyshare.runner.sandbox.supervision import scratch


@dataclass(frozen=True, slots=True)
class LocalEnvironment:
    """A `uv:` environment. `size` is in bytes on disk, or None if it is not installed.

    `current` marks an environment of this release.
    """

    name: str
    purpose: str
    reference: str  # pinned
    size: int | None
    current: bool


def local_environments(cache: Path) -> list[LocalEnvironment]:
    """All environments of this release and all installed ones, by name."""
    purposes = {name: _purpose(environment_folder(name)) for name in environment_names()}
    current = {resolve_environment(f"uv:{name}") for name in purposes}
    installed = _installed(cache)
    found = []
    for reference in current | installed.keys():
        name = reference[3:].partition("@")[0]
        size = sum(map(_size, installed[reference])) if reference in installed else None
        found.append(LocalEnvironment(name, purposes.get(name, ""), reference, size, reference in current))
    return sorted(found, key=lambda one: (one.name, not one.current, one.reference))


def remove_environment(cache: Path, reference: str) -> None:
    """Remove an installed environment. Its lock and programs stay, so a job that needs it can install it again.

    Raises Conflict while a process uses it.
    """
    for home in _installed(cache).get(reference, ()):
        fd = os.open(home, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
            removed = Path(tempfile.mkdtemp(prefix=".removed-", dir=cache))
            home.rename(removed / home.name)
            with suppress(FileNotFoundError):
                (cache / PACKAGES).rename(removed / PACKAGES)  # other environments keep their links to its files
        except BlockingIOError as error:
            raise Conflict(f"{reference} is in use: remove it when its jobs have ended") from error
        finally:
            os.close(fd)
        scratch.remove_scratch(removed)


def _installed(cache: Path) -> dict[str, list[Path]]:
    """The folders of each installed environment, one per Python."""
    found: dict[str, list[Path]] = {}
    for home in sorted(wheels.parent for wheels in cache.glob(f"*/{WHEELS}")):
        digest = folder_digest(home / "programs").hex()
        found.setdefault(f"uv:{home.name.partition(f'-{digest[:32]}-')[0]}@sha256:{digest}", []).append(home)
    return found


def _purpose(folder: Path) -> str:
    """The first sentence of the comment that requirements.in begins with."""
    lines = (folder / "requirements.in").read_text(encoding="utf-8").splitlines()
    comment = " ".join(line[1:].strip() for line in itertools.takewhile(lambda line: line.startswith("#"), lines))
    return re.split(r"[.:](?: |$)", comment)[0]


def _size(folder: Path) -> int:
    return sum(path.lstat().st_blocks * 512 for path in folder.rglob("*"))
