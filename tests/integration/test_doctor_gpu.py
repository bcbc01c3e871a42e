"""`polyshare doctor --gpu`. Without a GPU, its programs run on the CPU, and must fail when they ask for a GPU."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from harness.machines.machine import Machine
from harness.paths import CACHE
from harness.translation import workshop
from polyshare.runner.hardware.providers import PROVIDERS, Target
from polyshare.runner.local.gpu_check import try_chain, try_inference
from polyshare.runner.sandbox.gpus import gpus


@pytest.mark.slow
def test_doctor_passes_only_with_a_gpu(tmp_path: Path) -> None:
    report = Machine(tmp_path).json("doctor", "--gpu", expect=0 if gpus() else 1, timeout=3600)
    assert (report["findings"][0]["what"], report["well"]) == ("GPUs", bool(gpus()))


@pytest.mark.slow
def test_inference_has_the_right_answer() -> None:
    finding = try_inference(Target(PROVIDERS["cpu"]), CACHE, print)
    assert finding.well, finding
    assert finding.found.endswith("on CPUExecutionProvider")


@pytest.mark.exhaustive
def test_the_chain_from_training_to_prediction_runs_on_the_cpu() -> None:
    findings = try_chain((), Target(PROVIDERS["cpu"]), CACHE, print)
    assert all(finding.well for finding in findings), findings
    steps = ["training on the CPU", "all-reduce on the CPU", "translation", "prediction with cpu"]
    assert [finding.what for finding in findings] == steps
    assert findings[1].found == "gloo with a world size of 2"


@pytest.mark.exhaustive
def test_the_chain_never_falls_back_to_the_cpu() -> None:
    training, all_reduce = try_chain((Path("/dev/null"),), Target(PROVIDERS["cpu"]), CACHE, print)
    for finding in training, all_reduce:
        assert not finding.well
        assert re.search("NVIDIA|CUDA|cuda", finding.found)


@pytest.mark.exhaustive
def test_the_built_in_trainer_never_falls_back_to_the_cpu() -> None:
    program = """
import os
os.environ |= {"SM_NUM_GPUS": "1", "CUDA_VISIBLE_DEVICES": ""}
import data, train
try:
    train._device()
except data.Refused as error:
    print(error)
"""
    said = workshop.run("uv:torch", "-c", program)
    assert "polyshare doctor --gpu" in said
    assert "NVIDIA" in said or "CUDA" in said
