"""Events between the functions: CloudEvents 1.0 and their routes.

On Knative, the routes become Triggers and `BrokerBus` posts to the broker. In the embedded stack, `HttpBus` posts to
the functions. Knative triggers can't add headers, and brokers store events. So an event has no token but an extension
attribute `signature`, valid for this event only. Brokers may reformat JSON but not strings, so the data of a signed
event is a string, `{"signed": "{…}"}`, which is parsed after verification.
"""

from __future__ import annotations

import hashlib
import hmac
import json
import re
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any

import msgspec
from cloudevents.conversion import to_structured
from cloudevents.exceptions import GenericException
from cloudevents.http import CloudEvent, from_http

from polyshare.core.domain import decoding
from polyshare.core.transport.addresses import function_url
from polyshare.errors import Invalid, Misconfigured, Unauthenticated

SOURCE = "polyshare"
LARGEST_EVENT = 1024 * 1024  # bytes
_MOST_SIGNED_VALUES = 30_000  # more than the ids that fit into the largest event
_OTHER_TOKEN = re.compile(r"^(next|previous) (\S+)[ \t\r]*$", re.MULTILINE)

ASSET_REGISTERED = "polyshare.asset.registered"
ASSET_ANCHORED = "polyshare.asset.anchored"
RESULT_RECORDED = "polyshare.result.recorded"
RESULT_ANCHORED = "polyshare.result.anchored"
ASSET_REVOKED = "polyshare.asset.revoked"
REVOCATION_ANCHORED = "polyshare.revocation.anchored"
ASSET_ATTESTED = "polyshare.asset.attested"
JOB_READY = "polyshare.job.ready"
JOB_CANCELLED = "polyshare.job.cancelled"
INBOX_CHANGED = "polyshare.inbox.changed"
SWEEP_DUE = "polyshare.sweep.due"
WEBHOOK_DUE = "polyshare.webhook.due"

ROUTES: Mapping[str, tuple[str, ...]] = {
    ASSET_REGISTERED: ("anchor",),
    ASSET_ANCHORED: ("run_job",),
    RESULT_RECORDED: ("anchor",),
    RESULT_ANCHORED: ("translate",),
    ASSET_REVOKED: ("anchor",),
    REVOCATION_ANCHORED: (),
    ASSET_ATTESTED: ("anchor",),
    JOB_READY: ("run_job",),
    JOB_CANCELLED: ("run_job",),
    INBOX_CHANGED: ("register_dataset",),
    SWEEP_DUE: ("sweep",),
    WEBHOOK_DUE: ("webhooks",),
}

# Functions that need only one of many events: they read their work from the catalogue.
COALESCED = frozenset({"anchor", "webhooks"})
PERMANENT_FAILURES = frozenset({400, 403, 422})  # no retry after these statuses; the subscriber logs the reason


@dataclass(frozen=True, slots=True)
class Event:
    """A CloudEvent. (source, id) identifies it across deliveries."""

    type: str
    id: str
    subject: str = ""
    data: Mapping[str, Any] = field(default_factory=dict)
    source: str = SOURCE
    time: float = 0.0  # Unix seconds
    refused: int = 0  # of a dead letter: the last status from its subscriber; 0 without an answer
    traceparent: str = ""  # W3C; CloudEvents' extension for distributed tracing

    @property
    def assets(self) -> list[str]:
        """The ids of the event's assets. One ledger transaction can concern many assets."""
        listed = self.data.get("assets", [self.subject])
        if not isinstance(listed, list) or not all(isinstance(asset, str) for asset in listed):
            raise Invalid("the event's data.assets is not a list of ids")
        return listed

    def structured(self, token: str | None = None) -> tuple[dict[str, str], bytes]:
        """Headers and body in CloudEvents' structured mode. With a token, the event is signed."""
        attributes = {
            "id": self.id,
            "source": self.source,
            "type": self.type,
            "time": datetime.fromtimestamp(self.time, UTC).isoformat(),
            "datacontenttype": "application/json",
        }
        data = dict(self.data)
        if self.subject:
            attributes["subject"] = self.subject
        if token is not None:
            data = {"signed": json.dumps(data)}
            attributes["signature"] = _sign(token, self.type, self.id, self.source, self.subject, data["signed"])
        trace = {"traceparent": self.traceparent} if self.traceparent else {}
        headers, body = to_structured(CloudEvent(attributes | trace, data))
        return headers | trace, body


