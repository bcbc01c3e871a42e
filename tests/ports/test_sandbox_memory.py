"""The memory of a sandbox's processes."""

from __future__ import annotations

import os
import sys
from pathlib import Path

import pytest

from harness.attackers.sandbox_attacks import MIB, bare
from polyshare.runner.sandbox.isolation import bubblewrap
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Run

pytestmark = pytest.mark.slow


def test_mapped_shared_memory_counts_once(tmp_path: Path) -> None:
    code = (
        "import mmap, os, time\nfile = os.open('/dev/shm/x', os.O_RDWR | os.O_CREAT)\nos.ftruncate(file, 100 << 20)\n"
        "mapped = mmap.mmap(file, 100 << 20)\nfor i in range(100): mapped.write(b'x' * (1 << 20))\ntime.sleep(.5)"
    )
    command = (os.path.realpath(sys.executable), "-c", code)
    finished = bubblewrap.probe().run(Run(bare(), command, limits=Limits(memory_bytes=160 * MIB), log=tmp_path / "log"))
    assert finished.status == "done", finished.reason


def test_reserved_address_space_is_free(tmp_path: Path) -> None:
    code = "import mmap, time\nkept = [mmap.mmap(-1, 1 << 30, mmap.MAP_PRIVATE) for _ in range(16)]\ntime.sleep(.3)"
    command = (os.path.realpath(sys.executable), "-c", code)
    finished = bubblewrap.probe().run(Run(bare(), command, limits=Limits(memory_bytes=64 * MIB), log=tmp_path / "log"))
    assert finished.status == "done", finished.reason
