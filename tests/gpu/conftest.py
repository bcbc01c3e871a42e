"""Ordinary programs for GPUs on a real registry (`make test-gpu`). Without a GPU, the same tests use the CPU.

tools/gpu_kit.py runs them without the other tests' packages, so they use no fixture from outside this folder.
"""

import pytest

from harness.machines.machine import Machine
from tests.gpu.user import ENVIRONMENTS, User, write_parts

_REPORT = pytest.StashKey[list[str]]()


@pytest.fixture(scope="package")
def user(tmp_path_factory):
    machine = Machine(tmp_path_factory.mktemp("gpu"), POLYSHARE_ENVIRONMENTS=str(ENVIRONMENTS))
    with machine.running():
        write_parts(machine.home / "parts/train", 48)
        write_parts(machine.home / "parts/test", 8)
        machine.polyshare("dataset", "add", "parts", "--name", "parts")
        yield User(machine)


@pytest.fixture
def report(pytestconfig):
    """Adds a line to the end of the suite's output."""
    return pytestconfig.stash.setdefault(_REPORT, []).append


def pytest_terminal_summary(terminalreporter, config):
    for line in config.stash.get(_REPORT, ()):
        terminalreporter.write_line(line)
