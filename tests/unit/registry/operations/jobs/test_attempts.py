"""A job's queue, token, attempts and inputs."""

from __future__ import annotations

from hashlib import sha256

import pytest
import sqlalchemy as sa

from harness.worlds.world import ALICE, ANONYMOUS, World, file_json, unavailable
from polyshare.errors import (
    Conflict,
    Forbidden,
    Invalid,
    Unauthenticated,
)
from polyshare.registry.catalogue.tables import assets, jobs, multiparts
from polyshare.registry.operations.jobs.requests import channels_of
from polyshare.registry.operations.reading.status import status
from polyshare.registry.ports import Bucket, Signed


def test_job_requires_its_token_and_completes_once(world: World) -> None:
    world.model(world.dataset().id, translate=False)
    while world.deliver():
        pass
    (job,) = world.runner.queue.values()
    with pytest.raises(Unauthenticated):
        world.post("complete_job", f"/{job.id}/start", {"attempt": 1}, ANONYMOUS, token="forged")
    failed = {"attempt": 1, "outcome": "failed", "reason": "by hand", "run": {}}
    for _ in range(2):
        world.post("complete_job", f"/{job.id}/complete", failed, ANONYMOUS, token=job.token)
    with pytest.raises(Forbidden, match="different result"):
        world.post("complete_job", f"/{job.id}/complete", {**failed, "reason": "x"}, ANONYMOUS, token=job.token)
    with pytest.raises(Conflict):
        world.post("complete_job", f"/{job.id}/start", {"attempt": 1}, ANONYMOUS, token=job.token)


def test_new_attempt_fences_the_previous_one_and_tokens_expire(world: World) -> None:
    world.model(world.dataset().id, translate=False)
    while world.deliver():
        pass
    (first,) = world.runner.queue.values()
    world.runner.queue.clear()
    world.clock.time += 120
    world.sweep()
    (second,) = world.runner.queue.values()
    assert second.attempt == 2
    with pytest.raises((Unauthenticated, Conflict)):
        world.post("complete_job", f"/{first.id}/start", {"attempt": 1}, ANONYMOUS, token=first.token)
    world.clock.time = second.deadline + 1
    with pytest.raises(Unauthenticated, match="expired"):
        world.post("complete_job", f"/{second.id}/start", {"attempt": 2}, ANONYMOUS, token=second.token)


def test_outputs_of_lost_and_failed_attempts_are_deleted(world: World) -> None:
    world.model(world.dataset().id, translate=False)
    inputs = list(world.store.list(Bucket.BLOBS))
    parts = [{"path": "model.bin", "size": size, "sha256": sha256(b"x").hexdigest()} for size in (1, 20_000_000)]
    for _ in range(2):
        world.clock.time += 120  # the first attempt was lost
        world.sweep()
        world.deliver()
        (job,) = world.runner.queue.values()
        world.runner.queue.clear()
        answer = world.post("complete_job", f"/{job.id}/outputs", {"parts": parts}, ANONYMOUS, token=job.token)
        for url in answer.urls:
            assert world.store.request("PUT", Signed(url.url, url.headers), b"x") == 200
    failed = {"attempt": job.attempt, "outcome": "failed", "reason": "by hand", "run": {}}
    world.post("complete_job", f"/{job.id}/complete", failed, ANONYMOUS, token=job.token)
    assert job.attempt == 2
    assert list(world.store.list(Bucket.BLOBS)) == inputs
    assert world.rows(sa.select(multiparts)) == []


def test_job_waits_while_the_runner_accepts_none(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    dataset = world.dataset()
    world.settle()
    model = world.model(dataset.id, translate=False)
    with monkeypatch.context() as patch:
        patch.setattr(world.runner, "submit", unavailable)
        for _ in range(5):
            world.clock.time += 120
            world.sweep()
    assert status(world.ports, ALICE, model.id).state == "queued"
    world.settle(sweeps=1)
    found = status(world.ports, ALICE, model.id)
    assert (found.state, found.attempt) == ("trained", 1)
    assert [stage.stage for stage in found.stages].count("queued") == 1


def test_result_without_verified_inputs_is_refused(world: World) -> None:
    world.model(world.dataset().id, translate=False)
    while world.deliver():
        pass
    (job,) = world.runner.queue.values()
    world.post("complete_job", f"/{job.id}/start", {"attempt": 1}, ANONYMOUS, token=job.token)
    done = {"attempt": 1, "outcome": "trained", "files": [file_json("model.bin", b"x")], "run": {}}
    with pytest.raises(Invalid, match="inputs"):
        world.post("complete_job", f"/{job.id}/complete", done, ANONYMOUS, token=job.token)


def test_status_of_a_queued_job_includes_its_position(world: World) -> None:
    dataset = world.dataset()
    models = [world.model(dataset.id, translate=False).id for _ in range(2)]
    assert status(world.ports, ALICE, models[0]).position is None
    while world.deliver():
        pass
    assert {status(world.ports, ALICE, model).position for model in models} == {1, 2}


def test_files_outside_the_channels_are_added_to_the_training_data(world: World) -> None:
    contents = {"README.md": b"all", "train/README.md": b"train", "labels.txt": b"a", "test/a.csv": b"1"}
    model = world.model(world.dataset(contents).id, translate=False)
    world.settle()
    (job,) = world.rows(sa.select(jobs).where(jobs.c.asset == model.id))
    with world.catalogue.reading() as connection:
        asset = connection.execute(sa.select(assets).where(assets.c.id == model.id)).one()
        channels = channels_of(connection, world.ports, job, asset)
    sizes = {f"{name}/{item['path']}": item["size"] for name, items in channels.items() for item in items}
    assert sizes == {"train/README.md": 5, "train/labels.txt": 1, "test/a.csv": 1}
