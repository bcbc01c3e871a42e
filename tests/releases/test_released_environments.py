"""A machine without the environment of an older model names the release to install."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from polyshare.errors import Unavailable
from polyshare.sandbox.environment import names, prepare, resolve
from tests.support import releases

LIST = "from polyshare.sandbox.environment import *; print(*(resolve(f'uv:{name}') for name in names()))"


@pytest.mark.parametrize(("version", "number"), [("0.2.0", 2), ("0.3.0", 3), ("0.4.0", 4), ("0.5.0", 5)])
def test_missing_environment_names_its_release(version: str, number: int, tmp_path: Path) -> None:
    commit = releases.RELEASES[number]
    released = subprocess.check_output([sys.executable, "-c", LIST], env=releases.environ(commit), text=True).split()
    assert released
    for reference in set(released) - {resolve(f"uv:{name}") for name in names()}:
        with pytest.raises(Unavailable, match=f"release {version}"):
            prepare(reference, tmp_path)
