"""The models and the follower of release 0.8.0, whose defaults later releases have changed."""

import pytest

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
