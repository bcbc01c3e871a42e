"""Notifications as Knative's SQS source, Pub/Sub and Event Grid send them."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import sqlalchemy as sa
from joserfc import jwt
from joserfc.jwk import RSAKey

from harness.servers.local_issuer import LocalIssuer
from harness.worlds.http_world import EVENT_TOKEN, HttpWorld
from polyshare.registry.catalogue.tables import assets

FILE = "acme/My Data (1).csv"
ACCOUNT = "push@acme.iam.gserviceaccount.com"
PUSH = {"message": {"attributes": {"eventType": "OBJECT_FINALIZE", "objectId": FILE}, "data": "e30="}}
BLOB = {"specversion": "1.0", "id": "1", "source": "/s", "type": "Microsoft.Storage.BlobCreated"}
BLOB["subject"] = f"/blobServices/default/containers/drops/blobs/{FILE}"


@pytest.fixture
def http(tmp_path: Path) -> HttpWorld:
    http = HttpWorld(tmp_path)
    http.world.sweep()
    http.world.drop("acme/", {"My Data (1).csv": b"1", "unnoticed.csv": b"2"}, None)
    return http


@pytest.fixture(scope="module")
def google() -> Iterator[LocalIssuer]:
    key: Any = RSAKey.generate_key(2048, {"kid": "google"})
    issuer = LocalIssuer(key)
    yield issuer
    issuer.server.shutdown()


def registered(http: HttpWorld) -> list[str]:
    http.world.settle()
    return [row.name for row in http.world.rows(sa.select(assets).where(assets.c.state == "registered"))]


def notify(http: HttpWorld, body: object, headers: dict[str, str]) -> Any:
    return http.call("register_dataset", "POST", "/notifications", body, caller=None, headers=headers)


@pytest.mark.parametrize(
    "body",
    [
        {"Records": [{"s3": {"object": {"key": "acme/My+Data+%281%29.csv"}}}]},
        {"detail": {"object": {"key": FILE}}},
        {"detail": {"object": {"key": "acme/My+Data+%281%29.csv"}}},
    ],
)
def test_unsigned_sqs_message_reaches_register_dataset_through_sweep(http: HttpWorld, body: object) -> None:
    http.use(settings=replace(http.world.ports.settings, broker_url="http://127.0.0.1:1"))
    headers = {"ce-specversion": "1.0", "ce-id": "9CC70D09569020C-0000000000000001", "ce-subject": "aws-sqs-source"}
    headers |= {"ce-type": "dev.knative.eventing.aws-sqs", "ce-source": "dev.knative.eventing.aws-sqs-source"}
    assert http.call("register_dataset", "POST", "/", body, caller=None, headers=headers).status == 401
    assert http.call("sweep", "POST", "/", body, caller=None, headers=headers).status == 204
    assert registered(http) == ["my-data-1"]


@pytest.mark.parametrize(
    ("changes", "status"),
    [
        ({}, 204),
        ({"email": "other@else.iam.gserviceaccount.com"}, 401),
        ({"email_verified": False}, 401),
        ({"aud": "https://else.example"}, 401),
        ({"iss": "https://else.example"}, 401),
        ({"exp": 1}, 401),
        ({"key": "another"}, 401),
        ({"setting": ""}, 401),
    ],
)
def test_pubsub_push_needs_googles_token_for_the_account(
    http: HttpWorld, google: LocalIssuer, changes: dict[str, Any], status: int
) -> None:
    pubsub = {"pubsub_issuer": google.url, "pubsub_account": changes.get("setting", ACCOUNT)}
    http.use(settings=replace(http.world.ports.settings, public_url="https://{function}.example", **pubsub))
    claims: dict[str, Any] = {"iss": google.url, "aud": "https://register-dataset.example/notifications", "sub": "1137"}
    claims |= {"email": ACCOUNT, "email_verified": True, "exp": http.world.clock.now() + 3600, **changes}
    key = RSAKey.generate_key(2048) if "key" in changes else google.keys[0]
    headers = {"authorization": f"Bearer {jwt.encode({'alg': 'RS256', 'kid': 'google'}, claims, key)}"}
    assert notify(http, PUSH, headers).status == status
    assert registered(http) == (["my-data-1"] if status == 204 else [])
    assert http.call("register_dataset", "POST", "/inbox", {}, caller=None, headers=headers).status == 401


def test_event_grid_handshakes_need_no_token_and_register_nothing(http: HttpWorld) -> None:
    origin = {"webhook-request-origin": "eventgrid.azure.net"}
    reply = http.call("register_dataset", "OPTIONS", "/notifications", caller=None, headers=origin)
    assert (reply.status, reply.headers["webhook-allowed-origin"]) == (200, "eventgrid.azure.net")
    validation = {"aeg-event-type": "SubscriptionValidation"}
    event = {"eventType": "Microsoft.EventGrid.SubscriptionValidationEvent", "data": {"validationCode": "c"}}
    assert notify(http, [event], validation).json == {"validationResponse": "c"}
    assert notify(http, [BLOB], validation).status == 400
    assert notify(http, [BLOB], {"aeg-event-type": "Notification"}).status == 401
    assert registered(http) == []


@pytest.mark.parametrize(
    ("kind", "body"),
    [("cloudevents+json", BLOB), ("cloudevents-batch+json", [{**BLOB, "subject": BLOB["subject"] + "/x"}, BLOB])],
)
def test_event_grid_sends_cloudevents_alone_or_in_batches(http: HttpWorld, kind: str, body: object) -> None:
    headers = {"content-type": f"application/{kind}; charset=utf-8", "authorization": f"Bearer {EVENT_TOKEN}"}
    assert notify(http, json.dumps(body).encode(), headers).status == 204
    assert registered(http) == ["my-data-1"]
