"""The tests of registry/operations/governance/test_confirmation.py on the command line."""

import io
import json
import sys

import pytest

from harness.worlds.manual_job import ManualJob
from polyshare.cli import main
from polyshare.client import Client
from polyshare.errors import Conflict

FINDINGS = {"row_values": "rows: the training rows in model.onnx\nextremes: the lowest salary in scaler.pkl"}
BOTH = ["rows", "extremes"]
ACME = {"alice", "bob", "rita", "ada"}
EVERYBODY = {*ACME, "carol", "dave", ""}


def start(world, of_data="private", **more):
    data = world.dataset(name="data", visibility=of_data).id
    return world.model(data, name="m", translate=False, **more).id, ManualJob(world)


def finish(job, findings=FINDINGS):
    job.complete({"model.onnx": b"weights"}, metadata={"framework": "onnx", **findings})


def train(world, of_data="private", findings=FINDINGS, **more):
    model, job = start(world, of_data, **more)
    finish(job, findings)
    return model


def test_python_and_scripts_are_refused_and_a_terminal_asks(late, capsys, monkeypatch):
    with late.server.lock:
        model = train(late.world, visibility="public")
    assert main(["status", model]) == 0
    assert capsys.readouterr().out.count("because it contains the training rows") == 1
    with Client() as client:
        with pytest.raises(Conflict, match="the lowest salary"):
            client.share(model, "other")
        with pytest.raises(Conflict, match="the lowest salary"):
            client.set_visibility(model, "public")
        client.share(model, "third", reveal=BOTH)
    assert main(["share", model, "other"]) == 1
    assert main(["visibility", model, "organisation", "--reveal", "rows"]) == 1
    assert capsys.readouterr().err.count("--reveal rows --reveal extremes") == 2
    assert main(["share", model, "other", "--yes", "--json"]) == 0
    assert len(json.loads(capsys.readouterr().out)["grants"]) == 2

    for answer, readers in {"n": {"alice", "carol", "dave"}, "y": EVERYBODY}.items():
        monkeypatch.setattr(sys, "stdin", io.StringIO(answer + "\n"))
        for stream in (sys.stdin, sys.stderr):
            monkeypatch.setattr(stream, "isatty", lambda: True)
        main(["visibility", model, "public"])
        assert late.world.readers(model) == readers
