"""The examples of an anomaly detector and a forecaster go the whole way, as their scripts are written."""

import csv
import itertools
import subprocess

import pytest

from tests.support.paths import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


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


def test_the_forecaster_names_its_targets_and_beats_the_previous_value(stack, tmp_path):
    run_example(stack, "forecaster", tmp_path)
    (listed,) = stack.json("evaluations", "local/next-hour")["evaluations"]
    found = stack.json("evaluations", listed["id"])
    assert ([one["name"] for one in found["details"]["targets"]], found["warnings"]) == (
        ["temperature", "humidity"],
        [],
    )
    for target in found["details"]["targets"]:
        true = column(tmp_path / "summer.csv", target["name"])
        predicted = column(tmp_path / "forecasts.csv", f"prediction_{target['name']}")
        errors = [abs(one - other) for one, other in zip(true, predicted, strict=True)]
        steps = [abs(one - other) for one, other in itertools.pairwise(true)]
        mae = target["scores"]["mae"]
        assert (mae["value"], mae["previous"]) == pytest.approx((sum(errors) / len(errors), sum(steps) / len(steps)))
        assert mae["high"] < mae["previous"]
