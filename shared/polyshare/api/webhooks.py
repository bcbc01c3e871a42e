"""Bodies of the function webhooks, and the events that it sends."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated

from msgspec import Meta, Struct

from polyshare.api.common import Address, Id, Name, Organisation, Request, Time, Version

WEBHOOK_EVENTS: Mapping[str, str] = {  # name in a subscription → type of the CloudEvent
    "dataset": "polyshare.dataset.registered",
    "imported": "polyshare.model.imported",
    "trained": "polyshare.model.trained",
    "translated": "polyshare.model.translated",
    "evaluated": "polyshare.model.evaluated",
    "failed": "polyshare.asset.failed",
    "alias": "polyshare.alias.changed",
    "revoked": "polyshare.asset.revoked",
}


class AddWebhook(Request, kw_only=True):
    """Subscribe to the events of assets that the caller can read as a member of one organisation."""

    url: Annotated[str, Meta(max_length=2000)]
    on: list[Annotated[str, Meta(extra_json_schema={"enum": list(WEBHOOK_EVENTS)})]] | None = None
    """Default: all events."""
    only: Annotated[str, Meta(max_length=200)] | None = None
    """`org` or `org/name`: only these assets, and their translations and evaluations."""
    organisation: Organisation | None = None
    """Required for members of several organisations."""


class Webhook(Struct, kw_only=True):
    """A subscription, and the state of its deliveries."""

    id: Id
    organisation: Name
    by: str
    at: Time
    url: str
    """Without its query, which can contain a secret. Only its creator sees the path."""
    on: list[str]
    only: str | None
    pending: int
    """The number of events that wait for an attempt."""
    dropped: int
    """The number of events that were given up."""
    delivered: Time | None
    """The last successful attempt."""
    failed: Time | None
    """The last failed attempt."""
    failure: str | None
    """The reason for that."""
    disabled: str | None
    """Why it gets no more events. Add it again to enable it."""
    secret: str | None = None
    """The key of the signatures. Lists don't contain it."""
    expires: Time | None = None
    """When it ends, unless its creator uses a newer login before. Null if its token is gone, or if it is from an
    earlier release and waits for its creator's next request."""


class Webhooks(Struct):
    webhooks: list[Webhook]


class WebhookTest(Struct):
    """The outcome of a test event."""

    delivered: bool
    detail: str


class WebhookData(Struct, kw_only=True):
    """The data of an event: the asset at the time of sending."""

    id: Id
    ref: str
    kind: str
    organisation: Name
    name: Name | None
    version: Version | None
    address: Address | None
    revoked: bool
    translation_of: str | None
    reason: str | None
    alias: str | None = None
    removed: bool | None = None
    model: str | None = None
    """Of an evaluation, like `dataset` and `scores`."""
    dataset: str | None = None
    scores: dict[str, float] | None = None
