"""The definitions of the `uv:` environments. Clients on every system read them, to sign a training.

Each is a folder of shared/environments, with a lock and a list of the library's packages that it contains. The
environment's digest covers the lock and the programs, exactly as they are installed.
"""

from __future__ import annotations

import hashlib
import importlib.resources
import re
import tomllib
from collections.abc import Iterable
from pathlib import Path

import rfc8785

from polyshare.errors import NotFound

LOCK = "requirements.txt"
CONTENTS = "programs.toml"  # see CONTRIBUTING.md
NAME = re.compile(r"[a-z0-9](?:[a-z0-9-]{0,62}[a-z0-9])?")
_FOR_ENTRY = (
    "polyshare.toolkit.programs.entry",
    "polyshare.toolkit.programs.exchange",
    "polyshare.toolkit.programs.paths",
    "polyshare.toolkit.starting",
)
_ENTRY = """\
import os

import polyshare

# These folders come first, because the packages of a job may include another release of polyshare.
library = os.path.join(os.path.dirname(__file__), "polyshare")
polyshare.__path__ = [library, *polyshare.__path__]

import polyshare.toolkit

polyshare.toolkit.__path__ = [os.path.join(library, "toolkit"), *polyshare.toolkit.__path__]

from polyshare.toolkit.programs.entry import enter

enter(__name__, "{module}")
"""


def pin_environment(reference: str) -> str:
    """`uv:sklearn` → `uv:sklearn@sha256:…`. Raises NotFound, also for the digest of another release."""
    name, _, pinned = reference.removeprefix("uv:").partition("@")
    current = f"uv:{name}@sha256:{folder_digest(environment_folder(name)).hex()}"
    if pinned and reference != current:
        raise NotFound(f"{reference} is not in this installation: it has {current}")
    return current


def environment_folder(name: str) -> Path:
    """The folder of `uv:<name>`: <name> or trainer-<name> in shared/environments. Raises NotFound."""
    if NAME.fullmatch(name):
        for folder in (_root() / name, _root() / f"trainer-{name}"):
            if (folder / LOCK).is_file():
                return folder
    known = ", ".join(f"uv:{known}" for known in environment_names() if not known.startswith(("gate", "translator")))
    raise NotFound(f"there is no environment uv:{name[:100]}; there are {known or 'none'}")


def environment_names() -> list[str]:
    """The names of all `uv:` environments in this installation."""
    return sorted(lock.parent.name.removeprefix("trainer-") for lock in _root().glob(f"*/{LOCK}"))


def translator_of(name: str) -> str | None:
    """The environment that translates the models of `uv:<name>`: `tensorflow-gpu` → `translator-tensorflow`."""
    translator = f"translator-{name.removesuffix('-gpu')}"
    return translator if translator in environment_names() else None


def folder_digest(folder: Path) -> bytes:
    """The digest of an environment: SHA-256 of the RFC 8785 form of its sorted files and their SHA-256, 32 bytes."""
    return files_digest(covered_files(folder))


def files_digest(files: Iterable[tuple[str, bytes]]) -> bytes:
    listed = [{"path": name, "sha256": hashlib.sha256(data).hexdigest()} for name, data in files]
    return hashlib.sha256(rfc8785.dumps(listed)).digest()


def covered_files(folder: Path) -> list[tuple[str, bytes]]:
    """The lock and the programs, sorted by name: all that a run in the environment can see."""
    own = (folder / LOCK, *folder.glob("*.py"), *folder.glob("polyshare/**/*.py"))  # an installed copy has only these
    found = {path.relative_to(folder).as_posix(): path.read_bytes() for path in own}
    if (folder / CONTENTS).is_file():
        found |= _listed_files(folder)
    return sorted(found.items())


def _listed_files(folder: Path) -> dict[str, bytes]:
    """The packages that an environment lists, and a file for each of its top-level modules."""
    contents = tomllib.loads((folder / CONTENTS).read_text("utf-8"))
    if "same_as" in contents:
        return _listed_files(folder.with_name(contents["same_as"]))
    found: dict[str, bytes] = {}
    for package in (*contents["packages"], *_FOR_ENTRY):
        found |= library_files(package)
    for module in contents["top_level"]:
        short_name = module.rpartition(".")[2]
        found[f"{short_name}.py"] = _ENTRY.format(module=module).encode()
    return found


def _root() -> Path:
    packaged = Path(str(importlib.resources.files("polyshare"))) / "environments"
    return packaged if packaged.is_dir() else packaged.parents[1] / "environments"


def library_files(name: str) -> dict[str, bytes]:
    """The files of a package or a module of the library, and the `__init__.py` of each package between the two."""
    library = Path(str(importlib.resources.files("polyshare")))
    place = library.parent.joinpath(*name.split("."))
    paths = list(place.rglob("*.py")) if place.is_dir() else [place.with_suffix(".py")]
    paths += [parent / "__init__.py" for parent in place.parents if library in parent.parents]
    return {path.relative_to(library.parent).as_posix(): path.read_bytes() for path in paths}
