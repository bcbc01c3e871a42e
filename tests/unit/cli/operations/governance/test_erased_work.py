"""The tests of registry/operations/governance/test_erased_work.py on the command line."""

import pytest

from harness.worlds.manual_job import ManualJob
from harness.worlds.world import ADMIN, BOB, World
from polyshare.cli import main

MODEL = {"model.bin": b"weights"}
WORK = {"zebedee-7.csv": b"zebedee rows", "polyshare-examples.csv": b"zebedee examples", "same.bin": b"weights"}
CODE = {"source": {"train.py": b"1"}, "image": "uv:sklearn", "translate": False}


@pytest.fixture
def world(tmp_path):
    return world_in(tmp_path / "catalogue")


def world_in(path):
    """`check` has several threads, so its database must be a file."""
    return World(settings={"database": f"sqlite:///{path}"})


def add_data(world, name="data", **more):
    return world.dataset({"rows.csv": name.encode()}, name=name, **more).id


def start(world, data, **more):
    return world.model(data, **CODE, **more).id, ManualJob(world)


def train(world, data, work=WORK, **more):
    model, job = start(world, data, **more)
    job.complete(MODEL, work=work)
    return model


def test_erase_first_names_the_trainings_that_the_caller_can_read(late, capsys):
    with late.server.lock:
        world = late.world
        data = add_data(world)
        train(world, data, name="mine")
        train(world, data, {}, name="tidy")
        train(world, data, name="secret", caller=BOB, visibility="private")
        assert world.get("govern", f"/{data}/impact", ADMIN).work.trainings == ["acme/mine@1"]
    for option in (["--dry-run"], ["--yes", "wrong"]):
        main(["erase", data, *option])
        (line,) = (line for line in "".join(capsys.readouterr()).splitlines() if "work files" in line)
        assert line.endswith("acme/mine@1 and 1 more")
