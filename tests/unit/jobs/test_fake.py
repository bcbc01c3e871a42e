"""The fake runner uses the real protocol with real data."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import pytest

from polyshare.domain.job import Job
from tests.fakes.runner import FakeRunner
from tests.support.job_platform import Platform


class InMemoryConnection:
    """In-memory connection to a platform."""

    def __init__(self, platform: Platform) -> None:
        self.platform = platform
        self.crash_at: str | None = None

    def post(self, path: str, token: str, body: Mapping[str, Any]) -> tuple[int, Any]:
        job, what = path.split("/")
        answer = self.platform.post(job, what, token, dict(body))
        if what == self.crash_at:
            self.crash_at = None
            raise ConnectionAbortedError(what)
        return answer

    def get(self, url: str, headers: Mapping[str, str]) -> bytes | None:
        return self.platform.objects.get(url.removeprefix("memory:/"))

    def put(self, url: str, headers: Mapping[str, str], data: bytes) -> None:
        self.platform.objects[url.removeprefix("memory:/")] = data


@pytest.fixture
def memory() -> Platform:
    return Platform("memory:")


def run(platform: Platform, *jobs: Job) -> None:
    runner = FakeRunner(InMemoryConnection(platform), lambda: 0.0)
    for job in jobs:
        runner.submit(job)
    while runner.run_next():
        pass


def test_training_output_depends_only_on_the_inputs(memory: Platform) -> None:
    one, same, other = (memory.add("train", {"train": {"d": data}}, parameters={"c": 1}) for data in (b"1", b"1", b"2"))
    run(memory, one, same, other)
    assert memory.result(one) == memory.result(same) != memory.result(other)


def test_ingest_publishes_the_inbox_files(memory: Platform) -> None:
    job = memory.add("ingest", {"inbox": {"a": b"1", "b/c": b"2"}})
    run(memory, job)
    assert memory.completions[job.id]["outcome"] == "ingested"
    assert memory.result(job) == {"a": b"1", "b/c": b"2"}


def test_inputs_with_wrong_digests_fail_the_job(memory: Platform) -> None:
    job = memory.add("train", {"train": {"d": b"1"}})
    memory.objects[f"in/{job.id}/train/d"] = b"other"
    run(memory, job)
    assert memory.completions[job.id]["outcome"] == "failed"
    assert "train/d" in memory.completions[job.id]["reason"]


def test_requested_failure_is_reported(memory: Platform) -> None:
    job = memory.add("train", {"train": {"d": b"1"}}, parameters={"fail": "no luck"})
    run(memory, job)
    assert "no luck" in memory.completions[job.id]["reason"]


@pytest.mark.parametrize("at", ["start", "inputs", "progress", "outputs", "complete"])
def test_job_completes_once_after_a_crash_at_any_call(memory: Platform, at: str) -> None:
    job = memory.add("train", {"train": {"d": b"1"}})
    line = InMemoryConnection(memory)
    line.crash_at = at
    runner = FakeRunner(line, lambda: 0.0)
    runner.submit(job)
    with pytest.raises(ConnectionAbortedError):
        runner.run_next()
    runner = FakeRunner(line, lambda: 0.0, runner.queue)
    assert runner.run_next()
    assert not runner.run_next()
    assert memory.completions[job.id]["outcome"] == "trained"


def test_older_attempts_and_expired_jobs_are_dropped(memory: Platform) -> None:
    job = memory.add("train", {"train": {"d": b"1"}}, attempt=2)
    older = Job(job.id, 1, "train", job.endpoint, job.token, job.deadline)
    late = memory.add("train", {"train": {"d": b"1"}})
    runner = FakeRunner(InMemoryConnection(memory), lambda: 10.0)
    for each in (older, job, Job(late.id, 1, "train", late.endpoint, late.token, 5.0)):
        runner.submit(each)
    while runner.run_next():
        pass
    assert memory.completions.keys() == {job.id}
