"""Signed events, the broker bus and dead letters, with the changes that a Knative broker makes to events."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import sqlalchemy as sa

from harness.paths import ROOT
from harness.servers.http_server import QuietHandler, listening
from harness.worlds.http_world import EVENT_TOKEN, HttpWorld, Reply
from polyshare.core import events
from polyshare.core.events import BrokerBus, Event
from polyshare.core.transport.addresses import function_url
from polyshare.errors import Invalid, Unavailable
from polyshare.registry.catalogue import outbox, tables

EVENT = Event(events.JOB_READY, "0199f3a1-5c3e-7b02-9c55-0d8f6f2f1a11", subject="a", data={"b": 1.5, "a": ["é"]})


@pytest.fixture
def http(tmp_path: Path) -> HttpWorld:
    found = HttpWorld(tmp_path)
    found.use(settings=replace(found.world.ports.settings, broker_url="http://broker.invalid"))
    return found


def delivered(document: dict[str, Any], **more: str) -> tuple[dict[str, str], bytes]:
    """Convert a structured event as Knative's broker does: binary mode, with data and time serialised again."""
    names = {"specversion", "id", "source", "type", "subject", "signature"} & set(document)
    headers = {f"ce-{name}": str(document[name]) for name in names} | {f"ce-{k}": v for k, v in more.items()}
    headers |= {"ce-time": "2026-11-22T13:00:00.000000001Z", "content-type": "application/json"}
    return headers, json.dumps(document["data"], indent=1, ensure_ascii=False).encode()


def post(http: HttpWorld, function: str, event: Event, token: str | None = None, **more: str) -> Reply:
    headers, body = delivered(json.loads(event.structured(token)[1]), **more)
    return http.call(function, "POST", "/", body, caller=None, headers=headers)


def test_signature_survives_reserialisation_in_both_modes(http: HttpWorld) -> None:
    headers, body = EVENT.structured(EVENT_TOKEN)
    assert events.parse(headers, body, EVENT_TOKEN) == EVENT
    assert events.parse(*delivered(json.loads(body)), EVENT_TOKEN) == EVENT
    assert post(http, "run_job", EVENT, EVENT_TOKEN).status == 204
    assert EVENT_TOKEN not in body.decode()


@pytest.mark.parametrize(
    "change",
    [{"type": events.ASSET_ANCHORED}, {"id": "other"}, {"subject": "b"}, {"source": "x"}, {"data": {"signed": "{}"}}],
)
def test_signature_is_valid_only_for_its_event(http: HttpWorld, change: dict[str, Any]) -> None:
    headers, body = delivered({**json.loads(EVENT.structured(EVENT_TOKEN)[1]), **change})
    assert http.call("run_job", "POST", "/", body, caller=None, headers=headers).problem == "unauthenticated"


@pytest.mark.parametrize("signature", ["", "0" * 64, "é"])
def test_event_with_an_invalid_signature_is_refused(http: HttpWorld, signature: str) -> None:
    headers, body = delivered({**json.loads(EVENT.structured(EVENT_TOKEN)[1]), "signature": signature})
    assert http.call("run_job", "POST", "/", body, caller=None, headers=headers).problem == "unauthenticated"


@pytest.mark.parametrize("data", ['{"a": 1152921504606846976}', '{"a": "\\ud800"}', '{"a": ' * 800 + "1" + "}" * 800])
def test_event_with_unsignable_data_is_refused(http: HttpWorld, data: str) -> None:
    headers, _ = delivered(json.loads(EVENT.structured(EVENT_TOKEN)[1]))
    reply = http.call("run_job", "POST", "/", data.encode(), caller=None, headers=headers)
    assert reply.status in (400, 401), reply


@pytest.mark.parametrize("name", ["specversion", "id", "subject", "signature", "extensions", "data", "data_base64"])
@pytest.mark.parametrize("value", [1, ["x"], "\ud800", "\0" * 10_000], ids=["number", "list", "surrogate", "NUL"])
def test_attribute_of_another_type_gets_a_short_message(name: str, value: object) -> None:
    headers, body = EVENT.structured(EVENT_TOKEN)
    with pytest.raises(Invalid) as raised:
        events.parse(headers, json.dumps({**json.loads(body), name: value}).encode(), EVENT_TOKEN)
    assert len(raised.value.message.encode()) < 1500


def test_ping_source_triggers_only_sweep_and_only_on_a_cluster(http: HttpWorld) -> None:
    ping = Event("dev.knative.sources.ping", "1", source="/apis/v1/namespaces/polyshare/pingsources/sweep")
    assert post(http, "sweep", ping).status == 204
    for function in ("anchor", "run_job", "translate", "register_dataset"):
        assert post(http, function, ping).problem == "unauthenticated"
    http.use(settings=replace(http.world.ports.settings, broker_url=""))
    assert post(http, "sweep", ping).problem == "unauthenticated"


def pending_events(http: HttpWorld) -> list[Any]:
    with http.world.catalogue.reading() as connection:
        return list(connection.execute(sa.select(tables.outbox)).all())


def test_dead_letter_is_resent_once_and_unchanged_after_a_delay(http: HttpWorld) -> None:
    for _ in range(2):
        assert post(http, "sweep", EVENT, EVENT_TOKEN, knativeerrorcode="503").status == 204
    (row,) = pending_events(http)
    assert (row.id, row.type, row.subject, row.data) == (EVENT.id, EVENT.type, EVENT.subject, EVENT.data)
    assert outbox.deliver(http.world.ports) == 0
    http.clock.time += 61
    assert outbox.deliver(http.world.ports) == 1
    assert pending_events(http) == []


