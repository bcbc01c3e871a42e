"""A job's requests are retried after an outage, also if one request takes longer than the patience."""

from __future__ import annotations

import time
from collections.abc import Callable

import httpx
import pytest

from polyshare.core.api import CompleteJob
from polyshare.core.domain.job import Job
from polyshare.runner.jobs import files, outputs, remote

DOCUMENT = {"job": "j", "attempt": 1, "action": "train", "asset": "a", "organisation": "o", "deadline": 0}


def client(answers: list[httpx.Response | None]) -> httpx.Client:
    def answer(request: httpx.Request) -> httpx.Response:
        time.sleep(0.1)
        found = answers.pop(0)
        if found is None:
            raise httpx.ReadTimeout("stalled", request=request)
        return found

    return httpx.Client(transport=httpx.MockTransport(answer))


@pytest.mark.parametrize(
    "act",
    [
        lambda job, client: job.retry(lambda: client.get("http://localhost")),
        lambda job, _: job.start(),
        lambda job, _: job.complete(CompleteJob(attempt=1, outcome="failed")),
    ],
)
def test_request_that_outlasts_the_patience_is_repeated(
    act: Callable[[remote.Remote, httpx.Client], object], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(remote, "_TIMEOUT", httpx.Timeout(0.1))
    monkeypatch.setattr(time, "monotonic", lambda real=time.monotonic: real() * 1000)  # 0.1 s count as 100
    monkeypatch.setattr(remote.Remote, "_sleep", lambda self, seconds: None)
    answers = [None, httpx.Response(200, json=DOCUMENT)]
    job = Job("j", 1, "ingest", "http://localhost", "token", time.time() + 1000)
    with client(answers) as http:
        act(remote.Remote(job, http), http)
    assert not answers


def test_results_wait_for_a_store_that_is_down_for_minutes(tmp_path, monkeypatch: pytest.MonkeyPatch) -> None:
    now = [0.0]
    monkeypatch.setattr(time, "monotonic", lambda: now[0])
    monkeypatch.setattr(remote.Remote, "_sleep", lambda self, seconds: now.__setitem__(0, now[0] + seconds))
    stored = []

    def answer(request: httpx.Request) -> httpx.Response:
        if request.method == "POST":
            return httpx.Response(200, json={"urls": ["http://store/part"]})
        if now[0] < 600:
            raise httpx.ConnectError("refused")
        stored.append(request.content)
        return httpx.Response(200)

    (tmp_path / "weights").write_bytes(b"0.25")
    file = (tmp_path / "weights").stat()
    found = [outputs.OutputFile("weights", file.st_size, (file.st_dev, file.st_ino, file.st_mtime_ns))]
    job = Job("j", 1, "train", "http://localhost", "token", time.time() + 1000)
    with httpx.Client(transport=httpx.MockTransport(answer)) as http:
        files.publish(remote.Remote(job, http), tmp_path, found, outputs.manifest(tmp_path, found).entries)
    assert stored == [b"0.25"]


def test_document_can_have_unknown_fields_nulls_and_fractional_limits() -> None:
    document = remote.read_document(DOCUMENT | {"new": 1, "parameters": None, "limits": {"wall_seconds": 1.5}})
    assert (document.parameters, document.limits) == ({}, {"wall_seconds": 1.5})
