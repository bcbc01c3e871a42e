"""The README, the tutorials and most examples work as written, on one registry."""

import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import nbformat
import pandas as pd
import pytest
from nbclient import NotebookClient

from harness.documentation.manual import blocks
from harness.machines.machine import Machine
from harness.waiting import wait_until
from harness.worlds.served_model import served

ROOT = Path(__file__).parents[2]

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.fixture(scope="module")
def machine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    machine = Machine(tmp_path_factory.mktemp("user"))
    shutil.copytree(ROOT / "examples", machine.home / "examples")
    with machine.running():
        yield machine


def run(machine: Machine, *command: str, folder: str = ".") -> str:
    done = subprocess.run(
        command,
        cwd=machine.home / folder,
        env=machine.environ,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=800,
        check=False,
    )
    assert done.returncode == 0, done.stdout
    return done.stdout


def run_block(machine: Machine, language: str, text: str) -> str:
    return run(machine, *(("sh", "-euc") if language == "sh" else ("python", "-c")), text)


def test_the_readme_ends_with_a_prediction(machine: Machine) -> None:
    outputs = [run_block(machine, *block) for block in blocks("README.md")]
    assert "7 proven" in "".join(outputs)
    assert not re.findall(r"^(?:warning|notice).*", "".join(outputs), re.MULTILINE)
    *_, in_python, of_own_code, _ = outputs
    assert "'label': 2" in in_python
    assert re.search(r"LINE +LABEL.*\n2 +2\b", of_own_code)


def follow_tutorial(machine: Machine, page: str) -> tuple[str, dict]:
    """The output of a tutorial's steps, and the first prediction that its server gives."""
    *steps, (_, serve), (_, ask) = blocks(f"docs/tutorials/{page}")
    shown = "".join(run_block(machine, *step) for step in steps)
    arguments = serve.replace("--port 8000", "").split()[2:]
    with served(machine.environ, *arguments) as server:
        wait_until(lambda: server.http.get("/v2/health/ready").is_success)
        answer = run_block(machine, "sh", ask.replace("localhost:8000", f"--silent {server.url}"))
    return shown, json.loads(answer)["predictions"][0]


@pytest.mark.exhaustive
def test_a_plain_pytorch_script_is_served(machine: Machine) -> None:
    shown, answer = follow_tutorial(machine, "pytorch-to-server.md")
    assert "the model translates to ONNX" in shown
    assert shown.count("preprocessing: raw") == shown.count("answers: checked on 20 examples") == 3
    assert answer["label"] == 2


@pytest.mark.exhaustive
def test_the_forecaster_takes_readings_and_beats_the_previous_value(machine: Machine) -> None:
    shown, answer = follow_tutorial(machine, "sensor-to-server.md")
    assert re.search(r"preprocessing: raw.*checked on 50 examples", shown, re.DOTALL)
    assert "exact extremes" in str(machine.json("show", "local/next-hour"))
    readings, forecasts = (pd.read_csv(machine.home / name) for name in ("summer.csv", "forecasts.csv"))
    assert (answer["row"], answer["house"], answer["at"]) == (11, "north", "2025-06-01 05:00:00")
    (listed,) = machine.json("evaluations", "local/next-hour")["evaluations"]
    found = machine.json("evaluations", listed["id"])
    assert found["warnings"] == []
    for name, target in zip(("temperature", "humidity"), found["details"]["targets"], strict=True):
        true, predicted = readings[name][12:], forecasts[f"prediction_{name}"].to_numpy()[:-2]
        mae = target["scores"]["mae"]
        assert (target["name"], answer["prediction"][name]) == (name, pytest.approx(predicted[0]))
        assert (mae["value"], mae["previous"]) == pytest.approx(
            (abs(true - predicted).mean(), abs(true.diff(2)).mean())
        )
        assert mae["high"] < mae["previous"]


@pytest.mark.exhaustive
def test_the_tutorials_of_a_table_work_in_order(machine: Machine) -> None:
    shown, answer = follow_tutorial(machine, "csv-to-server.md")
    assert ("VERIFIED" in shown, "95% INTERVAL" in shown, answer["label"]) == (True, True, "Gentoo")

    invite, *steps = blocks("docs/tutorials/join-a-team.md")
    alice = Machine(machine.home, machine.home / "none", POLYSHARE_CONFIG=str(machine.home / "alice.json"))
    run_block(alice, "sh", run_block(machine, *invite))
    *_, ranking = (run_block(alice, *step) for step in steps)
    assert re.search(r"(?m)^[12] +local/species-forest@1", ranking)


@pytest.mark.parametrize(
    ("program", "verdict"),
    [
        pytest.param("sh quickstart.sh", "7 proven", marks=pytest.mark.exhaustive),  # much like the README's commands
        ("python quickstart.py", "bytes: verified"),
    ],
)
def test_a_quickstart_ends_with_a_verified_model(machine: Machine, program: str, verdict: str) -> None:
    assert verdict in run(machine, *program.split(), folder="examples")


@pytest.mark.exhaustive  # much like quickstart.py
def test_the_notebook_runs(machine: Machine) -> None:
    notebook = nbformat.read(ROOT / "examples/quickstart.ipynb", as_version=4)
    NotebookClient(notebook, timeout=600).execute(env=machine.environ, cwd=str(machine.home / "examples"))
    (report,) = (cell.outputs[0].data["text/html"] for cell in notebook.cells if "client.verify" in cell.source)
    assert report.count(">proven<") == 6
    assert ">verified<" in report


@pytest.mark.exhaustive
def test_own_training_code_is_trained_fetched_and_verified(machine: Machine) -> None:
    machine.polyshare("dataset", "add", "examples/digits", "--name", "digits")
    training = ("--image", "uv:sklearn", "--source", "examples/own_training", "--name", "own", "--follow")
    machine.polyshare("model", "add", "--dataset", "local/digits", *training, "--no-translate", timeout=600)
    assert "proven" in run(machine, "python", "fetch_and_verify.py", "local/own", "own", folder="examples")


@pytest.mark.exhaustive
def test_the_best_trial_of_a_search_gets_the_alias(machine: Machine) -> None:
    assert "local/tuned@best has" in run(machine, "python", "tune.py", "2", folder="examples")
    versions = machine.json("compare", "local/tuned@1", "local/tuned@2").values()
    scores = [facts["metric validation accuracy"] for facts in versions]
    (chosen,) = machine.json("compare", "local/tuned@best").values()
    assert chosen["metric validation accuracy"] == max(scores) > min(scores)


@pytest.mark.exhaustive
def test_a_recall_reaches_a_fleet_also_after_an_outage(machine: Machine) -> None:
    lines = run(machine, "python", "fleet.py", folder="examples").splitlines()
    assert lines[-3].split()[-3:] == ["stopped", "local/pump@1", "local/pump@2"]
    assert lines[-2].split()[-3:] == ["stopped", "local/pump@1", "stopped"]


@pytest.mark.exhaustive
def test_a_model_of_the_hub_is_fine_tuned_translated_and_verified(machine: Machine) -> None:
    shown = run(machine, "sh", "examples/text_classifier/run.sh")
    assert "base: imported model local/minilm@1" in shown
    assert re.search(r"origin_commit +[0-9a-f]{40}", shown)
    assert (machine.home / "sorter/model.onnx").is_file()
