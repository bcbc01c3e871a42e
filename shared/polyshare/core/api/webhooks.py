"""Bodies of the function webhooks, and the events that it sends."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated

from msgspec import Meta, Struct

from polyshare.core.api.common import Address, Id, Name, Organisation, Request, Time, Version
from polyshare.core.api.govern import RetrainingRound

WEBHOOK_EVENTS: Mapping[str, str] = {  # name in a subscription → type of the CloudEvent
    "dataset": "polyshare.dataset.registered",
    "imported": "polyshare.model.imported",
    "trained": "polyshare.model.trained",
    "translated": "polyshare.model.translated",
    "evaluated": "polyshare.model.evaluated",
    "failed": "polyshare.asset.failed",
    "alias": "polyshare.alias.changed",
    "retrained": "polyshare.alias.retrained",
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
    """When it ends, unless its creator uses a newer login before. Null if its token is gone, or if that is
    unknown, and it waits for its creator's next request."""


class Webhooks(Struct):
    webhooks: list[Webhook]


class WebhookTest(Struct):
    """The outcome of a test event."""

    delivered: bool
    detail: str


class WebhookData(Struct, kw_only=True):
    """The data of an event: the asset at the time of sending."""

    id: Id
    """The asset's UUID."""
    ref: str
    """A reference such as `acme/reader@3`, or the UUID of an asset without a name."""
    kind: str
    """`dataset`, `model`, `imported_model`, `translation` or `evaluation`."""
    organisation: Name
    """The asset's organisation, or the one that requested an evaluation."""
    name: Name | None
    """The asset's name, without the organisation."""
    version: Version | None
    """The version of that name."""
    address: Address | None
    """The address of the asset's contract."""
    revoked: bool
    """Whether the asset is revoked."""
    translation_of: str | None
    """The model of a translation, if you can read that model."""
    reason: str | None
    """The reason for a failure or a revocation."""
    alias: str | None = None
    """The alias that changed, or whose round of retraining has ended."""
    removed: bool | None = None
    """Whether that alias was removed."""
    model: str | None = None
    """The model of an evaluation."""
    dataset: str | None = None
    """The dataset of an evaluation."""
    scores: dict[str, float] | None = None
    """The scores of an evaluation, by metric."""
    round: RetrainingRound | None = None
    """The round that has ended, with its `dataset`, `model`, `outcome`, `reason` and `scores`."""
