"""Runs tests/gpu on a machine that has PyTorch, but no package index.

`gpu_kit.py pack KIT 3.12` puts the wheels for that Python, and the registry's programs, into a new folder. Copy it and
this checkout to the other machine. There, `gpu_kit.py test KIT [OPTION…]` needs only the Python with PyTorch.

PyTorch and NVIDIA's libraries have several GB, so the environments get the machine's own. All other packages have
their locked versions.
"""

from __future__ import annotations

import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import venv
from collections.abc import Iterator
from importlib import metadata
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
_ENVIRONMENTS = ("torch", "translator-torch", "gate", "gate-gpu")
_OF_THE_MACHINE = re.compile(r"(torch|torchvision|(pytorch-)?triton|nvidia[\w-]+|cuda[\w-]+)(==|$)")
_FOR_TESTS = ("iniconfig==", "pillow==", "pytest==", "pytest-timeout==")  # besides the registry's packages
_PROGRAMS = ("bin/bwrap", "lib/libcap.so.2", "share/polyshare/anvil-*/*")  # in .venv
_REGISTRY = "registry.txt"


def pack(kit: Path, python: str) -> None:
    from polyshare.runner.sandbox.definitions import LOCK, environment_folder

    kit.mkdir(parents=True)
    registry = [
        pin for name in ("embedded", "pip", "setup") for pin in _pins(ROOT / f"requirements/{name}.txt", python)
    ]
    registry += [pin for pin in _pins(ROOT / "requirements/dev.txt", python) if pin.startswith(_FOR_TESTS)]
    locks = {_REGISTRY: registry}
    locks |= {f"{name}.txt": list(_pins(environment_folder(name) / LOCK, python)) for name in _ENVIRONMENTS}
    glibcs = ["2014", *(f"_2_{minor}" for minor in range(5, 40))]
    target = [f"--python-version={python}", *(f"--platform=manylinux{one}_{platform.machine()}" for one in glibcs)]
    for name, pins in locks.items():
        (kit / name).write_text("".join(dict.fromkeys(pins)))
        download = "download", "--quiet", "--no-deps", "--only-binary=:all:", *target, "--dest", kit / "wheels"
        subprocess.run([sys.executable, "-m", "pip", *download, "-r", kit / name], check=True)
    for program in (path for pattern in _PROGRAMS for path in Path(sys.prefix).glob(pattern)):
        copy = kit / "programs" / program.relative_to(sys.prefix)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(program, copy)


def _pins(lock: Path, python: str) -> Iterator[str]:
    """The entries of a lock that this Python needs from the kit, with their hashes."""
    from packaging.markers import Marker

    entries = re.findall(
        r"^([\w.-]+==\S+)(?: ; ([^\\\n]+))?((?:\s*\\\n\s*--hash=\S+)+)", lock.read_text(), re.MULTILINE
    )
    versions = {"python_version": python, "python_full_version": f"{python}.0"}
    for pin, marker, hashes in entries:
        if not _OF_THE_MACHINE.match(pin) and (not marker or Marker(marker.strip()).evaluate(versions)):
            yield f"{pin} {' '.join(re.findall('--hash=[a-z0-9:]+', hashes))}\n"


def test(kit: Path, arguments: list[str]) -> int:
    python = kit / "venv/bin/python"
    variables = os.environ | {"PATH": f"{python.parent}:{os.environ['PATH']}", "UV_NO_CONFIG": "1", "UV_OFFLINE": "1"}
    variables |= {"UV_FIND_LINKS": str(kit / "wheels"), "POLYSHARE_TEST_GPU_KIT": str(kit / "environments")}
    if not (python.parent / "polyshare").exists():
        _install_registry(kit, python)
    subprocess.run([python, __file__, "environments", kit, *_machines_folders()], env=variables, check=True)
    pytest = "-m", "pytest", "-m", "", "-rs", "--confcutdir", "tests/gpu", "tests/gpu", *arguments
    return subprocess.run([python, *pytest], env=variables, cwd=ROOT, check=False).returncode


def _install_registry(kit: Path, python: Path) -> None:
    venv.create(kit / "venv", symlinks=True)
    shutil.copytree(kit / "programs", kit / "venv", dirs_exist_ok=True)
    (pip,) = kit.glob("wheels/pip-*.whl")
    install = python, pip / "pip", "install", "--quiet", "--no-index", "--no-deps", "--find-links", kit / "wheels"
    subprocess.run([*install, "-r", kit / _REGISTRY], check=True)
    subprocess.run([*install, "--no-build-isolation", "-e", ROOT], check=True)


def _machines_folders() -> set[str]:
    """The top folders of this Python's PyTorch, and of its libraries for GPUs."""
    packages = [one for one in metadata.distributions() if _OF_THE_MACHINE.match(one.name.lower())]
    if "torch" not in {one.name for one in packages}:
        sys.exit(f"{sys.executable} has no PyTorch: name a Python that has it, as in PYTHON=/opt/venv/bin/python")
    tops = {Path(str(one.locate_file(file.parts[0]))) for one in packages for file in one.files or ()}
    return {str(top) for top in tops if top.is_dir() and top.name not in ("..", "__pycache__")}


def install_environments(kit: Path, folders: list[Path]) -> None:
    """Install each under its own digest, with copies of the machine's folders: a sandbox sees nothing else."""
    from polyshare.runner.sandbox import environment, installer
    from polyshare.runner.sandbox.definitions import LOCK, environment_folder

    for name in _ENVIRONMENTS:
        home = environment.home_of(environment.resolve_environment(f"uv:{name}"), kit / "environments")
        if home.exists():
            continue
        home.parent.mkdir(exist_ok=True)
        with tempfile.TemporaryDirectory() as temporary:
            source = Path(temporary, name)
            environment.copy_files(name, source)
            shutil.copyfile(kit / f"{name}.txt", source / LOCK)
            installer.install(source, home, print)
        if any(map(_OF_THE_MACHINE.match, (environment_folder(name) / LOCK).read_text().splitlines())):
            (packages,) = home.glob("venv/lib/python*/site-packages")
            for folder in folders:
                is_linkable = folder.stat().st_dev == packages.stat().st_dev
                shutil.copytree(folder, packages / folder.name, copy_function=os.link if is_linkable else shutil.copy2)


if __name__ == "__main__":
    step, kit_folder, *rest = sys.argv[1:]
    if step == "pack":
        pack(Path(kit_folder).resolve(), *rest)
    elif step == "environments":
        install_environments(Path(kit_folder), list(map(Path, rest)))
    else:
        sys.exit(test(Path(kit_folder).resolve(), rest))
