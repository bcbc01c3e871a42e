"""The tutorial for cameras works as written, and its file gives the answers of `run` in Node and in Java."""

import json
import re
import subprocess

import pandas as pd
import pytest
from PIL import Image

from harness.documentation.devices import download_jar, shell
from harness.documentation.manual import blocks
from harness.machines.machine import Machine
from harness.paths import ROOT
from harness.waiting import wait_until

pytestmark = pytest.mark.timeout(1800)

TUTORIAL = "docs/tutorials/photos-to-camera.md"
TRAIN, TRANSLATE, FETCH, CLASSIFY = (text for _, text in blocks(TUTORIAL))


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    machine = Machine(tmp_path_factory.mktemp("user"), POLYSHARE_SWEEP_SECONDS="1")
    (machine.home / "examples").symlink_to(ROOT / "examples")
    with machine.running():
        assert "standalone: agrees with the predictor on 30 real and" in shell(machine, TRAIN + TRANSLATE)
        yield machine


def test_tutorial_shows_the_whole_program():
    program = (ROOT / "examples/device/classify.mjs").read_text()
    assert program in (ROOT / TUTORIAL).read_text()
    assert len(program.partition("toBuffer")[2].splitlines()) <= 10


@pytest.mark.exhaustive  # it installs 300 MB, and needs Java and Maven
def test_devices_answer_a_frame_of_another_size(machine):
    lines = shell(machine, FETCH + CLASSIFY).splitlines()
    assert (lines[-2], lines[-1].split()[0]) == ("using local/inspector@1", "rusty")

    camera = machine.home / "camera"
    Image.open(machine.home / "photos/broken/00.png").resize((1280, 720)).save(camera / "frame.jpg")
    machine.polyshare("run", "local/inspector@production", "--input", "camera/frame.jpg", "--output", "answers.csv")
    answers = pd.read_csv(machine.home / "answers.csv")
    expected = answers["label"][0], pytest.approx(answers.filter(like="output").iloc[0].tolist(), abs=0.05)
    for command in (["node", "classify.mjs"], ["java", "-cp", download_jar(camera), "Classify.java"]):
        label, *shares = re.findall(r"[\w.-]+", subprocess.check_output([*command, "frame.jpg"], cwd=camera, text=True))
        assert (label, list(map(float, shares))) == expected


@pytest.mark.exhaustive
def test_a_rule_keeps_the_alias_on_int8(machine):
    shell(machine, "python3 examples/camera/make_photos.py holdout 1; python3 examples/camera/make_photos.py later 2")
    with machine.client() as client:
        client.add_dataset(machine.home / "holdout", name="holdout")
        client.require("local/inspector@production", "local/holdout", where=["accuracy>0.6"])
        client.retrain("local/inspector@production", "local/washers")
        client.add_dataset(machine.home / "later", name="washers")

        def outcomes():
            return [
                one.outcome for one in client.aliases("local/inspector").rules[0].rounds if one.outcome != "running"
            ]

        wait_until(outcomes, 900)
        assert outcomes() == ["promoted"]
    machine.polyshare("fetch", "local/inspector@production", "--onnx", "-o", "served")
    certificate = json.loads((machine.home / "served/certificate.json").read_text())
    assert (certificate["reduction"]["dtype"], certificate["reduction"]["max_loss"]) == ("int8", 0.05)
    assert (machine.home / "served/standalone.onnx").exists()