@dataclass(frozen=True, slots=True, repr=False)
class EventTokens:
    """The content of the event token's file. Senders use the current token, and receivers accept all of them.

    During a rotation, the file has a further line `next TOKEN` or `previous TOKEN`. So the functions need not get a
    new file at the same moment, and the events in a broker stay valid.
    """

    current: str
    next: str = ""
    previous: str = ""

    @classmethod
    def parse(cls, text: str) -> EventTokens:
        """Raises Misconfigured if there is no current token."""
        others = dict(_OTHER_TOKEN.findall(text))
        current = _OTHER_TOKEN.sub("", text).strip()
        if not current:
            raise Misconfigured("the file in POLYSHARE_EVENT_TOKEN_FILE has no current token: add it as the first line")
        return cls(current, **others)

    def text(self) -> str:
        others = {"next": self.next, "previous": self.previous}
        return "\n".join([self.current, *(f"{name} {token}" for name, token in others.items() if token)])

    @property
    def accepted(self) -> list[str]:
        return [token for token in (self.current, self.next, self.previous) if token]


class _Signed(msgspec.Struct):
    signed: str


def is_event(headers: Mapping[str, str]) -> bool:
    """Whether an HTTP request is a CloudEvent, in binary or structured mode. Header names are lower case."""
    return "ce-id" in headers or headers.get("content-type", "").startswith("application/cloudevents")


def without_null_attributes(body: bytes) -> bytes:
    """A structured CloudEvent, in which null means unset. The library fails on some nulls. Raises ValueError."""
    if b"null" not in body:
        return body
    return json.dumps({name: value for name, value in json.loads(body).items() if value is not None}).encode()


def parse(headers: Mapping[str, str], body: bytes, token: str | None = None) -> Event:
    """Read a CloudEvent in binary or structured mode. With the token's file as text, its signature is verified.

    Raises Invalid, Unauthenticated.
    """
    if token is not None and sum(map(body.count, (b",", b"[", b"{"))) > _MOST_SIGNED_VALUES:  # anyone can send it
        raise Invalid(f"the event has more than {_MOST_SIGNED_VALUES} values")
    try:
        if "ce-id" not in headers:
            body = without_null_attributes(body)
        found = from_http(headers, body, data_unmarshaller=lambda text: text)  # decoded after the signature's check
        if found["specversion"] != "1.0":
            raise ValueError(f"its specversion is {found['specversion']}")
        kind, identifier, source, subject, signature, trace = (
            _text(found, name) for name in ("type", "id", "source", "subject", "signature", "traceparent")
        )
        if not (kind and identifier and source):
            raise ValueError("its type, id or source is empty")
        data = found.data or "{}"
        if token is not None:
            data = decoding.decode(data, _Signed).signed if signature else ""
            valid = [_sign(one, kind, identifier, source, subject, data) for one in EventTokens.parse(token).accepted]
            if not any(hmac.compare_digest(signature.encode(), expected.encode()) for expected in valid):
                raise Unauthenticated("the event is not signed with the platform's event token")
        decoded = decoding.decoder(dict[str, Any] | None).decode(data) or {}
    # The library raises TypeError and AttributeError for JSON of another shape.
    except (GenericException, msgspec.MsgspecError, ValueError, TypeError, AttributeError, RecursionError) as error:
        reason = str(error)[:200].encode(errors="replace").decode()  # it can quote the body
        raise Invalid(f"not a valid CloudEvent 1.0 with a JSON object as data: {reason}") from error
    code = str(found.get("knativeerrorcode"))
    return Event(
        type=kind[:255],
        id=identifier[:255],
        subject=subject[:1024],
        source=source[:255],
        data=decoded,
        traceparent=trace,
        refused=int(code) if re.fullmatch("[0-9]{3}", code) else 0,
    )


