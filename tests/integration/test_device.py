"""The tutorial for devices works as written, and the standalone file reaches only those who need it."""

import hashlib
import json
import re
import shutil
import subprocess

import numpy as np
import pandas as pd
import pytest

from harness.documentation.devices import download_jar, shell
from harness.documentation.manual import blocks
from harness.machines.machine import Machine
from harness.paths import ROOT
from harness.waiting import wait_until
from polyshare.runner.translation import model_search
from tests.translation.tables import device

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900), pytest.mark.filterwarnings("ignore:notice")]

TUTORIAL = "docs/tutorials/model-to-device.md"
TRAIN, PREPARE, UPDATE, PREDICT, PROMOTE, RECALL = (text for _, text in blocks(TUTORIAL))
PENGUINS = ROOT / "examples/penguins/2009.csv"


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    machine = Machine(tmp_path_factory.mktemp("user"))
    for folder in ("examples/device", "examples/penguins"):
        shutil.copytree(ROOT / folder, machine.home / folder, ignore=shutil.ignore_patterns("node_modules"))
    with machine.running():
        assert "standalone: agrees with the predictor on 224 real and" in shell(machine, TRAIN)
        machine.polyshare("fetch", "local/species@1", "--onnx", "-o", "onnx")
        yield machine


def answers_of(machine, model, rows=PENGUINS):
    (machine.home / "answers.csv").unlink(missing_ok=True)
    machine.polyshare("run", model, "--input", str(rows), "--output", "answers.csv")
    return pd.read_csv(machine.home / "answers.csv")


def test_file_gives_the_answers_of_run(machine):
    found = device.run(machine.home / "onnx/standalone.onnx", device.columns_of(PENGUINS.read_text()))
    expected = answers_of(machine, "local/species@1")
    assert found["label"].tolist() == expected["label"].tolist()
    np.testing.assert_allclose(found["probabilities"], expected.filter(like="probabilities"), 1e-5)
    device.check_in_oldest_runtime(machine.home / "onnx")
    assert answers_of(machine, "onnx/standalone.onnx")["label"].equals(expected["label"])
    stated = json.loads((machine.home / "onnx/certificate.json").read_text())["standalone"]["file"]["digest"]
    assert stated == f"sha256:{hashlib.sha256((machine.home / 'onnx/standalone.onnx').read_bytes()).hexdigest()}"


def test_imported_folder_keeps_its_columns_unless_its_model_was_changed(machine):
    machine.polyshare("model", "import", "onnx", "--name", "moved")
    machine.polyshare("translate", "local/moved", "--wait")
    pd.read_csv(PENGUINS).iloc[:, ::-1].to_csv(machine.home / "reversed.csv", index=False)
    rows = machine.home / "reversed.csv"
    with machine.client() as client:
        moved = client.load("local/moved").predict(rows).to_pandas()
        assert moved.equals(client.load("local/species@1").predict(rows).to_pandas())

    for described in ({"target": "species"}, {"columns": list("abcdefghi")}):
        found = model_search.find_model(machine.home / "onnx", described=described)
        assert (found.file, bool(found.certified)) == ("model.onnx", "target" in described)

    shutil.copytree(machine.home / "onnx", machine.home / "changed", ignore=shutil.ignore_patterns("polyshare.json"))
    shutil.copy(machine.home / "changed/standalone.onnx", machine.home / "changed/model.onnx")
    machine.polyshare("model", "import", "changed", "--name", "changed")
    refused = machine.polyshare("translate", "local/changed", "--wait", expect=1)
    assert "but not of this model.onnx" in refused.stdout + refused.stderr


@pytest.mark.parametrize(
    ("paths", "files"), [((), {"model.onnx", "certificate.json"}), (("standalone.onnx",), {"standalone.onnx"})]
)
def test_follower_downloads_the_file_only_if_it_is_named(machine, tmp_path, paths, files):
    command = ["polyshare", "fetch", "local/species@1", *paths, "--onnx", "--watch", "-o", tmp_path / "current"]
    with subprocess.Popen(command, env=machine.environ, stdout=subprocess.DEVNULL) as follower:
        try:
            wait_until((tmp_path / "current").exists)
            assert {path.name for path in (tmp_path / "current").iterdir()} == {*files, "polyshare.json"}
        finally:
            follower.terminate()


@pytest.mark.exhaustive
def test_certificate_says_why_a_wide_model_has_no_file(machine):
    pd.DataFrame(np.random.default_rng(0).normal(size=(40, 1026))).add_prefix("c").to_csv(
        machine.home / "wide.csv", index=False
    )
    machine.polyshare("dataset", "add", "wide.csv", "--name", "wide")
    training = ("model", "add", "--dataset", "local/wide", "--image", "uv:sklearn", "--name", "broad", "--follow")
    assert "standalone: none, because the model has over 1,024 columns" in machine.polyshare(*training).stdout
    assert len(answers_of(machine, "local/broad", "wide.csv")) == 40


def test_tutorial_shows_the_whole_program():
    program = (ROOT / "examples/device/predict.mjs").read_text()
    assert program in (ROOT / TUTORIAL).read_text()
    assert len(program.splitlines()) <= 10


@pytest.mark.exhaustive  # it installs 300 MB, and needs Java and Maven
def test_device_verifies_predicts_and_follows_its_alias(machine):
    folder = machine.home / "examples/device"
    row = '[{"island": "Biscoe", "bill_length_mm": 47.5, "bill_depth_mm": 14.2, "flipper_length_mm": 214, '
    (machine.home / "row.json").write_text(row + '"body_mass_g": null, "sex": "female"}]')
    expected = answers_of(machine, "local/species@1", "row.json").filter(like="probabilities").iloc[0].tolist()
    *_, updated, predicted, token = shell(machine, f"{PREPARE}{UPDATE}{PREDICT}echo $TOKEN").splitlines()
    assert (updated, predicted.split()[0]) == ("using local/species@1", "Gentoo")
    assert list(map(float, predicted.split()[1:])) == pytest.approx(expected, 1e-5)

    in_java = subprocess.check_output(["java", "-cp", download_jar(folder), "Predict.java"], cwd=folder, text=True)
    assert (in_java.split()[0], json.loads(re.search(r"\[.*", in_java)[0])) == ("Gentoo", pytest.approx(expected, 1e-5))

    environ = machine.environ | {"TOKEN": token}
    command = ["node", "update.mjs", machine.state["url"].removesuffix("/{function}"), "local/species@production"]
    with subprocess.Popen(
        [*command, "--follow"], cwd=folder, env=environ, stdout=subprocess.PIPE, text=True
    ) as follower:
        try:
            shell(machine, PROMOTE)
            assert follower.stdout.readline() == "using local/species@2\n"
            shell(machine, RECALL)
            assert follower.stdout.readline() == "the model is recalled\n"
            assert not (folder / "current").exists()
        finally:
            follower.terminate()

    machine.polyshare("alias", "set", "local/species@1", "production")
    trust = json.loads((folder / "trust.json").read_text())
    (folder / "trust.json").write_text(json.dumps(trust | {"registry": "0x" + "11" * 20}))
    refused = subprocess.run(command, cwd=folder, env=environ, capture_output=True, text=True)
    assert (refused.returncode, "is not verified" in refused.stderr, (folder / "current").exists()) == (1, True, False)
