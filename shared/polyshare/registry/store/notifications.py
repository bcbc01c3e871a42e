"""Find the changed object in the notifications of different object stores.

A notification is only a hint for `operations.inbox.drops`, because it can be forged, lost or repeated. So
nothing here raises an error: for an unknown format, the whole inbox is searched.
"""

from __future__ import annotations

import base64
import json
from collections.abc import Callable, Iterator
from typing import Any
from urllib.parse import unquote, unquote_plus, urlsplit

_DEEPEST = 4  # nested envelopes, such as S3 in SNS in SQS in a list
_MOST = 5000  # records read per notification: Event Grid's largest batch


def keys(subject: str, body: object, *, depth: int = 0) -> Iterator[str]:
    """Keys of the objects in a notification. `subject` is from its CloudEvent, or ""."""
    if depth > _DEEPEST:
        return
    for item in _items(body):
        yield from keys("", item, depth=depth + 1)
    if isinstance(body, dict):
        for adapter in ADAPTERS:
            yield from adapter(subject, body)
        for inner in _enclosed(body):
            yield from keys("", inner, depth=depth + 1)


def handshake(body: object) -> dict[str, str] | None:
    """The answer to a validation request of Azure Event Grid, or None for other requests.

    https://learn.microsoft.com/azure/event-grid/end-point-validation-event-grid-events-schema
    """
    for item in _items(body) or [body]:
        if _at(item, "eventType") == "Microsoft.EventGrid.SubscriptionValidationEvent":
            code = _at(item, "data", "validationCode")
            if code is not None and len(code) <= 512:
                return {"validationResponse": code}
    return None


def _s3_records(subject: str, body: dict[str, Any]) -> Iterator[str]:
    """AWS S3, MinIO's webhook and Ceph's RGW: {"Records": [{"s3": {"object": {"key": URL-encoded}}}]}.

    https://docs.aws.amazon.com/AmazonS3/latest/userguide/notification-content-structure.html
    """
    for record in _items(body.get("Records")):
        if (key := _at(record, "s3", "object", "key")) is not None:
            yield unquote_plus(key)


def _event_bridge(subject: str, body: dict[str, Any]) -> Iterator[str]:
    """AWS EventBridge, or only its `detail` from a CloudEvents source. The key may be URL-encoded or not.

    https://docs.aws.amazon.com/AmazonS3/latest/userguide/ev-events.html
    """
    for path in (("detail", "object", "key"), ("object", "key")):
        if (key := _at(body, *path)) is not None:
            yield from {key: None, unquote_plus(key): None}


def _google(subject: str, body: dict[str, Any]) -> Iterator[str]:
    """Google Cloud Storage: Pub/Sub's push ({"message": {"attributes": {"objectId"}}}), and Eventarc's CloudEvent.

    https://cloud.google.com/storage/docs/pubsub-notifications and …/eventarc/docs/cloudevents
    """
    key = _at(body, "message", "attributes", "objectId")
    if key is None and _at(body, "kind") == "storage#object":
        key = _at(body, "name")
    if key is not None:
        yield key
    elif subject.startswith("objects/"):
        yield subject.removeprefix("objects/")


def _azure(subject: str, body: dict[str, Any]) -> Iterator[str]:
    """Azure Event Grid, in its own schema and as a CloudEvent: subject /blobServices/default/containers/C/blobs/KEY.

    https://learn.microsoft.com/azure/event-grid/event-schema-blob-storage
    """
    name = subject or _at(body, "subject") or ""
    url = _at(body, "url") or _at(body, "data", "url") or ""
    if name.startswith("/blobServices/") and "/blobs/" in name:
        yield name.partition("/blobs/")[2]
    elif (_at(body, "api") or _at(body, "data", "api")) is not None and url:
        yield unquote(_path(url).removeprefix("/").partition("/")[2])


def _seaweedfs(subject: str, body: dict[str, Any]) -> Iterator[str]:
    """The webhook of SeaweedFS's filer: {"key": "/buckets/BUCKET/KEY", "event_type", "message"}."""
    key = _at(body, "key")
    if key is not None and key.startswith("/buckets/"):
        yield key.removeprefix("/buckets/").partition("/")[2]


ADAPTERS: tuple[Callable[[str, dict[str, Any]], Iterator[str]], ...] = (
    _s3_records,
    _event_bridge,
    _google,
    _azure,
    _seaweedfs,
)


def _enclosed(body: dict[str, Any]) -> Iterator[object]:
    """The contents of envelopes: SNS's Message, an SQS body, a batch, the data of Pub/Sub and of a CloudEvent."""
    if "specversion" in body and not (_at(body, "subject") or "").startswith("/blobServices/"):
        yield body.get("data")
    for name in ("Message", "Body", "body"):
        if isinstance(text := body.get(name), str):
            yield _json(text)
    for name in ("Messages", "Records"):
        for item in _items(body.get(name)):
            if isinstance(item, dict) and "s3" not in item:
                yield item
    data = _at(body, "message", "data")
    if data is not None and _at(body, "message", "attributes", "objectId") is None:
        try:
            yield _json(base64.b64decode(data, validate=True))
        except ValueError:
            return


def _items(value: object) -> list[object]:
    """The first items of a list. Other values have none."""
    return value[:_MOST] if isinstance(value, list) else []


def _json(text: str | bytes) -> object:
    try:
        return json.loads(text)
    except (ValueError, RecursionError):
        return None


def _path(url: str) -> str:
    try:
        return urlsplit(url).path
    except ValueError:
        return ""


def _at(value: object, *names: str) -> str | None:
    """The text at a path of fields, or None."""
    for name in names:
        value = value.get(name) if isinstance(value, dict) else None
    return value if isinstance(value, str) else None
