"""The tests' registries don't take each other's ports."""

import subprocess
import sys

from harness.machines.machine import choose_port
from harness.paths import ROOT


def test_another_worker_skips_a_chosen_port_on_which_nothing_listens_yet():
    port = choose_port(12_000)
    program = f"from harness.machines.machine import choose_port; print(choose_port({port}))"
    assert int(subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, timeout=120)) > port
