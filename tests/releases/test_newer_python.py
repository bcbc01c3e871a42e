"""A PyTorch model that a release stored translates after an upgrade of polyshare and of Python."""

import subprocess

import pandas as pd
import pytest

from harness.machines import releases
from harness.machines.machine import Machine
from harness.paths import ROOT

NEWEST = ".make/newest-python"
DIGITS = ROOT / "examples/digits/train"


@pytest.mark.exhaustive
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("number", [number for number in releases.RELEASES if number >= 6])
def test_observed_network_translates_with_another_python(tmp_path, number):
    subprocess.run(["make", "-C", ROOT, f"{NEWEST}/ready"], check=True)
    old = Machine(tmp_path, **releases.environ(releases.RELEASES[number]))
    new = Machine(tmp_path, prefix=[str(ROOT / NEWEST / "venv/bin/python")])
    try:
        old.up()
        old.polyshare("dataset", "add", str(DIGITS), "--name", "digits")
        options = f"--dataset local/digits --image uv:torch --source {ROOT}/examples/pytorch --name net --no-translate"
        table = "/opt/ml/input/data/train/digits.csv"
        old.polyshare("model", "add", *options.split(), "--follow", "--", table, timeout=900)
        old.clean()
        new.up()
        new.polyshare("translate", "local/net", "--wait", timeout=900)
        new.polyshare("run", "local/net", "--input", str(DIGITS), "-o", "answers.csv")
    finally:
        new.discard()
    scores = pd.read_csv(tmp_path / "answers.csv").iloc[:, -10:].to_numpy()
    assert (scores.argmax(1) == pd.read_csv(DIGITS / "digits.csv").iloc[:, -1]).mean() > 0.9
