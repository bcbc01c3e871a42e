"""CI notices unexpected skips."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from harness.paths import ROOT

TESTS = """
import pytest
def test_expected(): pytest.skip("SQLite has one lock")
def test_called(): pytest.skip("a tool is missing")
@pytest.mark.skipif(True, reason="a tool is missing")
def test_marked(): pass
"""


@pytest.mark.parametrize(("strict", "summary"), [("", "4 skipped"), ("1", "1 failed, 1 skipped, 2 errors")])
def test_unexpected_skips_fail_only_in_strict_mode(strict: str, summary: str, tmp_path: Path) -> None:
    (tmp_path / "test_some.py").write_text(TESTS)
    (tmp_path / "test_module.py").write_text("import pytest\npytest.importorskip('no_such_library')")
    command = [sys.executable, "-m", "pytest", "-p", "harness.skips", "--continue-on-collection-errors"]
    environ = os.environ | {"STRICT_SKIPS": strict, "PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    done = subprocess.run([*command, "--color=no"], cwd=tmp_path, env=environ, capture_output=True, timeout=60)
    assert summary in done.stdout.decode()
    assert done.returncode == bool(strict)
