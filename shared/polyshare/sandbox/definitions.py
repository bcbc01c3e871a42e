"""The definitions of the `uv:` environments. Clients on every system read them, to sign a training.

Each is a folder of shared/environments, with a lock and programs. The environment's digest covers exactly these files.
"""

from __future__ import annotations

import hashlib
import importlib.resources
import re
from collections.abc import Iterable
from pathlib import Path

import rfc8785

from polyshare.errors import NotFound

LOCK = "requirements.txt"
SHARED = "programs.txt"  # programs of other folders, one pattern per line, such as trainer/*.py or polyshare.data
NAME = re.compile(r"[a-z0-9](?:[a-z0-9-]{0,62}[a-z0-9])?")


def pin(reference: str) -> str:
    """`uv:sklearn` → `uv:sklearn@sha256:…`. Raises NotFound, also for the digest of another release."""
    name, _, pinned = reference.removeprefix("uv:").partition("@")
    current = f"uv:{name}@sha256:{folder_digest(environment_folder(name)).hex()}"
    if pinned and reference != current:
        raise NotFound(f"{reference} is not in this installation: it has {current}")
    return current


def environment_folder(name: str) -> Path:
    """The folder of `uv:<name>`: <name> or trainer-<name> in shared/environments. Raises NotFound."""
    if NAME.fullmatch(name):
        renamed = re.sub("^verify", "gate", name)  # its name in format 1
        for folder in (_root() / renamed, _root() / f"trainer-{name}"):
            if (folder / LOCK).is_file():
                return folder
    known = ", ".join(f"uv:{known}" for known in names() if not known.startswith(("gate", "translator")))
    raise NotFound(f"there is no environment uv:{name[:100]}; there are {known or 'none'}")


def names() -> list[str]:
    """The names of all `uv:` environments in this installation."""
    return sorted(lock.parent.name.removeprefix("trainer-") for lock in _root().glob(f"*/{LOCK}"))


def programs(folder: Path) -> dict[str, Path]:
    """The programs of an environment by file name: those in `folder`, and those that its programs.txt lists.

    Raises ValueError if two files have the same name, or a line of programs.txt matches no file.
    """
    own = (*folder.glob("*.py"), *folder.glob("polyshare/**/*.py"))
    found = {path.relative_to(folder).as_posix(): path for path in own}
    shared = folder / SHARED
    patterns = shared.read_text("utf-8").split() if shared.is_file() else []
    for pattern in patterns:
        if pattern.startswith("polyshare."):
            found |= _library_files(pattern.removeprefix("polyshare."))
            continue
        matches = sorted(folder.parent.glob(pattern))
        if not matches:
            raise ValueError(f"{shared}: {pattern} matches no file")
        for path in matches:
            if path.name in found:
                raise ValueError(f"{path} and {found[path.name]} have the same name in one environment: rename one")
            found[path.name] = path
    return found


def folder_digest(folder: Path) -> bytes:
    """The digest of an environment: SHA-256 of the RFC 8785 form of its sorted files and their SHA-256, 32 bytes."""
    return files_digest(covered_files(folder))


def files_digest(files: Iterable[tuple[str, bytes]]) -> bytes:
    listed = [{"path": name, "sha256": hashlib.sha256(data).hexdigest()} for name, data in files]
    return hashlib.sha256(rfc8785.dumps(listed)).digest()


def covered_files(folder: Path) -> list[tuple[str, bytes]]:
    """The lock and the programs, sorted by name: all that a run in the environment can see."""
    found = {**programs(folder), LOCK: folder / LOCK}
    return [(name, path.read_bytes()) for name, path in sorted(found.items())]


def _root() -> Path:
    packaged = Path(str(importlib.resources.files("polyshare"))) / "environments"
    return packaged if packaged.is_dir() else packaged.parents[1] / "environments"


def _library_files(name: str) -> dict[str, Path]:
    """The files of a package or a module of the library, which keep their folders."""
    library = Path(str(importlib.resources.files("polyshare")))
    paths = (library / name).rglob("*.py") if (library / name).is_dir() else [library / f"{name}.py"]
    return {path.relative_to(library.parent).as_posix(): path for path in paths}
