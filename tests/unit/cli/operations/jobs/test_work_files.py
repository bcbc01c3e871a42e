"""The tests of registry/operations/jobs/test_work_files.py on the command line."""

from harness.worlds.manual_job import ManualJob
from polyshare.cli import main

ROWS = b"private rows"
MODEL = {"model.bin": b"weights"}
WORK = {"holdout.csv": ROWS, "model.bin": b"earlier weights"}


def start(world, **more):
    data = world.dataset(name="data", visibility="private").id
    return world.model(data, name="m", visibility="public", translate=False, **more).id, ManualJob(world)


def train(world, **more):
    model, job = start(world, **more)
    job.complete(MODEL, work=WORK)
    return model


def test_fetch_says_that_an_unfinished_training_has_no_files_yet(late, tmp_path, capsys):
    with late.server.lock:
        start(late.world)
    assert main(["fetch", "acme/m", "--part", "work", "-o", str(tmp_path / "out")]) != 0
    assert "no work files until its job ends" in capsys.readouterr().err


def test_fetch(late, tmp_path, capsys):
    with late.server.lock:
        train(late.world)
    assert main(["fetch", "acme/m", "--part", "work", "-o", str(tmp_path / "out")]) == 0
    assert {path.name: path.read_bytes() for path in (tmp_path / "out").iterdir()} == WORK
    assert main(["fetch", "acme/data", "--part", "work", "-o", str(tmp_path / "none")]) != 0
    assert "has no work files" in capsys.readouterr().err
