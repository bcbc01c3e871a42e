"""Every lock file installs from wheels only, on each supported Python version and platform. Needs a package index."""

import itertools
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
PYTHONS = ("3.11", "3.12", "3.13", "3.14")
LINUX = ("x86_64-manylinux_2_28", "aarch64-manylinux_2_28")
EVERYWHERE = (*LINUX, "x86_64-apple-darwin", "aarch64-apple-darwin", "x86_64-pc-windows-msvc")

pytestmark = pytest.mark.slow


def resolve(source: Path, python: str, platform: str, *options: str) -> None:
    command = [str(ROOT / ".venv/bin/uv"), "pip", "compile", "-q", "--only-binary", ":all:", *options]
    command += ["--no-binary", "jsonpath-rw"]  # of a tool for the tests: it has only a source distribution
    command += ["--python", sys.executable]  # or uv would try every Python on PATH
    command += ["--python-version", python, "--python-platform", platform, str(source)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done.stderr


@pytest.mark.in_ci("embedded", "dev")
@pytest.mark.parametrize("lock", sorted((ROOT / "requirements").glob("*.txt")), ids=lambda path: path.stem)
def test_a_lock_has_wheels_for_linux(lock: Path) -> None:
    for number, (python, platform) in enumerate(itertools.product(PYTHONS, LINUX)):
        resolve(lock, python, platform, "--no-deps", *(["--offline"] if number else []))  # the first fills uv's cache


@pytest.mark.parametrize("platform", EVERYWHERE)
@pytest.mark.parametrize("python", PYTHONS)
def test_the_client_has_wheels_for_every_platform(python: str, platform: str) -> None:
    resolve(ROOT / "pyproject.toml", python, platform)
