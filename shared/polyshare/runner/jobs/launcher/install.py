"""Installs a job's own packages in front of those of its environment.

PyPA's installer would replace only `_unpack`, and the environments of earlier releases don't contain it. A repetition
also needs the files that its training had, but installer rewrites RECORD and keeps backports of the standard library.
"""

from __future__ import annotations

import json
import os
import platform
import re
import shutil
import sys
import zipfile
from collections.abc import Sequence
from importlib import metadata
from pathlib import Path

WHEELS = "/opt/polyshare/packages"  # in the sandbox
UNPACKED = "/opt/polyshare/unpacked"  # the unpacked wheels, if the runner has cached them
ROOT = os.environ.get("POLYSHARE_SANDBOX_ROOT", "")  # precedes these paths in a sandbox without mounts
LOCK = "polyshare-packages.json"  # see core.domain.requirements.Lock
STARTUP = "sitecustomize.py"
PACKAGES_LAST, UNPACK = "python-packages-last", "unpack"  # modes of the launcher


def set_up(folder: Path, *, last: bool = False) -> None:
    """Install the packages and all commands in `folder`, and set the variables that lead later processes there.

    With `last`, only those packages are installed that the environment lacks.
    """
    (folder / "bin").mkdir(parents=True)
    wheels = Path(ROOT + WHEELS)
    if wheels.is_dir():
        if (wheels / LOCK).is_file():  # pip's wheels have no lock: the registry has checked their tags
            _check_environment()
        if Path(ROOT + UNPACKED).is_dir():
            _link_unpacked(folder)
        else:
            unpack_all(folder, last=last)
    _write_commands(folder)
    # Python does not read the .pth files of PYTHONPATH.
    at_startup(folder, f"import site, sys\nsite.addsitedir({str(folder)!r})\n")
    sys.path.insert(0, str(folder))
    for name, first in ("PYTHONPATH", folder), ("PATH", f"{folder}/bin:{Path(sys.executable).parent}"):
        os.environ[name] = f"{first}:{os.environ.get(name, '')}".rstrip(":")


def unpack_all(folder: Path, *, last: bool = False) -> None:
    for wheel in sorted(Path(ROOT + WHEELS).rglob("*.whl")):
        if not (last and _is_provided(wheel)):
            _unpack(wheel, folder)


def _link_unpacked(folder: Path) -> None:
    """Link the cached packages into `folder`, so that they have the same paths as without a cache.

    `bin` and STARTUP are copied instead, because `set_up` adds to them.
    """
    for entry in Path(ROOT + UNPACKED).iterdir():
        if entry.name == "bin":
            shutil.copytree(entry, folder / entry.name, dirs_exist_ok=True)
        elif entry.name == STARTUP:
            shutil.copy(entry, folder)
        else:
            (folder / entry.name).symlink_to(entry)


def add_to_path(folder: Path, first: Sequence[Path], last: Sequence[Path]) -> None:
    """Make later processes search these folders before and after the packages that `set_up` put in `folder`."""
    before, after = ([str(path) for path in paths if path.is_dir()] for paths in (first, last))
    at_startup(folder, f"sys.path[:0] = {before}\nsys.path += {after}\n")


def at_startup(folder: Path, code: str) -> None:
    """Make later Python processes run this code when they start."""
    with (folder / STARTUP).open("a") as file:
        file.write(code)


def _is_provided(wheel: Path) -> bool:
    """Whether the environment has any version of a wheel's distribution, or its build for CPUs."""
    name = re.sub("_cpu$", "", wheel.name.partition("-")[0])
    return any(list(metadata.distributions(name=variant)) for variant in (name, f"{name}_cpu"))


def _check_environment() -> None:
    lock = json.loads(Path(ROOT + WHEELS, LOCK).read_bytes())
    compared = [
        ("Python", lock["python"], ".".join(platform.python_version_tuple()[:2])),
        ("Linux on", lock["architecture"], platform.machine()),
    ]
    runs_source = "SM_HPS" in os.environ  # a translation can use a training's packages, and needs only some
    if runs_source:
        for name, version in lock["provided"].items():
            compared.append((name, version, next((one.version for one in metadata.distributions(name=name)), "none")))
    for name, wanted, found in compared:
        if wanted != found:
            sys.exit(
                f"the packages were resolved for {name} {wanted}, but this environment has {found}: "
                "resolve them again with --requirements FILE"
            )


def _unpack(wheel: Path, folder: Path) -> None:
    with zipfile.ZipFile(wheel) as archive:
        for member in archive.infolist():
            name = member.filename = _installed_path(member.filename)
            if not name or member.is_dir():
                continue
            if name.partition("/")[0].removesuffix(".py") in sys.stdlib_module_names:
                continue  # an old backport, such as dataclasses, would hide the standard library
            file = Path(archive.extract(member, folder))
            file.chmod(0o755)
            if name.startswith("bin/") and (script := file.read_bytes()).startswith(b"#!python"):
                file.write_bytes(script.replace(b"python", os.fsencode(sys.executable), 1))


def _installed_path(name: str) -> str:
    """Returns the path at which `pip install --target` would put a wheel's member, even one from NAME.data."""
    name = re.sub(r"^[^/]+\.data/scripts/", "bin/", name)
    return re.sub(r"^[^/]+\.data/(purelib|platlib|data)/", "", name)


def _write_commands(folder: Path) -> None:
    """Write a script to `folder`/bin for each console script of the job's and the environment's packages.

    The environment's own scripts, such as torchrun, name an interpreter outside the sandbox.
    """
    for package in reversed(list(metadata.distributions(path=[str(folder), *sys.path]))):
        for entry in package.entry_points.select(group="console_scripts"):
            script = folder / "bin" / entry.name
            script.write_text(
                f"#!{sys.executable}\nimport pkgutil, sys\nif __name__ == '__main__':\n"
                f"    sys.exit(pkgutil.resolve_name('{entry.module}:{entry.attr}')())\n"
            )
            script.chmod(0o755)
