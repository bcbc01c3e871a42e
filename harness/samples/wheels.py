"""Small wheels, so that tests of packages need no index."""

from __future__ import annotations

import platform
import sysconfig
import zipfile
from pathlib import Path

import msgspec

from polyshare.core.domain.requirements import Lock
from polyshare.core.domain.wheel import Wheel
from polyshare.runner.jobs.launcher.install import LOCK


def make(folder: Path, name: str, version: str = "1.0", *requires: str) -> Path:
    """A wheel with a module, and a command of the same name that prints its version."""
    info = f"{name}-{version}.dist-info"
    files = {
        f"{name}.py": f"VERSION = {version!r}\ndef main(): print(VERSION)\n",
        f"{info}/METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\nProvides-Extra: more\n"
        + "".join(f"Requires-Dist: {one}\n" for one in requires),
        f"{info}/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
        f"{info}/entry_points.txt": f"[console_scripts]\n{name} = {name}:main\n",
    }
    files[f"{info}/RECORD"] = "".join(f"{path},,\n" for path in (*files, f"{info}/RECORD"))
    folder.mkdir(parents=True, exist_ok=True)
    wheel = folder / f"{name}-{version}-py3-none-any.whl"
    with zipfile.ZipFile(wheel, "w") as archive:
        for path, text in files.items():
            archive.writestr(path, text)
    return wheel


def channel(folder: Path) -> dict[str, bytes]:
    """The files of a job's packages, with `greeting` 1.0."""
    wheel = make(folder, "greeting")
    lock = Lock(sysconfig.get_python_version(), platform.machine(), {}, (Wheel("greeting", "1.0", "0" * 64),))
    return {wheel.name: wheel.read_bytes(), LOCK: msgspec.json.encode(lock)}