def _text(event: CloudEvent, name: str) -> str:
    """An attribute that a database can store; "" if it is absent. The library checks no types. Raises ValueError."""
    value = event.get(name)
    if value is not None and (not isinstance(value, str) or b"\0" in value.encode()):
        raise ValueError(f"its {name} is not a string, or contains a NUL character")
    return value or ""


def _sign(token: str, *texts: str) -> str:
    """HMAC-SHA256 of type, id, source, subject and data, but not time, which brokers may change."""
    return hmac.digest(token.encode(), b"polyshare/event/2" + json.dumps(texts).encode(), hashlib.sha256).hex()


class HttpBus:
    """Posts events to their subscribers. A 2xx status or a permanent failure ends the delivery; others are retried."""

    def __init__(self, url: str, token: Callable[[], str], *, timeout: float = 60.0) -> None:
        self._url, self._token, self._timeout = url, token, timeout
        self._client: Any = None

    def publish(self, sent: Sequence[Event]) -> list[bool]:
        # The buses import httpx on first use: it slows the start of functions that never send an event.
        import httpx

        if self._client is None:
            self._client = httpx.Client(timeout=self._timeout, trust_env=False)
        posts = {_post_key(event, function): (function, event) for event in sent for function in _subscribers(event)}
        if len(posts) == 1:
            delivered = {key: self._post(*post) for key, post in posts.items()}
        else:
            with ThreadPoolExecutor(8, thread_name_prefix="bus") as pool:
                delivered = dict(zip(posts, pool.map(lambda post: self._post(*post), posts.values()), strict=True))
        return [all(delivered[_post_key(event, function)] for function in _subscribers(event)) for event in sent]

    def _post(self, function: str, event: Event) -> bool:
        import httpx

        headers, body = event.structured()
        headers["authorization"] = f"Bearer {EventTokens.parse(self._token()).current}"
        try:
            url = function_url(self._url, function)
            status = self._client.post(url, headers=headers, content=body).status_code
        except httpx.HTTPError:
            return False
        return 200 <= status < 300 or status in PERMANENT_FAILURES


class BrokerBus:
    """Posts signed events to a Knative broker. A 2xx status ends the delivery."""

    def __init__(self, url: str, token: Callable[[], str], *, timeout: float = 10.0) -> None:
        self._url, self._token, self._timeout = url, token, timeout
        self._client: Any = None

    def publish(self, sent: Sequence[Event]) -> list[bool]:
        import httpx

        if self._client is None:
            self._client = httpx.Client(timeout=self._timeout, trust_env=False)
        posts = {_broker_key(event): event for event in sent}
        with ThreadPoolExecutor(8, thread_name_prefix="bus") as pool:
            delivered = dict(zip(posts, pool.map(self._post, posts.values()), strict=True))
        return [delivered[_broker_key(event)] for event in sent]

    def _post(self, event: Event) -> bool:
        import httpx

        headers, body = event.structured(EventTokens.parse(self._token()).current)
        try:
            return bool(self._client.post(self._url, headers=headers, content=body).is_success)
        except httpx.HTTPError:
            return False


def _subscribers(event: Event) -> tuple[str, ...]:
    return ROUTES.get(event.type, ())


def _post_key(event: Event, function: str) -> tuple[str, str]:
    """Identifies a request. Of the events in a batch, a coalesced function gets only the last."""
    return function, "" if function in COALESCED else event.id


def _broker_key(event: Event) -> tuple[str, str]:
    """Like `_post_key`, for one request that reaches all subscribers."""
    return event.type, "" if COALESCED.issuperset(_subscribers(event)) and _subscribers(event) else event.id
