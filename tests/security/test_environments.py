"""A job runs in the environment named in its record or waits for it, so new releases do not break queued jobs."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from harness.machines.machine import Machine
from harness.paths import CACHE, ROOT
from harness.samples.parcels import write
from harness.waiting import wait_until
from polyshare.runner.sandbox import environment, sources


@pytest.fixture
def release(tmp_path: Path) -> Path:
    """A copy of polyshare with editable environments. It has no archive of released ones to fall back on."""
    for name in ("shared", "functions"):
        shutil.copytree(ROOT / name, tmp_path / "release" / name, ignore=shutil.ignore_patterns("__pycache__"))
    (tmp_path / "release" / sources.RELEASED.relative_to(ROOT)).write_text("{}")
    return tmp_path / "release"


@pytest.fixture
def machine(release: Path, tmp_path: Path) -> Iterator[Machine]:
    cache = tmp_path / "environments"
    cache.mkdir()
    for installed in CACHE.glob("sklearn-*"):
        (cache / installed.name).symlink_to(installed)
    with Machine(tmp_path, PYTHONPATH=str(release / "shared"), POLYSHARE_ENVIRONMENTS=str(cache)).running() as machine:
        yield machine


@pytest.mark.exhaustive
def test_queued_training_waits_for_its_recorded_environment(machine: Machine, release: Path, tmp_path: Path) -> None:
    (tmp_path / "data.csv").write_text("a,b,kind\n" + "".join(f"{i},{i * i % 7},{i % 2}\n" for i in range(60)))
    dataset = machine.json("dataset", "add", str(tmp_path / "data.csv"))["id"]
    with machine.without("runner"):
        model = machine.json("model", "add", "--dataset", dataset, "--image", "uv:sklearn", "--no-translate")["id"]
        wait_until(lambda: machine.json("status", model)["position"] == 1)
        with (release / "shared/polyshare/toolkit/programs/trainers/sklearn/train.py").open("a") as program:
            program.write("# a comment\n")
        (tmp_path / "environments").rename(tmp_path / "aside")
    wait_until(lambda: "waiting" in [stage["stage"] for stage in machine.json("status", model)["stages"]])
    status = machine.json("status", model)
    assert (status["state"], status["attempt"]) == ("queued", 1)
    assert status["log_tail"].startswith("waiting: uv:sklearn@sha256:")
    assert "is of another release" in machine.polyshare("status", model).stdout
    shutil.copytree(tmp_path / "aside", tmp_path / "environments", symlinks=True, dirs_exist_ok=True)
    status = machine.json("status", model, "--follow")
    assert status["state"] == "trained", status["reason"]
    assert [stage["stage"] for stage in status["stages"]].count("waiting") == 1
    used = machine.json("show", model)["asset"]["request"]["request"]["environment"]
    assert used == environment.resolve_environment("uv:sklearn"), "as it was before the comment"


@pytest.mark.slow
def test_partner_gets_an_unknown_environment_from_the_registry(machine: Machine, release: Path, tmp_path: Path) -> None:
    own = release / "shared/environments/trainer-tiny"
    write(own, {"requirements.txt": "", "train.py": "open('/opt/ml/model/one', 'w').write('1')"})
    write(tmp_path, {"data.csv": "a\n1\n"})
    dataset = machine.json("dataset", "add", "data.csv", "--visibility=public")["id"]
    options = "--image=uv:tiny", "--visibility=public", "--no-translate", "--follow"
    model = machine.json("model", "add", "--dataset", dataset, *options)["id"]
    shutil.rmtree(own)  # an upgrade
    machine.polyshare("backup", "backup")
    assert any(b"/opt/ml/model/one" in path.read_bytes() for path in tmp_path.glob("backup/*/journal/*"))

    machine.polyshare("login", "--user", "pat", "--organisation", "partner", "--save", "pat.json")
    empty = {"POLYSHARE_CONFIG": "pat.json", "POLYSHARE_ENVIRONMENTS": str(tmp_path / "empty")}
    partner = Machine(tmp_path, tmp_path / "none", **empty)
    for _ in range(2):
        assert "pass --trust-environment" in partner.polyshare("reproduce", model, expect=2).stderr
    assert partner.json("reproduce", model, "--trust-environment")["found"]["outcome"] == "MATCH"
