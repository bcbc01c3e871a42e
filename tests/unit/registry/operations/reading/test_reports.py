"""A training's log and report have the readers of its data. Its state, progress and scores have those of the model."""

import msgspec
import pytest

from harness.clients.page_requests import get, tab
from harness.worlds.http_world import HttpWorld
from harness.worlds.manual_job import ManualJob
from harness.worlds.world import ADMIN, ANONYMOUS, BOB, Files
from polyshare.core.domain.log_tail import SEE_LOG
from polyshare.errors import Forbidden
from polyshare.registry.operations.reading.fetch_asset import read_file

LOG = '{"epoch": 3, "val_loss": 0.25, "salary": 71234}\n{"name": "zebedee", "loss": 71234}\n7: salary=71234\n'
PROGRESS = {"epoch": 3, "val_loss": 0.25}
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


@pytest.mark.parametrize("outsider", [ANONYMOUS, BOB, ADMIN])
def test_an_outsider_follows_the_progress_without_the_log(world, outsider):
    model, job = start(world, LOG.rpartition("7:")[0])
    for is_finished in (False, True):
        status = world.get("query_status", f"/{model}", outsider)
        assert (status.finished, status.metrics, status.log_tail, status.report) == (is_finished, PROGRESS, "", False)
        assert reveals(world.get("query_status", f"/{model}").log_tail)
        with pytest.raises(Forbidden, match="all its inputs can read its log"):
            world.get("fetch_asset", f"/{model}/log", outsider)
        assert reveals(world.get("fetch_asset", f"/{model}/log").data)
        if not is_finished:
            job.complete({"model.bin": b"1"}, REPORT, metadata={"metric_f1": 0.9})
    document = world.get("fetch_asset", f"/{model}", outsider)
    assert (document.report, document.to_row()["metric_f1"]) == ([], 0.9)
    for path in REPORT:
        with pytest.raises(Forbidden):
            world.post("fetch_asset", f"/{model}/urls", {"paths": [path], "part": "report"}, outsider)


def test_a_reader_of_the_data_gets_the_report_and_the_read_is_logged(world):
    model = train(world)
    world.govern("visibility", "acme/data", {"visibility": "organisation"})
    assert [file.path for file in world.get("fetch_asset", f"/{model}", BOB).report] == sorted(REPORT)
    assert read_file(world.ports, BOB, model, "saved/output/zebedee.csv", part="report", limit=9) == b"71234"
    world.post("fetch_asset", f"/{model}/urls", {"paths": ["run.log"], "part": "report"}, BOB)
    assert world.get("govern", f"/audit?asset={model}").entries[0].subject == "bob"


def test_an_outsider_gets_the_files_neither_by_resuming_nor_by_their_digests(world):
    model = train(world)
    with pytest.raises(Forbidden, match="all its inputs"):
        world.model(world.dataset({"own.csv": b"1"}, BOB).id, BOB, resume=model)
    guess = world.post("register_dataset", "/", {"files": Files({"guess": b"71234"}).listed()}, BOB)
    assert guess.missing == ["guess"]


def test_a_resumed_training_keeps_the_readers_of_the_earlier_data(world):
    resumed = world.model(world.dataset({"open.csv": b"1"}).id, resume=train(world), visibility="public").id
    ManualJob(world).complete({"model.bin": b"2"}, REPORT)
    with pytest.raises(Forbidden):
        world.get("fetch_asset", f"/{resumed}/log", BOB)


def test_only_readers_of_the_log_get_the_cause_of_a_failure(world):
    model, job = start(world, "KeyError: 'zebedee'\n")
    job.complete({}, outcome="failed", reason=f"it ended with exit code 1{SEE_LOG}")
    assert world.get("query_status", f"/{model}").reason == "it ended with exit code 1: KeyError: 'zebedee'"
    assert not reveals(world.get("query_status", f"/{model}", BOB))


def test_the_page_says_why_it_shows_no_log(tmp_path):
    http = HttpWorld(tmp_path)
    model = train(http.world)
    assert reveals(tab(http, model, "training").encode())
    seen = tab(http, model, "training", BOB) + tab(http, model, "files", BOB, part="report")
    assert not reveals(seen.encode())
    assert "need read access to all inputs" in seen
    assert get(http, f"/assets/{model}/files/run.log", BOB, query={"part": "report"}).status == 403
