"""Function logs: one JSON object per event, with its subject and without secrets."""

from __future__ import annotations

import json
import logging
import time
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from harness.worlds.http_world import EVENT_TOKEN, HttpWorld
from polyshare.core.telemetry import logs
from polyshare.errors import Unavailable

TRACE = "0af7651916cd43dd8448eb211c80319c"


class LogCapture(logging.Handler):
    """Formats records immediately, like a handler on standard output."""

    def __init__(self) -> None:
        super().__init__()
        self.setFormatter(logs.Json())
        self.texts = list[str]()

    def emit(self, record: logging.LogRecord) -> None:
        self.texts.append(self.format(record))

    @property
    def read(self) -> list[dict[str, Any]]:
        return [json.loads(text) for text in self.texts]


@pytest.fixture
def lines() -> Iterator[LogCapture]:
    logger, handler = logging.getLogger("polyshare"), LogCapture()
    level = logger.level
    logger.addHandler(handler)
    logger.setLevel(logging.INFO)
    yield handler
    logger.removeHandler(handler)
    logger.setLevel(level)


@pytest.fixture
def http(tmp_path: Path) -> HttpWorld:
    return HttpWorld(tmp_path)


def test_request_is_logged_on_one_line_with_its_asset(http: HttpWorld, lines: LogCapture) -> None:
    body = {"files": [{"path": "a", "size": 1, "digest": "sha256:" + "0" * 64}]}
    sent = {"traceparent": f"00-{TRACE}-b7ad6b7169203331-01"}
    asset = http.call("register_dataset", "POST", "/", body, headers=sent).json["id"]
    (line,) = lines.read
    assert line["message"] == "POST /"
    assert (line["function"], line["asset"], line["status"]) == ("register_dataset", asset, 202)
    assert line["trace_id"] == TRACE
    assert line["span_id"] != "b7ad6b7169203331"
    assert line["seconds"] >= 0
    assert line["severity"] == "INFO"


def test_refusals_are_logged_with_the_problem_and_probes_are_not(http: HttpWorld, lines: LogCapture) -> None:
    http.call("query_status", "GET", "/nothing/at/all")
    http.call("query_status", "GET", "/acme%2Fx")
    assert [(line["status"], "problem" in line) for line in lines.read] == [(404, True), (404, True)]
    assert lines.read[1]["asset"] == "acme/x"
    for path in ("/healthz", "/readyz"):
        http.call("query_status", "GET", path, caller=None)
    assert len(lines.texts) == 2


def test_event_is_logged_on_one_line_with_its_own_trace(http: HttpWorld, lines: LogCapture) -> None:
    from polyshare.core.events import ASSET_REGISTERED, Event

    event = Event(ASSET_REGISTERED, "e1", subject="some-asset", traceparent=f"00-{TRACE}-b7ad6b7169203331-01")
    http.event("anchor", event, traceparent="00-" + "1" * 32 + "-b7ad6b7169203331-01")
    line = lines.read[-1]
    assert line["message"] == f"event {ASSET_REGISTERED}"
    assert (line["event"], line["asset"], line["trace_id"]) == ("e1", "some-asset", TRACE)


def test_internal_error_is_logged_on_one_line_without_secrets(http: HttpWorld, lines: LogCapture) -> None:
    def broken() -> Any:
        raise RuntimeError("GET https://s3.example.org/x?X-Amz-Signature=abcdef0123&X-Amz-Credential=AKIA failed")

    body = {"files": [{"path": "a", "size": 1, "digest": "sha256:" + "0" * 64}]}
    http.use(store=broken)
    assert http.call("register_dataset", "POST", "/", body).status == 500
    assert not any("\n" in text for text in lines.texts)
    assert "Traceback" in lines.read[0]["error"]
    assert "abcdef0123" not in "".join(lines.texts)
    assert "AKIA" not in "".join(lines.texts)


def test_logs_contain_no_tokens_queries_or_bodies(http: HttpWorld, lines: LogCapture) -> None:
    token = http.token()
    secret = "diagnosis-of-patient-7"
    http.call("catalogue", "GET", query={"q": secret}, token=token)
    http.call("register_dataset", "POST", "/", {"metadata": {"note": secret}, "files": []}, token=token)
    http.call("complete_job", "POST", "/j/start", {"attempt": 1}, headers={"authorization": f"Bearer {secret}"})
    http.event("anchor", _event(), token="wrong-" + secret)
    http.event("anchor", _event())
    written = "".join(lines.texts)
    assert len(lines.texts) == 5
    for hidden in (token, secret, EVENT_TOKEN):
        assert hidden not in written


@pytest.mark.parametrize(
    ("text", "hidden"),
    [
        ("sent Authorization: Bearer eyJh.b.c to x", "eyJh.b.c"),
        ("postgresql://polyshare:hunter2@db/polyshare", "hunter2"),
        ("GET /b/k?X-Amz-Algorithm=A&X-Amz-Signature=0a1b2c&X-Amz-Expires=9", "0a1b2c"),
        ("connecting with password=hunter2 host=db", "hunter2"),
    ],
)
def test_credentials_in_third_party_messages_are_redacted(text: str, hidden: str) -> None:
    cleaned = logs.without_secrets(text)
    assert hidden not in cleaned
    assert "***" in cleaned


def test_port_is_not_taken_for_a_password() -> None:
    text = "http://127.0.0.1:8000 and http://registry:80/acme/late@1"
    assert logs.without_secrets(text) == text


def test_terminal_log_format_is_plain_text() -> None:
    record = logging.LogRecord("polyshare", logging.INFO, "", 0, "GET %s", ("/",), None)
    record.fields = {"status": 200}
    assert logs.Plain("%(levelname)s %(message)s").format(record) == "INFO GET / status=200"


def test_line_of_a_request_is_the_same_on_standard_output_and_in_other_handlers(http, capsys, monkeypatch):
    monkeypatch.setattr(logging.root, "handlers", [])
    monkeypatch.setattr(logging.root, "level", logging.root.level)
    logger, other = logging.getLogger("polyshare"), LogCapture()
    level, sent = logger.level, {"traceparent": f"00-{TRACE}-b7ad6b7169203331-01"}
    try:
        logs.configure(as_json=True)
        http.call("query_status", "GET", "/token=hunter2", headers=sent)
        logging.root.handlers[:] = [other]
        http.call("query_status", "GET", "/token=hunter2", headers=sent)
    finally:
        logger.setLevel(level)
    direct, (formatted,) = json.loads(capsys.readouterr().out), other.read
    varying = dict.fromkeys(["time", "seconds", "span_id"])
    assert direct | varying == formatted | varying
    assert (direct["asset"], direct["trace_id"], list(direct)) == ("token=***", TRACE, list(formatted))
    assert abs(datetime.fromisoformat(direct["time"]).timestamp() - time.time()) < 60


def test_sweep_warnings_carry_the_trace_of_the_event(http: HttpWorld, lines: LogCapture) -> None:
    def down() -> Any:
        raise Unavailable("the store is down")

    http.use(store=down, inbox=down)
    http.event("sweep", _event("polyshare.sweep.due"))
    warned = [line for line in lines.read if line["severity"] == "WARNING"]
    assert warned
    assert {line["trace_id"] for line in warned} == {lines.read[-1]["trace_id"]}


def _event(kind: str = "polyshare.asset.registered") -> Any:
    from polyshare.core.events import Event

    return Event(kind, "1", subject="s")
