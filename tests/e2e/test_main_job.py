"""The main job on a real stack. It is the only quick test with servers, sandboxes and installed environments."""

import json

import pytest

from harness.machines.machine import Machine
from harness.paths import ROOT


@pytest.fixture
def machine(tmp_path):
    with Machine(tmp_path).running() as started:
        yield started


@pytest.mark.timeout(900)  # the first run downloads three environments
def test_model_is_trained_translated_and_verified(machine):
    machine.polyshare("dataset", "add", str(ROOT / "examples/digits"), "--name", "digits")
    machine.polyshare(
        "model", "add", "--dataset", "local/digits", "--image", "uv:sklearn", "--name", "reader", "--follow"
    )
    translation = machine.json("translate", "local/reader", "--wait", timeout=600)

    for folder, reference in (("model", "local/reader"), ("onnx", translation["id"])):
        machine.polyshare("fetch", reference, "-o", folder)
        assert machine.json("verify", folder)["verdict"] == "verified"
    assert json.loads((machine.home / "onnx/certificate.json").read_bytes())["verdict"] == "agrees"

    (machine.home / "onnx/model.onnx").write_bytes(b"another model")
    assert "model.onnx" in machine.polyshare("verify", "onnx", expect=1).stdout
