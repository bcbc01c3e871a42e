"""This release has the environments of the earlier ones."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import pytest

from harness.machines import releases
from polyshare.runner.sandbox import definitions, sources

pytestmark = pytest.mark.slow

LIST = "from polyshare.sandbox.environment import *; print(*(resolve(f'uv:{name}') for name in names()))"


@pytest.mark.parametrize("number", releases.SINCE_FORMAT_2)
def test_empty_machine_gets_the_files_of_a_release(number: int, tmp_path: Path) -> None:
    commit = releases.RELEASES[number]
    version = f"0.{number}.0"
    released = subprocess.check_output([sys.executable, "-c", LIST], env=releases.environ(commit), text=True).split()
    assert set(released) == set(json.loads(sources.RELEASED.read_bytes())[version])
    for reference in released:
        assert reference.endswith(definitions.folder_digest(sources.find_definition(tmp_path, reference)).hex())
