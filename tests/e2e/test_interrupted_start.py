"""A first start that is interrupted can be repeated."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from harness.machines.machine import Machine, polyshare_command
from harness.waiting import wait_until


@pytest.mark.exhaustive
def test_stack_killed_after_its_first_deployment_accepts_datasets(tmp_path: Path) -> None:
    machine = Machine(tmp_path)
    (tmp_path / "data.csv").write_text("1,2,3\n")
    first = subprocess.Popen(
        [polyshare_command(), "up"], env=machine.environ, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
    )
    try:
        wait_until(machine.layout.trust_root.exists)
        first.kill()
        first.wait(timeout=10)
        machine.up()
        assert machine.json("dataset", "add", str(tmp_path / "data.csv"), "--name", "first")["version"] == 1
    finally:
        first.kill()
        first.wait(timeout=10)
        machine.clean()
