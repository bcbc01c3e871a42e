"""The tests of registry/operations/reading/test_reports.py on the command line."""

import msgspec
import pytest

from harness.worlds.manual_job import ManualJob
from harness.worlds.world import ALICE, BOB
from polyshare.cli import main
from polyshare.client import Client
from polyshare.errors import Forbidden
from polyshare.registry.operations.reading.archive import proven_archive

LOG = '{"epoch": 3, "val_loss": 0.25, "salary": 71234}\n{"name": "zebedee", "loss": 71234}\n7: salary=71234\n'
REPORT = {"run.log": LOG.encode(), "saved/output/zebedee.csv": b"71234", "saved/checkpoints/last.pt": b"71234"}


def start(world, log=LOG):
    data = world.dataset(name="data", visibility="private").id
    model = world.model(data, name="m", visibility="public", translate=False).id
    job = ManualJob(world)
    job._post("progress", attempt=1, stage="running", log_tail=log)
    job._post("log", attempt=1, start=0, data=log.encode(), mark="")
    return model, job


def train(world):
    model, job = start(world)
    job.complete({"model.bin": b"1"}, REPORT, metadata={"metric_f1": 0.9})
    return model


def reveals(answer):
    data = answer if isinstance(answer, bytes) else msgspec.json.encode(answer)
    return b"zebedee" in data or b"71234" in data


def test_what_the_owner_passes_on_names_no_file_of_the_report(late, tmp_path):
    with late.server.lock:
        model = train(late.world)
        archive = b"".join(proven_archive(late.world.ports, ALICE, model)[2])
    assert main(["fetch", model, "-o", str(tmp_path / "m")]) == 0
    assert main(["prove", model, "-o", str(tmp_path / "m.proof")]) == 0
    for data in (archive, (tmp_path / "m/polyshare.json").read_bytes(), (tmp_path / "m.proof").read_bytes()):
        assert b"model.bin" in data
        assert not reveals(data.replace(b"71234", b""))  # digests can have these digits
    assert main(["verify", str(tmp_path / "m")]) == 0
    with Client() as owner, late.server.client(BOB) as colleague:
        assert owner.log(model) == LOG
        with pytest.raises(Forbidden):
            colleague.log(model)
