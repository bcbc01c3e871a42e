"""Unauthorized requests are rejected cheaply, before their body is read or parsed."""

from __future__ import annotations

import base64
import json
from pathlib import Path

import httpx
import psutil
import pytest

from harness.machines.machine import Machine
from harness.worlds.http_world import HttpWorld, Reply
from polyshare.core.events import SWEEP_DUE, Event

NOBODYS = "0199f3a1-5c3e-7b02-9c55-0d8f6f2f1a11"
LISTS = b"[" + b"[]," * 1_500_000 + b"[]]"
MIB = 1024 * 1024


@pytest.fixture
def http(tmp_path: Path) -> HttpWorld:
    return HttpWorld(tmp_path)


def test_unauthenticated_event_is_rejected_cheaply(stack: Machine) -> None:
    functions = stack.part("functions")
    assert functions is not None
    envelope = {"specversion": "1.0", "id": "1", "source": "s", "type": SWEEP_DUE, "signature": "0" * 64}
    headers = {"content-type": "application/json"} | {f"ce-{name}": value for name, value in envelope.items()}
    url = stack.state["url"].format(function="anchor")
    before = _seconds(functions)
    for data, status in ((b'{"a":' + LISTS + b"}", 413), (b'{"a":' + LISTS[: 3 * 300_000] + b"[]]}", 400)):
        assert httpx.post(url, content=data, headers=headers, timeout=30, trust_env=False).status_code == status
        body = json.dumps(envelope)[:-1].encode() + b', "data": ' + data + b"}"
        structured = {"content-type": "application/cloudevents+json"}
        assert httpx.post(url, content=body, headers=structured, timeout=30, trust_env=False).status_code == status
    assert _seconds(functions) - before < 1.0  # CPU seconds, including those of other requests


def _seconds(process: psutil.Process) -> float:
    times = process.cpu_times()
    return float(times.user + times.system)


@pytest.mark.parametrize("code", ["9" * 5000, "²", "-1"])
def test_invalid_dead_letter_status_is_ignored(http: HttpWorld, code: str) -> None:
    event = Event(SWEEP_DUE, "1")
    assert http.event("sweep", event, binary=True, ce_knativeerrorcode=code).status == 204


def test_body_with_too_many_values_is_rejected(http: HttpWorld) -> None:
    reply = http.call("register_dataset", "POST", "/", b'{"metadata": {"a": ' + LISTS + b"}}")
    assert (reply.status, reply.problem) == (413, "too-large")


@pytest.mark.parametrize(
    ("function", "method", "path", "token"),
    [
        ("register_dataset", "POST", "/", ""),
        ("register_dataset", "POST", "/notifications", "not the platform's"),
        ("anchor", "POST", "/", "not the platform's"),
        ("complete_job", "POST", f"/{NOBODYS}/complete", "no job's"),
    ],
)
def test_body_is_not_read_before_authentication(
    http: HttpWorld, function: str, method: str, path: str, token: str
) -> None:
    reply = http.call(function, method, path, [b" " * MIB] * 3, caller=None, token=token)
    assert (reply.status, reply.taken) == (401, 0)


def test_model_upload_is_not_read_without_ownership(http: HttpWorld) -> None:
    model = http.world.imported().id
    stranger = http.token(sub="somebody else")
    form = {"content-type": "multipart/form-data; boundary=x"}
    for path, token in ((f"/model/{NOBODYS}", ""), (f"/model/{model}", stranger)):
        reply = http.call("mlaas", "PUT", path, [b" " * MIB] * 3, token=token, headers=form)
        assert (reply.status, reply.taken) == (404, 0)


@pytest.mark.parametrize(
    "page",
    [
        {"origin": "https://evil.example"},
        {"origin": "null"},
        {"sec-fetch-site": "cross-site"},
        {"sec-fetch-site": "same-site", "origin": "http://functions.test"},
    ],
)
def test_cross_site_requests_are_rejected(http: HttpWorld, page: dict[str, str]) -> None:
    assert _reserve(http, {"content-type": "application/json", **page}).problem == "forbidden"


def test_body_without_content_type_is_rejected(stack: Machine) -> None:
    url = stack.state["url"].format(function="mlaas") + "/dataset"
    body, me = b'{"organization_id": "local", "samples_dimension": 1}', ("me", stack.client().profile.token or "")
    assert httpx.post(url, content=body, auth=me, trust_env=False).status_code == 400
    typed = {"content-type": "application/json"}
    assert httpx.post(url, content=body, auth=me, headers=typed, trust_env=False).status_code == 201


def test_same_origin_and_non_browser_requests_are_accepted(http: HttpWorld) -> None:
    for page in ({}, {"origin": "http://functions.test"}, {"sec-fetch-site": "same-origin"}):
        assert _reserve(http, {"content-type": "application/json", **page}).status == 201


def _reserve(http: HttpWorld, headers: dict[str, str]) -> Reply:
    basic = base64.b64encode(f"me:{http.token()}".encode()).decode()
    sent = {"host": "functions.test", "authorization": f"Basic {basic}", **headers}
    body = {"organization_id": "acme", "samples_dimension": 1}
    return http.call("mlaas", "POST", "/dataset", body, caller=None, headers=sent)
