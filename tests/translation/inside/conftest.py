"""Runs the tests of each folder here with the packages of the environment of that name: gate/ in uv:gate.

They are ordinary tests, but see no conftest.py. Each file counts as one slow test, whose failure shows pytest's report.
"""

import importlib.util
import subprocess
import tempfile
from pathlib import Path

import pytest

from harness.machines import packages
from harness.paths import ROOT
from harness.translation import workshop
from polyshare.runner.sandbox.run import NO_TELEMETRY

PYTEST_MODULES = (
    "pytest",
    "_pytest",
    "pluggy",
    "iniconfig",
    "packaging",
    "pygments",
    "py",
)  # no environment has pytest


def pytest_pycollect_makemodule(module_path, parent):
    return FileInEnvironment.from_parent(parent, path=module_path)


class FileInEnvironment(pytest.File):
    def collect(self):
        item = RunInEnvironment.from_parent(self, name=f"uv:{self.path.parent.name}")
        item.add_marker(pytest.mark.slow)
        return [item]


class RunInEnvironment(pytest.Item):
    fixturenames = ()

    def runtest(self):
        packages.python("oldest-runtime")  # the tests lack this machine's settings for a package index
        with tempfile.TemporaryDirectory() as folder:
            link_pytest(Path(folder))
            environ = {"PYTHONPATH": f"{ROOT}/shared:{ROOT}:{folder}", "OMP_NUM_THREADS": "1", **NO_TELEMETRY}
            options = ["-q", "--noconftest", "--config-file=/dev/null", f"--rootdir={ROOT}", "-p", "no:cacheprovider"]
            command = [workshop.python(self.name), "-m", "pytest", *options, f"--basetemp={folder}/tmp", self.path]
            finished = subprocess.run(command, cwd=ROOT, env=environ, capture_output=True, text=True, check=False)
        if finished.returncode:
            pytest.fail(finished.stdout + finished.stderr, pytrace=False)

    def reportinfo(self):
        return self.path, 0, self.name


def link_pytest(folder):
    for name in PYTEST_MODULES:
        origin = Path(importlib.util.find_spec(name).origin)
        module = origin.parent if origin.name == "__init__.py" else origin
        (folder / module.name).symlink_to(module)
