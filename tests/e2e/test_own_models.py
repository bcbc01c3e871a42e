"""The example of an anomaly detector goes the whole way, as its script is written."""

import csv
import subprocess

import pytest

from harness.paths import ROOT

pytestmark = [pytest.mark.exhaustive, pytest.mark.timeout(900)]


def run_example(stack, name, folder):
    command = ["sh", str(ROOT / "examples" / name / "run.sh")]
    done = subprocess.run(command, cwd=folder, env=stack.environ, capture_output=True, text=True, timeout=800)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "verdict: agrees\n" in done.stdout + done.stderr


def column(path, name):
    with path.open() as file:
        return [float(row[name]) for row in csv.DictReader(file)]


def test_the_anomaly_detectors_scores_are_those_of_its_predictions(stack, tmp_path):
    run_example(stack, "anomaly_detector", tmp_path)
    rows = list(
        zip(column(tmp_path / "inspected.csv", "fault"), column(tmp_path / "flagged.csv", "label"), strict=True)
    )
    (ranking,) = stack.json("leaderboard", "local/pump-inspected", "--sort", "recall:1")["rankings"]
    scores = {name: score["value"] for name, score in ranking["places"][0]["scores"].items()}
    assert scores["accuracy"] == pytest.approx((rows.count((1, -1)) + rows.count((0, 1))) / len(rows))
    assert scores["recall:1"] == pytest.approx(rows.count((1, -1)) / (rows.count((1, -1)) + rows.count((1, 1))))
    assert scores["roc_auc"] > 0.9
