"""A registry and the manual of release 0.9.0 keep working with this release."""

import json
import re
import shutil
import subprocess

import pandas as pd
import pytest

from harness.documentation import devices, retraining
from harness.documentation.manual import blocks
from harness.machines import releases
from harness.machines.machine import Machine
from harness.paths import ROOT
from harness.waiting import wait_until
from harness.worlds.served_model import served
from tests.releases import registries

pytestmark = [pytest.mark.slow, pytest.mark.exhaustive, pytest.mark.timeout(1800)]

RELEASE = releases.RELEASES[9]
PENGUINS = ROOT / "examples/penguins"
CHINSTRAP = {"island": "Dream", "bill_length_mm": 50.2, "bill_depth_mm": 18.7, "flipper_length_mm": 198}
CHINSTRAP |= {"body_mass_g": 3775, "sex": "female"}


def fill(old):
    """A model that knows no chinstraps is in production, and a rule waits for better data."""
    penguins = pd.read_csv(PENGUINS / "2007-2008.csv")
    penguins[penguins.species != "Chinstrap"].to_csv(old.home / "survey.csv", index=False)
    meters = pd.DataFrame({"power": [f"{number} mW" for number in range(60)], "is_high": [0] * 30 + [1] * 30})
    meters.to_csv(old.home / "meters.csv", index=False)
    commands = (
        "dataset add survey.csv --name survey --visibility private",
        f"dataset add {PENGUINS / '2009.csv'} --name holdout",
        "dataset add meters.csv --name meters",
        "model add --dataset local/survey --image uv:sklearn --name penguin --param target=species --follow",
        "model add --dataset local/meters --image uv:sklearn --name meter --param target=is_high --follow",
        "translate local/penguin --wait",
        "translate local/meter --wait",
        "alias set local/penguin@1 production",
        "share local/penguin@production partner",
        "alias require local/penguin@production --dataset local/holdout --no-worse accuracy",
        "alias retrain local/penguin@production --dataset local/survey",
        "login --user pat --organisation partner --save partner.json",
    )
    for command in commands:
        old.polyshare(*command.split())


def answer_of(server):
    wait_until(lambda: server.http.get("/v2/health/ready").is_success)
    found = server.http.post("/predict", json=[CHINSTRAP]).raise_for_status().json()
    return found["model"], found["predictions"][0]["label"]


def test_after_the_upgrade_the_follower_serves_and_the_rule_goes_on(tmp_path):
    old, new = Machine(tmp_path, **releases.environ(RELEASE)), Machine(tmp_path)
    partner = {"POLYSHARE_CONFIG": str(tmp_path / "partner.json")}
    try:
        old.up()
        fill(old)
        device = {"POLYSHARE_TOKEN": old.json("token", "create", "device", "--role", "reader")["token"]}
        names = registries.listed_names(old)
        with served(old.environ | partner, "local/penguin@production") as follower:
            before = answer_of(follower)
            old.polyshare("down")
            new.up()
            assert answer_of(follower) == before
            assert registries.listed_names(new) == names
            assert {"holdout", "survey"} & set(registries.listed_names(new, **device)) == {"holdout"}

            checked = new.json("check")
            assert (checked["damage"], checked["stopped_rules"]) == ([], {})
            (suspect,) = checked["suspect"]
            assert suspect["model"] == "local/meter@1"
            assert [problem["remedy"] for problem in suspect["problems"]] == ["train it again", "translate it again"]

            new.polyshare("dataset", "add", str(PENGUINS / "2007-2008.csv"), "--name", "survey")
            wait_until(lambda: answer_of(follower) == ("local/penguin@2", "Chinstrap"), 600)

        new.polyshare("model", "add", "--like", "local/meter", "--image", "uv:sklearn", "--name", "meter", "--follow")
        new.polyshare("translate", "local/meter@2", "--wait")
        new.polyshare("revoke", "local/survey@1", "--reason", "incomplete")
        checked = new.json("check")
        assert [suspect["model"] for suspect in checked["suspect"]] == ["local/meter@1"]
        assert "--resume" in checked["stopped_rules"]["local/penguin@production"]
    finally:
        new.discard()


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    machine = Machine(tmp_path_factory.mktemp("user"))
    shutil.copytree(releases.checkout(RELEASE) / "examples", machine.home / "examples")
    with machine.running():
        yield machine


def run_block(machine, language, text):
    command = ["sh", "-euc", text] if language == "sh" else ["python", "-c", text]
    done = subprocess.run(command, cwd=machine.home, env=machine.environ, capture_output=True, text=True, check=False)
    assert done.returncode == 0, text + done.stdout + done.stderr
    return done.stdout


def steps_of(page):
    return blocks(str(releases.checkout(RELEASE) / page))


def test_its_readme_works(machine):
    assert "'label': 2" in "".join(run_block(machine, *step) for step in steps_of("README.md"))


@pytest.mark.parametrize("data", ["csv", "pytorch", "sensor"])
def test_its_tutorial_ends_with_a_prediction(machine, data):
    *steps, (_, serve), (_, ask) = steps_of(f"docs/tutorials/{data}-to-server.md")
    for step in steps:
        run_block(machine, *step)
    with served(machine.environ, *serve.replace("--port 8000", "").split()[2:]) as server:
        wait_until(lambda: server.http.get("/v2/health/ready").is_success)
        assert json.loads(run_block(machine, "sh", ask.replace("localhost:8000", server.url)))["predictions"]
    if data == "csv":  # the next tutorial builds on this one
        invite, *steps = steps_of("docs/tutorials/join-a-team.md")
        alice = Machine(machine.home, machine.home / "none", POLYSHARE_CONFIG=str(machine.home / "alice.json"))
        run_block(alice, "sh", run_block(machine, *invite))
        assert "local/species-forest@1" in [run_block(alice, *step) for step in steps][-1]


@pytest.mark.skipif(shutil.which("aws") is None, reason="there is no aws command here")
def test_its_tutorial_of_retraining_works(machine):
    page = releases.checkout(RELEASE) / "docs/tutorials/bucket-to-fleet.md"
    assert "not good enough" in retraining.follow_tutorial(machine, page=str(page))


def test_its_tutorial_for_devices_works(tmp_path):
    machine = Machine(tmp_path)
    shutil.copytree(
        releases.checkout(RELEASE), tmp_path, dirs_exist_ok=True
    )  # its example imports the verifier's source
    with machine.running():
        steps = [text for _, text in steps_of("docs/tutorials/model-to-device.md")]
        assert re.search("Adelie|Gentoo|Chinstrap", devices.shell(machine, "".join(steps[:4])))
