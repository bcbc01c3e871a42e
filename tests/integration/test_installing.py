"""The advice to install an extra works for each kind of installation, and keeps its source. Needs an index."""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tomllib

import pytest

from harness.paths import BIN, ROOT
from harness.samples import wheels

pytestmark = pytest.mark.slow
ADVISE = "from polyshare.core.advice.installing import install_extra; print(install_extra('inbox'))"


def run(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, timeout=280, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.strip()


@pytest.fixture(scope="module")
def checkout(tmp_path_factory):
    """A repository with today's files."""
    folder = tmp_path_factory.mktemp("source") / "my checkout"
    for name in ("shared", "functions"):
        shutil.copytree(ROOT / name, folder / name, ignore=shutil.ignore_patterns("__pycache__", "node_modules"))
    (folder / "docs").mkdir()
    for name in ("pyproject.toml", "README.md", "LICENSE", "docs/openapi.json"):
        shutil.copy(ROOT / name, folder / name)
    run("git", "init", cwd=folder)
    run("git", "add", ".", cwd=folder)
    run("git", "-c", "user.name=Alice", "-c", "user.email=alice@example.org", "commit", "-m", "All", cwd=folder)
    return folder


@pytest.fixture(scope="module")
def index(checkout, tmp_path_factory):
    """A folder with polyshare's wheel, and an empty wheel for each requirement: pip would take long with real ones."""
    folder = tmp_path_factory.mktemp("index")
    run(BIN / "uv", "build", "--wheel", "--no-build-isolation", "--python", sys.executable, "-o", folder, checkout)
    dependencies = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    for requirement in [*dependencies, "obstore>=9999"]:
        name, lowest = re.match(r"([\w-]+)>=([\d.]+)", requirement).groups()
        wheels.make(folder, name.replace("-", "_"), lowest)
    return folder


def check_advice(venv, environ):
    """Follow the advice, and return it."""

    def source():
        recorded = [json.loads(file.read_text()) for file in venv.glob("lib/*/*/polyshare-*/direct_url.json")]
        return [(found["url"], found.get("dir_info", {}).get("editable", False)) for found in recorded]

    before = source()
    advice = run(venv / "bin/python", "-c", ADVISE, cwd=venv)
    run("sh", "-c", advice.removeprefix("run  "), env=os.environ | environ, cwd=venv)
    run(venv / "bin/python", "-c", "import obstore")
    assert source() == before
    return shlex.split(advice)


@pytest.mark.in_ci("checkout")
@pytest.mark.parametrize("kind", ["checkout", "editable", "git"])
def test_from_source_code_with_uv(kind, checkout, tmp_path):
    source = {"checkout": [checkout], "editable": ["--editable", checkout], "git": [f"git+{checkout.as_uri()}"]}
    environ = {"UV_SYSTEM_CERTS": "1"}
    run("uv", "venv", "--python", sys.executable, tmp_path)
    run("uv", "pip", "install", "--python", tmp_path, "--no-deps", *source[kind], env=os.environ | environ)
    assert check_advice(tmp_path, environ)[:4] == ["run", "uv", "pip", "install"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("kind", ["wheel", "index"])
def test_from_a_wheel_with_pip(kind, index, tmp_path):
    (wheel,) = index.glob("polyshare-*")
    environ = {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str(index), "PIP_NO_COMPILE": "0"}
    run(sys.executable, "-m", "venv", tmp_path)
    run(tmp_path / "bin/pip", "install", wheel if kind == "wheel" else "polyshare", env=os.environ | environ)
    version = wheel.name.split("-")[1]
    assert check_advice(tmp_path, environ)[-1] == (
        f"{wheel}[inbox]" if kind == "wheel" else f"polyshare[inbox]=={version}"
    )


def test_without_its_source_the_advice_is_the_manual(index, tmp_path):
    wheel = shutil.copy(next(index.glob("polyshare-*")), tmp_path)
    run("uv", "venv", "--python", sys.executable, tmp_path / "venv")
    run("uv", "pip", "install", "--python", tmp_path / "venv", "--no-deps", wheel)
    os.remove(wheel)
    assert run(tmp_path / "venv/bin/python", "-c", ADVISE, cwd=tmp_path).endswith("'inbox', as in docs/install.md")
