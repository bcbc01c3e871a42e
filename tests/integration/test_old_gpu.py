"""Commands on a machine whose only GPU is too old for CUDA 13. A script stands in for nvidia-smi."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from harness.machines.machine import Machine

PROBLEM = "does not support Tesla V100-SXM2-16GB"


@pytest.fixture
def machine(slow: None, tmp_path: Path) -> Machine:
    """The folder of environments is a file, so each installation fails before its download."""
    program, cache = tmp_path / "nvidia-smi", tmp_path / "environments"
    program.write_text("#!/bin/sh\necho '00000000:00:1E.0, Tesla V100-SXM2-16GB, 7.0'\n")
    program.chmod(0o755)
    cache.touch()
    return Machine(tmp_path, PATH=f"{tmp_path}:{os.environ['PATH']}", POLYSHARE_ENVIRONMENTS=str(cache))


def test_run_is_refused(machine: Machine) -> None:
    (machine.home / "row.csv").write_text("1,2\n")
    command = ("run", "acme/model", "--input", "row.csv", "--provider", "cuda", "--gpu")
    assert f"{PROBLEM}: run models on the CPU" in machine.polyshare(*command, expect=1).stderr


@pytest.mark.parametrize(("name", "warns"), [("torch", True), ("gate-gpu", True), ("translator-torch", False)])
def test_env_install_warns_first(machine: Machine, name: str, warns: bool) -> None:
    first_line = machine.polyshare("env", "install", name, expect=None).stderr.splitlines()[0]
    assert (PROBLEM in first_line) == warns


def test_doctor_installs_nothing_for_the_gpu(machine: Machine) -> None:
    (finding,) = machine.json("doctor", "--gpu", expect=1)["findings"]
    assert PROBLEM in finding["found"]
    assert "oci: image with cuDNN 9.10 and CUDA 12.6 wheels" in finding["mend"]


def test_doctor_names_the_gpu_without_failing_for_it(machine: Machine) -> None:
    lines = machine.polyshare("doctor", expect=None).stdout.splitlines()
    (line,) = (line for line in lines if PROBLEM in line)
    assert line.startswith("ok")
