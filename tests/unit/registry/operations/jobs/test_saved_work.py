"""The registry's part in keeping a training's work: cancelling, lost attempts, and resuming."""

from __future__ import annotations

import random
from base64 import b64encode
from hashlib import sha256

import pytest

from harness.worlds.world import ALICE, ANONYMOUS, BOB, World, file_json
from polyshare.core.disk.progress import Silent
from polyshare.core.domain.saved import LOST_ATTEMPT, RESUMED, RESUMED_WORK
from polyshare.errors import Conflict, Invalid, NotFound
from polyshare.registry.catalogue import logs
from polyshare.registry.operations.jobs.cancel import cancel
from polyshare.registry.operations.reading.log import log_piece
from polyshare.registry.operations.reading.status import status
from polyshare.registry.operations.recovery.check import CheckTally, check_registry
from polyshare.registry.operations.recovery.rebuild import rebuild
from polyshare.registry.ports import Bucket, Signed
from polyshare.runner.jobs.record import RunRecord

STEP = {"saved/checkpoints/step": b"seven"}


class Attempt:
    """The queued attempt, whose program runs."""

    def __init__(self, world, stage="running"):
        while world.deliver():
            pass
        self.world = world
        (self.job,) = world.runner.queue.values()
        self.document = self.post("start")
        self.post("progress", stage=stage)

    def post(self, what, **body):
        if what not in ("inputs", "outputs"):
            body["attempt"] = self.job.attempt
        return self.world.post("complete_job", f"/{self.job.id}/{what}", body, ANONYMOUS, token=self.job.token)

    def upload(self, files):
        for path, data in files.items():
            part = {"path": path, "size": len(data), "sha256": sha256(data).hexdigest()}
            (url,) = self.post("outputs", parts=[part]).urls
            assert self.world.store.request("PUT", Signed(url.url, url.headers), data) == 200
        return [file_json(path, data) for path, data in files.items()]

    def complete(self, outcome, files, report):
        run = RunRecord(self.job.id, self.job.attempt, "train", "test", inputs=self.document.inputs).statement([])
        self.post(
            "complete", outcome=outcome, reason="x", files=self.upload(files), report=self.upload(report), run=run
        )
        self.world.settle()

    def checkpoints(self):
        paths = [item["path"] for item in self.document.channels[RESUMED]]
        urls = self.post("inputs", files=[{"channel": RESUMED, "path": path} for path in paths]).urls
        return {
            path: self.world.store.read(Signed(url.url, url.headers))[1] for path, url in zip(paths, urls, strict=True)
        }

    def lose(self):
        self.world.runner.queue.clear()
        wait(self.world, 120)


def wait(world, seconds):
    world.clock.time += seconds
    world.sweep()


def report_of(world, model):
    return [file.path for file in world.get("fetch_asset", f"/{model}").report]


@pytest.fixture
def world(tmp_path):
    return World(settings={"database": f"sqlite:///{tmp_path}/catalogue.sqlite"})  # `check` uses several threads


@pytest.fixture
def dataset(world):
    return world.dataset().id


@pytest.fixture
def model(world, dataset):
    return world.model(dataset, name="long", visibility="private", translate=False).id


def test_saved_files_are_no_model_and_follow_its_access_and_erasure(world, dataset, model):
    before = list(world.store.list(Bucket.BLOBS))
    Attempt(world).complete("failed", {}, {"saved/model/m": b"weights"})
    assert f"polyshare fetch {model} --part report" in status(world.ports, ALICE, model).reason
    with pytest.raises(NotFound):
        world.post("fetch_asset", f"/{model}/urls", {"paths": ["saved/model/m"], "part": "report"}, BOB)
    with pytest.raises(Conflict, match="failed"):
        world.model(dataset, inputs={"base": model})
    with pytest.raises(Conflict, match="failed"):
        world.post("translate", "/", {"model": model})
    with pytest.raises(Conflict, match="no checkpoints"):
        world.model(dataset, resume=model)
    assert check_registry(world.ports, CheckTally(), Silent()) == []
    world.lose_database()
    rebuild(world.ports)
    assert report_of(world, model) == ["saved/model/m"]
    world.govern("erase", model, {"confirm": model})
    assert list(world.store.list(Bucket.BLOBS)) == before


def test_a_cancelled_training_is_told_to_stop_and_never_becomes_a_model(world, model):
    attempt = Attempt(world)
    assert attempt.post("progress", stage="running") is None
    for _ in range(2):
        cancel(world.ports, ALICE, model)
    assert attempt.post("progress", stage="running").stop
    attempt.complete("trained", {"m": b"finished just then"}, STEP)
    found = status(world.ports, ALICE, model)
    assert (found.state, found.reason.partition(". ")[0]) == ("failed", "cancelled by alice")
    assert report_of(world, model) == ["saved/checkpoints/step", "saved/model/m"]
    assert [stage for stage in world.stages_of(model) if stage in ("running", "stopping")] == ["running", "stopping"]


def test_a_cancelled_training_that_does_not_stop_is_ended(world, model):
    attempt = Attempt(world)
    cancel(world.ports, ALICE, model)
    for state in ("running", "failed"):
        attempt.post("progress", stage="running")
        wait(world, 400)
        assert status(world.ports, ALICE, model).state == state
    assert status(world.ports, ALICE, model).reason == "cancelled by alice"
    assert not world.runner.queue


