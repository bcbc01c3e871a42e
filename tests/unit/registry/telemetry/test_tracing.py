"""All events, ledger writes and jobs of a registration share one trace."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import httpx
import pytest
import sqlalchemy as sa

from harness.worlds.http_world import HttpWorld
from harness.worlds.world import IMAGE
from polyshare.core.domain.job import Job
from polyshare.core.events import ASSET_ANCHORED, Event, parse
from polyshare.core.telemetry import tracing
from polyshare.registry.catalogue import outbox
from polyshare.registry.catalogue.tables import jobs, parents, writes
from polyshare.registry.catalogue.tables import outbox as rows
from polyshare.runner.jobs.remote import Remote

TRACE, SPAN = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"
SENT = {"traceparent": f"00-{TRACE}-{SPAN}-01"}


@pytest.fixture
def http(tmp_path: Path) -> HttpWorld:
    return HttpWorld(tmp_path)


@pytest.mark.parametrize(
    "header",
    [
        None,
        "",
        "00",
        f"ff-{TRACE}-{SPAN}-01",
        f"00-{'0' * 32}-{SPAN}-01",
        f"00-{TRACE}-{'0' * 16}-01",
        f"00-{TRACE.upper()}-{SPAN}-01",
        f"00-{TRACE}-{SPAN}-01-more",
    ],
)
def test_malformed_traceparent_is_ignored(header: str | None) -> None:
    assert _continued(header) is None


def test_traceparent_of_a_later_version_is_accepted() -> None:
    assert _continued(f"01-{TRACE}-{SPAN}-01-more") == f"00-{TRACE}-{SPAN}-01"
    assert _continued(f"00-{TRACE}-{SPAN}-00\n") == f"00-{TRACE}-{SPAN}-00"


@pytest.mark.parametrize("binary", [False, True], ids=["structured", "binary"])
def test_event_carries_its_trace_in_both_modes(binary: bool) -> None:
    event = Event("t", "1", subject="s", traceparent=SENT["traceparent"])
    headers, body = event.structured()
    if binary:
        headers, body = {f"ce-{n}": v for n, v in _attributes(event).items()}, b"{}"
        headers["content-type"] = "application/json"
    assert parse(headers, body).traceparent == event.traceparent


def test_registration_trace_continues_through_anchor_and_training(http: HttpWorld) -> None:
    dataset = http.world.dataset()
    http.world.settle()
    body = {"dataset": dataset.id, "image": IMAGE}
    model = http.call("register_model", "POST", "/", body, headers=SENT).json["id"]
    written = {row.traceparent for row in http.world.rows(sa.select(rows).where(rows.c.subject == model))}
    assert {_trace(text) for text in written} == {TRACE}
    delivered = more = deliver(http)
    while more or http.world.runner.run_next():
        more = deliver(http)
        delivered = [*delivered, *more]
    assert {event.type for event in delivered if event.subject == model} >= {
        "polyshare.result.anchored",
        ASSET_ANCHORED,
    }
    assert {
        _trace(event.traceparent) for event in delivered if event.subject == model and "result" not in event.type
    } == {TRACE}
    (job,) = http.world.rows(sa.select(jobs).where(jobs.c.asset == model))
    assert _trace(job.traceparent) == TRACE
    (write,) = http.world.rows(sa.select(writes).where(writes.c.asset == model, writes.c.action == "register"))
    assert _trace(write.traceparent) == TRACE
    assert write.traceparent != SENT["traceparent"]  # written by the function's own span


def test_job_calls_continue_the_trace_of_the_registration() -> None:
    requests: list[tuple[str, str | None]] = []
    document = {"job": "j", "attempt": 1, "action": "train", "asset": "a", "organisation": "o", "deadline": 0} | SENT

    def answer(request: httpx.Request) -> httpx.Response:
        requests.append((request.url.path.rpartition("/")[2], request.headers.get("traceparent")))
        return httpx.Response(200, json=document) if request.url.path.endswith("/start") else httpx.Response(204)

    job = Job("j", 1, "train", "http://functions.invalid/complete_job", "token", deadline=2e9)
    remote = Remote(job, httpx.Client(transport=httpx.MockTransport(answer)))
    remote.start()
    remote.progress("running", "")
    assert requests == [("start", None), ("progress", SENT["traceparent"])]


def test_job_document_contains_the_trace_of_the_registration(http: HttpWorld) -> None:
    dataset = http.world.dataset()
    http.world.settle()
    taken: list[Job] = []
    http.world.runner.submit = taken.append  # type: ignore[method-assign]
    http.call("register_model", "POST", "/", {"dataset": dataset.id, "image": IMAGE}, headers=SENT)
    deliver(http)
    deliver(http)
    (job,) = taken
    bearer = {"authorization": f"Bearer {job.token}"}
    started = http.call(
        "complete_job", "POST", f"/{job.id}/start", {"attempt": job.attempt}, caller=None, headers=bearer
    )
    assert _trace(started.json["traceparent"]) == TRACE


def test_translations_continue_the_traces_of_their_models(http: HttpWorld) -> None:
    dataset = http.world.dataset()
    http.world.settle()
    body = {"dataset": dataset.id, "image": IMAGE, "parameters": {"framework": "sklearn"}}
    other = f"00-{'ef' * 16}-{'12' * 8}-01"
    models = {
        http.call("register_model", "POST", "/", body, headers=headers).json["id"]: _trace(headers["traceparent"])
        for headers in ({"traceparent": other}, SENT)
    }
    while deliver(http) or http.world.runner.run_next():
        pass
    linked = sa.select(parents.c.parent, jobs.c.traceparent).join(jobs, jobs.c.asset == parents.c.asset)
    translations = http.world.rows(linked.where(parents.c.role == "model"))
    assert {row.parent: _trace(row.traceparent) for row in translations} == models


def deliver(http: HttpWorld) -> list[Event]:
    """Deliver the outbox events to the functions over HTTP and return them."""
    outbox.deliver(http.world.ports)
    queued, http.world.bus.queue = http.world.bus.queue, []
    for name, event in queued:
        assert http.event(name, event).status == 204
    return [event for _, event in queued]


def _trace(text: str | None) -> str | None:
    return text and text.split("-")[1]


def _continued(text):
    with tracing.continue_trace(text):
        return tracing.traceparent()


def _attributes(event: Event) -> dict[str, Any]:
    named = {"specversion": "1.0", "id": event.id, "source": event.source, "type": event.type}
    return {**named, "subject": event.subject, "traceparent": event.traceparent}
