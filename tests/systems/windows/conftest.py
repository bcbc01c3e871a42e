"""A registry on Linux with the first tutorial's model, and a colleague on Windows who has joined it."""

import shutil
import subprocess

import pytest

from harness.documentation.manual import blocks
from harness.machines.machine import Machine
from harness.paths import ROOT
from tests.systems.windows import wine


@pytest.fixture(scope="session")
def registry(tmp_path_factory):
    machine = Machine(tmp_path_factory.mktemp("registry"), POLYSHARE_WEBHOOK_DESTINATIONS="127.0.0.1")
    shutil.copytree(ROOT / "examples", machine.home / "examples")
    *steps, _serve, _ask = (text for language, text in blocks("docs/tutorials/csv-to-server.md") if language == "sh")
    with machine.running():
        script = ["sh", "-euc", "".join(steps)]
        subprocess.run(script, cwd=machine.home, env=machine.environ, stdout=subprocess.DEVNULL, check=True)
        yield machine


@pytest.fixture(scope="session")
def windows(tmp_path_factory):
    """A user who has not logged in, in a folder with the examples."""
    folder = tmp_path_factory.mktemp("windows") / "Zoë's files"
    shutil.copytree(ROOT / "examples", folder / "examples")
    with wine.running():
        yield wine.User(folder)


@pytest.fixture(scope="session")
def alice(registry, windows):
    """The user has pasted an invitation into cmd."""
    invitation = registry.polyshare("invite", "alice", "--role", "admin").stdout
    assert "logged in at" in windows.type(invitation.strip())
    return windows