def test_a_cancelled_training_that_keeps_reporting_is_ended(world, model):
    attempt = Attempt(world)
    cancel(world.ports, ALICE, model)
    world.clock.time += 700
    attempt.post("progress", stage="running")
    wait(world, 1)
    assert status(world.ports, ALICE, model).state == "failed"


@pytest.mark.parametrize(("stage", "is_reason"), [("waiting", True), ("running", False)])
def test_lost_job_gives_its_log_as_the_reason_only_if_it_waited(world, model, stage, is_reason):
    for _ in range(3):
        attempt = Attempt(world)
        attempt.post("progress", stage=stage, log_tail="waiting: for a node\n")
        attempt.lose()
    reason = status(world.ports, ALICE, model).reason
    assert "lost this job 3 times" in reason
    assert ("(waiting: for a node)" in reason) == is_reason


def test_the_checkpoints_of_a_lost_attempt_reach_the_next_ones_and_the_report(world, model):
    first = Attempt(world)
    with pytest.raises(Invalid, match="saved/checkpoints/"):
        first.post("checkpoints", files=first.upload({"other": b"1"}))
    first.post("checkpoints", files=first.upload(STEP))
    first.lose()
    for _ in range(3):
        attempt = Attempt(world)
        assert (attempt.document.resumed_from, attempt.checkpoints()) == (LOST_ATTEMPT, STEP)
        attempt.lose()
    assert "lost this job 4 times" in status(world.ports, ALICE, model).reason
    assert report_of(world, model) == list(STEP)
    assert check_registry(world.ports, CheckTally(), Silent()) == []


@pytest.mark.parametrize("stage", ["interrupted", "running", "publishing"])
def test_a_training_waits_a_day_for_the_volume_with_its_checkpoints(world, model, stage):
    attempt = Attempt(world)
    attempt.post("progress", stage=stage)
    world.runner.start(attempt.job)
    world.runner.volume_problem = "1 node(s) were unschedulable"
    wait(world, 23 * 3600)
    waiting = status(world.ports, ALICE, model)
    assert waiting.attempt == 1
    assert "1 node(s) were unschedulable" in waiting.log_tail
    assert f"deletes the workflow {attempt.job.id}-1" in waiting.log_tail
    wait(world, 2 * 3600)
    assert status(world.ports, ALICE, model).attempt == 2


@pytest.mark.parametrize(("problem", "attempts"), [("no node", 2), ("", 1)])
def test_a_job_without_checkpoints_waits_ten_minutes_for_its_volume(world, model, problem, attempts):
    attempt = Attempt(world, stage="fetching")
    world.runner.start(attempt.job)
    world.runner.volume_problem = problem
    wait(world, 400)
    assert status(world.ports, ALICE, model).attempt == 1
    wait(world, 400)
    assert status(world.ports, ALICE, model).attempt == attempts


def test_a_new_training_resumes_from_a_failed_one(world, dataset, model):
    attempt = Attempt(world)
    with pytest.raises(Conflict, match="when it has ended"):
        world.model(dataset, resume=model)
    attempt.complete("failed", {}, {**STEP, "saved/model/m": b"1"})
    with pytest.raises(NotFound):
        world.model(dataset, BOB, resume=model)
    with pytest.raises(Invalid, match="only a training"):
        world.model(dataset, resume=dataset)
    resumed = world.model(dataset, name="long", resume="acme/long", translate=False).id
    attempt = Attempt(world)
    assert (attempt.document.resumed_from, attempt.checkpoints()) == (model, STEP)
    attempt.complete("trained", {"m": b"2"}, STEP)
    assert world.get("fetch_asset", f"/{resumed}").lineage[0].roles == ["dataset", RESUMED]
    assert check_registry(world.ports, CheckTally(), Silent()) == [], "a failed ancestor refutes nothing"
    world.model(dataset, name="long", parameters={"fail": "later"})
    world.settle()
    with pytest.raises(Invalid, match="acme/long@3 or acme/long@2"):
        world.model(dataset, resume="acme/long")


def test_an_attempt_that_advanced_does_not_count(world, model):
    steps = [b"1", b"2", b"3", b"4", b"4", b"4", b"4"]
    for number, step in enumerate(steps):
        attempt = Attempt(world)
        assert (RESUMED_WORK in attempt.document.channels) == (number > 0)
        attempt.post("checkpoints", files=[], work=attempt.upload({"last.pt": step, "a.log": b"try %d" % number}))
        attempt.lose()
    assert "lost this job 7 times" in status(world.ports, ALICE, model).reason
    assert [file.path for file in world.get("fetch_asset", f"/{model}/work").files] == ["last.pt", "a.log"]


def test_the_log_grows_across_attempts_and_repeated_requests_until_its_erasure(world, model):
    chance, log = random.Random(1), b"".join(b"line %d\n" % number for number in range(300))
    for limit in (1000, len(log)):
        attempt = Attempt(world)
        size = attempt.post("log", start=0).size
        while size < limit:
            start = max(0, size - chance.choice([0, 0, 70]))
            size = attempt.post("log", start=start, data=b64encode(log[start : start + 200]).decode()).size
            position = chance.randrange(size + 5)
            assert log_piece(world.ports, ALICE, model, position).data == log[position:size]
        attempt.lose()
    cancel(world.ports, ALICE, model)
    world.settle()
    assert log_piece(world.ports, ALICE, model, 0).data == log
    world.govern("erase", model, {"confirm": model})
    with world.ports.catalogue.reading() as connection:
        assert logs.end_of(connection, model) == (0, "")