def test_dead_letter_without_a_response_is_resent(http: HttpWorld) -> None:
    assert post(http, "sweep", EVENT, EVENT_TOKEN, knativeerrorcode="-1").status == 204
    assert len(pending_events(http)) == 1


@pytest.mark.parametrize("code", sorted(events.PERMANENT_FAILURES))
def test_dead_letter_with_a_permanent_failure_is_dropped(http: HttpWorld, code: int) -> None:
    assert post(http, "sweep", EVENT, EVENT_TOKEN, knativeerrorcode=str(code)).status == 204
    assert pending_events(http) == []


def test_unsigned_dead_letter_only_triggers_a_sweep(http: HttpWorld) -> None:
    assert post(http, "sweep", EVENT, knativeerrorcode="503").status == 204
    assert pending_events(http) == []


class Broker:
    """A Knative broker between functions: accepts every event, delivers it in binary mode without the sender's headers,
    retries temporary failures (pkg/kncloudevents of knative/eventing), and sends dead letters to sweep."""

    RETRY = 2

    def __init__(self, http: HttpWorld) -> None:
        self._http, self.replies = http, list[tuple[str, int]]()

    def publish(self, sent: Sequence[Event]) -> list[bool]:
        for event in sent:
            for function in events.ROUTES[event.type]:
                self._deliver(function, event)
        return [True] * len(sent)

    def _deliver(self, function: str, event: Event) -> None:
        for _ in range(1 + self.RETRY):
            reply = post(self._http, function, event, EVENT_TOKEN)
            status = 502 if 200 <= reply.status < 300 and reply.body else reply.status
            self.replies.append((function, status))
            if status < 300:
                return
            if status < 500 and status not in (404, 408, 409, 429):
                break
        assert post(self._http, "sweep", event, EVENT_TOKEN, knativeerrorcode=str(status)).status == 204


class UnavailableLedger:
    """A ledger whose node is unavailable."""

    def __getattr__(self, name: str) -> object:
        raise Unavailable("the ledger's node does not answer")


def test_event_is_redelivered_after_its_subscriber_recovers(http: HttpWorld) -> None:
    broker, ledger = Broker(http), http.world.ports.ledger
    http.use(bus=broker, ledger=lambda: UnavailableLedger())
    dataset = http.world.dataset()
    while outbox.deliver(http.world.ports):
        pass
    assert broker.replies == [("anchor", 503)] * 3
    assert len(pending_events(http)) == 1
    http.use(ledger=ledger)
    http.clock.time += 61
    assert post(http, "sweep", Event("dev.knative.sources.ping", "1")).status == 204
    assert ("anchor", 204) in broker.replies
    assert http.call("query_status", "GET", f"/{dataset.id}").json["anchored"] is True


@contextmanager
def ingress(status: int) -> Iterator[tuple[str, list[dict[str, Any]]]]:
    """A broker's ingress; yields its URL and the list of received documents."""
    took = []

    class Ingress(QuietHandler):
        def do_POST(self) -> None:
            assert "authorization" not in self.headers
            took.append(json.loads(self.rfile.read(int(self.headers["content-length"]))))
            self.send_response(status)
            self.send_header("content-length", "0")
            self.end_headers()

    with listening(Ingress) as url:
        yield f"{url}/polyshare/polyshare", took


def test_broker_bus_signs_events_and_coalesces_wake_ups() -> None:
    wakes = [Event(events.ASSET_REGISTERED, str(number)) for number in range(3)]
    with ingress(202) as (url, took):
        assert BrokerBus(url, lambda: "token").publish([*wakes, EVENT, replace(EVENT, id="2")]) == [True] * 5
    expected = {(events.ASSET_REGISTERED, "2"), (EVENT.type, EVENT.id), (EVENT.type, "2")}
    assert {(event["type"], event["id"]) for event in took} == expected
    assert len(took) == 3
    for document in took:
        assert events.parse(*delivered(document), "token").type == document["type"]


@pytest.mark.parametrize("status", [400, 404, 500, 503])
def test_event_refused_by_the_broker_is_resent(status: int) -> None:
    with ingress(status) as (url, _):
        assert BrokerBus(url, lambda: "token").publish([EVENT]) == [False]


def test_event_for_an_unavailable_broker_is_resent() -> None:
    assert BrokerBus("http://127.0.0.1:1", lambda: "token").publish([EVENT]) == [False]


def test_terraform_triggers_match_the_routing_table() -> None:
    derived = json.loads((ROOT / "infra/terraform/modules/eventing/routes.json").read_bytes())
    assert derived == {kind: list(takers) for kind, takers in events.ROUTES.items()}, "make generate"


@pytest.mark.parametrize(
    ("template", "url"),
    [
        ("http://127.0.0.1:8080/{function}", "http://127.0.0.1:8080/run_job"),
        ("https://{function}.models.example.org", "https://run-job.models.example.org"),
        ("http://{function}.polyshare.svc.cluster.local/", "http://run-job.polyshare.svc.cluster.local/"),
    ],
)
def test_function_host_names_have_no_underscore(template: str, url: str) -> None:
    assert function_url(template, "run_job") == url
