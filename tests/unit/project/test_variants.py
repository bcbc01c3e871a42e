"""CI runs the cases that the marker `in_ci` names, and a misspelt name can't take a test out of CI."""

import os
import subprocess
import sys

from harness.paths import ROOT

# The marker is filled in, or `make test-changed` would take this file for one with exhaustive tests.
TEST = """
import pytest

@pytest.mark.{}({!r})
@pytest.mark.parametrize("database", ["sqlite", "postgresql"])
@pytest.mark.parametrize("size", [1, 2])
def test_it(size, database):
    pass
"""


def collect(folder, name, selection):
    (folder / "test_it.py").write_text(TEST.format("in_ci", name))
    command = [sys.executable, "-m", "pytest", "-p", "harness.variants", "--collect-only", "-q", "-m", selection]
    environ = os.environ | {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTEST_ADDOPTS": ""}
    return subprocess.run(command, cwd=folder, env=environ, capture_output=True, text=True, timeout=120)


def test_the_other_cases_are_exhaustive(tmp_path):
    cases = [line for line in collect(tmp_path, "sqlite", "exhaustive").stdout.splitlines() if "::" in line]
    assert cases == ["test_it.py::test_it[1-postgresql]", "test_it.py::test_it[2-postgresql]"]


def test_a_name_without_a_case_is_an_error(tmp_path):
    done = collect(tmp_path, "mysql", "not exhaustive")
    assert done.returncode != 0
    assert "test_it has no case with 'mysql' in its id" in done.stdout
