"""Queues events for webhooks, in the same transaction as the change that they report.

Each queued event is a row of `deliveries`. A WEBHOOK_DUE event in the outbox then wakes the sender,
`delivery.send_due`.
"""

from __future__ import annotations

import uuid
from collections.abc import Mapping, Sequence
from functools import cache
from typing import Any

import sqlalchemy as sa

from polyshare.core.domain.assets import COMPLETED_STATE, Kind
from polyshare.core.events import WEBHOOK_DUE, Event
from polyshare.registry.catalogue import outbox
from polyshare.registry.catalogue.assets import Asset, get_assets
from polyshare.registry.catalogue.tables import assets, deliveries, webhooks
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import readable_among
from polyshare.registry.operations.evaluations.views import seen_by_id
from polyshare.registry.operations.rule import models_of
from polyshare.registry.operations.webhooks.subscribers import ENABLED, subscriber

# Ledger action → event → the assets that get it. These events wait for the ledger, so receivers can verify at once.
_ANCHORED = {
    "register": {"dataset": assets.c.kind == Kind.DATASET, "imported": assets.c.kind == Kind.IMPORTED_MODEL},
    "result": {state.value: assets.c.state == state for state in COMPLETED_STATE.values()},
}
_DUE = sa.select(webhooks.c.id).where(
    webhooks.c.paused <= sa.bindparam("now"),
    sa.exists().where(deliveries.c.webhook == webhooks.c.id, deliveries.c.due <= sa.bindparam("now")),
)


def announce(
    connection: sa.Connection, ports: Ports, event: str, ids: Sequence[str], detail: Mapping[str, object] = {}
) -> None:
    """Queue an event of `api.WEBHOOK_EVENTS` about each asset, for the subscribers that can read it."""
    now = ports.clock.now()
    hooks = [hook for hook in connection.execute(ENABLED, {"now": now}) if event in hook.events]
    if not hooks:
        return
    found = get_assets(connection, ids)
    models = models_of(connection, found)
    concerned = [*ids, *(model.id for model in models.values())]

    @cache
    def readable(subject: str, organisation: str) -> set[str]:
        return readable_among(connection, subscriber(subject, organisation), concerned, now)

    def is_wanted(hook: sa.Row[Any], asset: Asset) -> bool:
        if asset.kind == Kind.EVALUATION:
            return _wants_evaluation(connection, hook, asset, now)
        return _is_wanted(hook.scope, asset, models.get(asset.id, asset), readable(hook.subject, hook.organisation))

    change = ports.new_id() if detail else ""  # other events happen once, and keep their id if a crash repeats them
    rows = [
        {"id": str(uuid.uuid5(uuid.UUID(hook.id), event + asset.id + change)), "webhook": hook.id, "asset": asset.id}
        for hook in hooks
        for asset in found
        if is_wanted(hook, asset)
    ]
    if rows:
        connection.execute(deliveries.insert().values(event=event, detail=dict(detail), at=now, due=now), rows)
        wake(connection, ports)


def announce_anchored(connection: sa.Connection, ports: Ports, action: str, ids: Sequence[str]) -> None:
    """Queue the events of a mined transaction. Without webhooks, that takes one query."""
    if action in _ANCHORED and connection.execute(ENABLED, {"now": ports.clock.now()}).first():
        for event, condition in _ANCHORED[action].items():
            if found := connection.scalars(sa.select(assets.c.id).where(assets.c.id.in_(ids), condition)).all():
                announce(connection, ports, event, found)


def wake(connection: sa.Connection, ports: Ports) -> None:
    """Wake the sender after the commit, if this process can continue to work after its response (`background`).

    Otherwise the user's request would have to wait for the sender. So nothing happens here, and the periodic `sweep`
    calls `wake_webhooks` later.
    """
    if ports.settings.background:
        outbox.append(connection, WEBHOOK_DUE, subject="", ports=ports)


def wake_webhooks(ports: Ports) -> None:
    """Wake the sender if an attempt is due. Without the setting `background`, this waits until the sender answers."""
    if due(ports):
        ports.bus.publish([Event(WEBHOOK_DUE, ports.new_id(), time=ports.clock.now())])


def due(ports: Ports) -> Sequence[str]:
    """The ids of the webhooks for which an attempt can start."""
    with ports.catalogue.reading() as connection:
        return connection.scalars(_DUE, {"now": ports.clock.now()}).all()


def _is_wanted(scope: str | None, asset: Asset, named: Asset, readable: set[str]) -> bool:
    """Whether a webhook gets the events of an asset. `readable` has the ids that its subscriber can read.

    `scope` is None for all assets, an organisation, or `org/name`. `named` is the asset that supplies this name: the
    model if `asset` is its ONNX translation, and otherwise `asset` itself. A name matches only if the subscriber can
    read `named` too, because the match would reveal the model's name.
    """
    by_name = scope == f"{named.organisation}/{named.name}" and named.id in readable
    return asset.id in readable and (by_name or scope in (None, asset.organisation))


def _wants_evaluation(connection: sa.Connection, hook: sa.Row[Any], asset: Asset, now: float) -> bool:
    """An evaluation is in the scope of its dataset, and in that of its model."""
    found = seen_by_id(connection, subscriber(hook.subject, hook.organisation), asset.id, now)
    if found is None:
        return False
    names = [reference.partition("@")[0] for reference in (found.dataset, found.model or "")]
    return hook.scope in (None, *names, *(name.partition("/")[0] for name in names))
