"""Notifications of each store name the changed folder, and malformed ones raise no error."""

from __future__ import annotations

import base64
import json
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from harness.paths import VECTORS
from harness.worlds.http_world import EVENT_TOKEN, HttpWorld
from harness.worlds.world import ALICE
from polyshare.registry.operations.inbox.sources import completed_by
from polyshare.registry.store.notifications import handshake, keys

NOTIFICATIONS = sorted((VECTORS / "notifications").glob("*.json"))
NAMES = st.sampled_from(
    [
        "Records",
        "s3",
        "object",
        "key",
        "detail",
        "message",
        "attributes",
        "objectId",
        "data",
        "url",
        "api",
        "subject",
        "Message",
        "Messages",
        "Body",
        "body",
        "kind",
        "name",
        "eventType",
        "validationCode",
    ]
)
TEXTS = st.one_of(
    st.text(max_size=20),
    st.sampled_from(["/buckets/", "/blobServices//blobs/", "objects/", "http://[", "%ff%", "\ud800/\0/x", "[" * 5000]),
)
SHAPES = st.recursive(
    st.one_of(st.none(), st.booleans(), st.integers(), st.floats(), TEXTS, st.just("storage#object")),
    lambda inner: st.one_of(st.lists(inner, max_size=3), st.dictionaries(NAMES, inner, max_size=4)),
    max_leaves=20,
)


def folder_of(subject: str, body: object) -> str:
    """The sources to look at, with spaces between them."""
    return " ".join(dict.fromkeys(filter(None, map(completed_by, keys(subject, body)))))


@pytest.mark.parametrize("path", NOTIFICATIONS, ids=lambda path: path.stem)
def test_recorded_notification_names_its_folder(path: Path) -> None:
    recorded = json.loads(path.read_text())
    assert folder_of(recorded["subject"], recorded["body"]) == recorded["folder"]


def test_only_event_grid_validation_gets_a_validation_response() -> None:
    for path in NOTIFICATIONS:
        answer = handshake(json.loads(path.read_text())["body"])
        expected = {"validationResponse": "512d38b6-c7b8-40c8-89fe-f46f9e9622b6"}
        assert answer == (expected if path.stem == "azure_validation" else None)


@given(subject=TEXTS, body=SHAPES)
@settings(deadline=None, max_examples=300)
def test_arbitrary_notifications_name_only_sources(subject: str, body: Any) -> None:
    for source in filter(None, map(completed_by, keys(subject, body))):
        assert source.encode().count(b"/") == 1 + source.endswith("/")
    handshake(body)


def test_deeply_nested_notification_is_ignored() -> None:
    body: Any = {"Records": [{"s3": {"object": {"key": "acme/digits/dataset.json"}}}]}
    for _ in range(50):
        body = {"Message": json.dumps(body)} if len(str(body)) < 100_000 else body
    assert folder_of("", body) == ""
    nested: Any = []
    for _ in range(10_000):
        nested = [nested]
    assert folder_of("", nested) == ""


@pytest.mark.parametrize(
    "key", ["../../etc/passwd", "a/b/x", "a//x", "a/\0", "a/b/", "a/b/train/_SUCCESS", "a/b.csv.polyshare.status.json"]
)
def test_key_that_completes_nothing_needs_no_look(key: str) -> None:
    assert folder_of("", {"Records": [{"s3": {"object": {"key": key}}}]}) == ""


def test_store_notification_registers_the_dropped_dataset(tmp_path: Path) -> None:
    http = HttpWorld(tmp_path)
    http.world.drop("acme/digits/", {"a.csv": b"1\n"})
    basic = {"authorization": "Basic " + base64.b64encode(f"store:{EVENT_TOKEN}".encode()).decode()}
    for name, status in (("azure_validation", 200), ("azure_event_grid", 204), ("minio", 204)):
        body = json.loads((VECTORS / "notifications" / f"{name}.json").read_text())["body"]
        reply = http.call("register_dataset", "POST", "/notifications", body, caller=None, headers=basic)
        assert reply.status == status, reply
        assert not reply.body or reply.json["validationResponse"].startswith("512d38b6")
    http.world.settle()
    assert http.call("query_status", "GET", "/acme%2Fdigits").json["version"] == 1
    refused = http.call("register_dataset", "POST", "/notifications", body, caller=ALICE)
    assert refused.problem == "unauthenticated"
