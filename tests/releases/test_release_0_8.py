"""The models, the follower and the manual of release 0.8.0, whose defaults this release has changed."""

import json
import shutil
import subprocess

import pytest

from harness.documentation.manual import blocks
from harness.machines import releases
from harness.machines.machine import Machine
from harness.waiting import wait_until
from harness.worlds.served_model import served
from tests.releases import registries

pytestmark = [pytest.mark.slow, pytest.mark.exhaustive, pytest.mark.timeout(1800)]

RELEASE = releases.RELEASES[8]
HOUSE = [{"area": 100.0, "age": 20.0, "town": "Třebíč"}]
PROBLEMS = {
    "logarithm": ("computed from 'price'", True),
    "prepared": ("prepared values", True),
    "recalled": ("revoked", True),
    "encoder": ("the model refuses", False),
    "boosted": ("may ignore arguments", False),
    "guessed": ("guessed the character set", False),
    "copy": ("by position", False),
}


def answer_of(server):
    wait_until(lambda: server.http.get("/v2/health/ready").is_success)
    return server.http.post("/predict", json=HOUSE).raise_for_status().json()["predictions"]


def suspects(machine):
    return {
        found["aliases"][0].split("/")[1].removesuffix("@production"): found
        for found in machine.json("check")["suspect"]
    }


def test_right_model_keeps_serving_and_one_check_lists_the_others(tmp_path):
    old, new = Machine(tmp_path, **releases.environ(RELEASE)), Machine(tmp_path)
    try:
        old.up()
        registries.run(old, registries.PROGRAMS / "fill_models.py")
        old.polyshare("login", "--user", "pat", "--organisation", "partner", "--save", "partner.json")
        device = {"POLYSHARE_TOKEN": (tmp_path / "device.token").read_text()}
        with served(old.environ | device, "local/right@production") as follower:
            before = answer_of(follower)
            old.polyshare("down")
            new.up()
            assert answer_of(follower) == before
        for reader in (device, {"POLYSHARE_CONFIG": str(tmp_path / "partner.json")}):
            with served(new.environ | reader, "local/right@production") as follower:
                assert answer_of(follower) == before
        assert "private" not in registries.listed_names(new, **device)

        checked = new.json("check")
        assert (checked["damage"], [found["model"] for found in checked["exposed"]]) == ([], ["local/right@1"])
        found = suspects(new)
        assert found.keys() == PROBLEMS.keys()
        for name, (words, is_refused) in PROBLEMS.items():
            (problem,) = found[name]["problems"]
            assert (words in problem["found"], problem["refused"]) == (True, is_refused), problem
        assert "local/copy@1 (local/copy@production) of " in new.polyshare("check").stdout

        for name in ("encoder", "copy"):
            new.polyshare("translate", f"local/{name}", "--wait")
        new.polyshare("translate", "local/logarithm", "--own-outputs", "--wait")
        assert suspects(new).keys() == PROBLEMS.keys() - {"encoder", "copy", "logarithm"}

        assert "model add --like" in found["boosted"]["problems"][0]["remedy"]
        new.polyshare("model", "add", "--like", "local/boosted", "--name", "boosted", "--follow")
        new.polyshare("translate", "local/boosted@2", "--wait")
        new.polyshare("alias", "set", "local/boosted@2", "production")
        assert "local/boosted@2" not in [suspect["model"] for suspect in new.json("check")["suspect"]]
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
