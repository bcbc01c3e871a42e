"""The set-up on machines that lack something. It installs small packages from an index of the test."""

from __future__ import annotations

import base64
import hashlib
import os
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Iterator
from pathlib import Path

import pytest

from harness.paths import BIN, ROOT
from harness.samples import wheels
from harness.servers.http_server import QuietHandler, listening, reply

pytestmark = pytest.mark.slow
AUTHORIZATION = "Basic " + base64.b64encode(b"me:p@ss").decode()


@pytest.fixture
def clone(tmp_path: Path) -> Iterator[Path]:
    """A checkout on a machine without ensurepip, whose pip.conf names an index with a password."""
    bundled = list(Path(sysconfig.get_path("stdlib")).glob("ensurepip/_bundled/pip-*.whl"))
    if not bundled:
        pytest.skip("this Python has no wheel of pip")
    (tmp_path / "requirements").mkdir()
    for name in ("Makefile", "pyproject.toml", "requirements/bootstrap.py"):
        shutil.copy(ROOT / name, tmp_path / name)
    shutil.copytree(ROOT / "tools/make", tmp_path / "tools/make")
    (tmp_path / "ensurepip.py").write_text("raise SystemExit('install python3-venv')")
    greeting = wheels.make(tmp_path / "wheels", "greeting")
    files: dict[str, bytes] = {}
    for lock, wheel in {"pip.txt": bundled[0], "setup.txt": greeting, "programs.txt": greeting}.items():
        name, version, *_ = wheel.name.split("-")
        digest = hashlib.sha256(wheel.read_bytes()).hexdigest()
        (tmp_path / "requirements" / lock).write_text(f"{name}=={version} --hash=sha256:{digest}\n")
        files[f"/simple/{name}/"] = f'<a href="../../{wheel.name}">{wheel.name}</a>'.encode()
        files[f"/{wheel.name}"] = wheel.read_bytes()

    class Index(QuietHandler):
        def do_GET(self) -> None:
            if self.headers["authorization"] == AUTHORIZATION:
                reply(self, 200, files[self.path], {"content-type": "text/html"})
            else:
                reply(self, 401)

        def do_HEAD(self) -> None:
            reply(self, 405)

    with listening(Index) as url:
        (tmp_path / "pip.conf").write_text(f"[global]\nindex-url = {url.replace('//', '//me:p%40ss@')}/simple\n")
        yield tmp_path


def test_venv_without_pip_and_half_installed_package_are_repaired(clone: Path) -> None:
    run(clone, sys.executable, "-m", "venv", "--without-pip", ".venv")  # as 0.6.0 left it
    run(clone, "make", ".make/uv")
    (packages,) = clone.glob(".venv/lib/*/site-packages")
    (packages / "greeting.py").unlink()
    (packages / "greeting-1.0.dist-info/RECORD").write_text("greeting.py,,\n")
    (clone / ".venv/bin/uv").symlink_to(BIN / "uv")
    run(clone, sys.executable, "requirements/bootstrap.py", "install", ".venv", "-r", "requirements/setup.txt")
    assert run(clone, ".venv/bin/greeting") == "1.0\n"


def test_pip_with_another_hash_is_refused(clone: Path) -> None:
    lock = clone / "requirements/pip.txt"
    lock.write_text(lock.read_text().replace("sha256:", "sha256:0"))
    output = run(clone, "make", ".make/uv", expect=2)
    assert "does not have the hash" in output
    assert "p%40ss" not in output


@pytest.mark.parametrize("distance", [-1, 1])
def test_unsupported_python_is_replaced(clone: Path, distance: int) -> None:
    supported = f"3.{sys.version_info.minor + distance}"
    (clone / "pyproject.toml").write_text(f'classifiers = ["Programming Language :: Python :: {supported}"]')
    (clone / "requirements/pip.txt").write_text("pip==0")  # ends the installation early
    assert f"installing Python {supported} from conda-forge" in run(clone, "make", ".make/uv", expect=2)


def test_interrupted_python_and_removed_venv_are_installed_again(clone: Path) -> None:
    (clone / "requirements/programs.py").touch()
    (clone / ".make/conda-python").mkdir(parents=True)
    (clone / ".make/uv").touch()
    planned = run(clone, "make", "--dry-run", ".make/conda-python", ".make/uv")
    assert "bootstrap.py python" in planned
    assert "bootstrap.py venv" in planned


@pytest.mark.parametrize(("version", "is_replaced"), [("0.6.1", True), ("0.11.1", False)])
def test_old_bubblewrap_is_replaced(clone: Path, version: str, is_replaced: bool) -> None:
    for name, output in {"bwrap": f"bubblewrap {version}", "uv": "", "python": ""}.items():
        write_program(clone / ".venv/bin" / name, output)
    script = "from requirements.bootstrap import install_bubblewrap; install_bubblewrap('.venv', of_system=())"
    assert ("installing bubblewrap" in run(clone, sys.executable, "-c", script)) == is_replaced


@pytest.mark.parametrize("target", ["demo", "test"])
def test_mac_is_sent_to_the_dev_container_at_once(clone: Path, target: str) -> None:
    write_program(clone / "bin/uname", "Darwin")
    assert "dev container" in run(clone, "make", target, expect=2)
    assert not (clone / ".make").exists()


def write_program(path: Path, output: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\necho {output}\n")
    path.chmod(0o755)


def run(clone: Path, *command: str, expect: int = 0) -> str:
    environ = {
        "PATH": f"{clone}/bin:{os.environ['PATH']}",
        "HOME": str(clone),
        "PYTHON": sys.executable,
        "PYTHONPATH": str(clone),
        "PIP_CONFIG_FILE": str(clone / "pip.conf"),
    }
    done = subprocess.run(command, cwd=clone, env=environ, capture_output=True, text=True, timeout=200, check=False)
    assert done.returncode == expect, done.stdout + done.stderr
    return done.stdout + done.stderr
