"""Sends the queued events: one at a time to each receiver, and to all receivers at once."""

from __future__ import annotations

import asyncio
import logging
from contextlib import suppress
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare.core.api import WEBHOOK_EVENTS, WebhookData
from polyshare.core.domain.assets import Caller, Kind
from polyshare.core.domain.decoding import convert
from polyshare.core.events import Event
from polyshare.core.transport.destinations import Destinations
from polyshare.errors import NotFound
from polyshare.registry.catalogue.assets import get_asset
from polyshare.registry.catalogue.retraining import Round, of_alias
from polyshare.registry.catalogue.tables import deliveries, webhooks
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import find
from polyshare.registry.operations.evaluations.round_views import seen_round
from polyshare.registry.operations.evaluations.views import seen_by_id
from polyshare.registry.operations.rule import models_of
from polyshare.registry.operations.webhooks import queue
from polyshare.registry.operations.webhooks.sender import ATTEMPT_SECONDS, DeliveryAttempt, send
from polyshare.registry.operations.webhooks.subscribers import WEBHOOKS, disable, drop_queue, is_unconfirmed, subscriber

RETRY_SECONDS = (5, 15, 60, 300, 1800, *(hours * 3600 for hours in (1, 3, 8, 12, 24, 24)))  # three days in all
_JITTER = 0.2  # the largest share by which a retry is earlier
_TURN_SECONDS = 10.0  # after which a turn starts no more attempts
_CLAIM_SECONDS = 2 * ATTEMPT_SECONDS  # after which the attempt of a dead process is repeated
_LONGEST_PAUSE = 3600  # seconds of a receiver's Retry-After
_log = logging.getLogger("polyshare")


@dataclass(frozen=True, slots=True, repr=False)
class _Claim:
    webhook: sa.Row[Any]
    event: Event
    attempts: int  # earlier ones


def send_due(ports: Ports) -> None:
    """Make the attempts that are due. Safe to run concurrently: a webhook is paused during an attempt.

    If the process can work after its response, this returns at once, so that no internal event waits for a receiver.
    """
    ports.detach(lambda: asyncio.run(_deliver(ports)))


async def _deliver(ports: Ports) -> None:
    destinations = Destinations(ports.settings.webhook_destinations, ports.resolve)
    until = ports.clock.now() + _TURN_SECONDS

    async def serve(webhook: str) -> None:
        while not ports.ending() and (claim := await asyncio.to_thread(_claim, ports, webhook, until)):
            attempt = await _attempt(destinations, claim, ports.clock.now())
            await asyncio.to_thread(_record, ports, claim, attempt)

    due = await asyncio.to_thread(queue.due, ports)
    for error in await asyncio.gather(*map(serve, due), return_exceptions=True):
        if error is not None:  # `sweep` wakes the sender again
            _log.error("a webhook's events could not be sent", exc_info=error)
    ports.wake()


async def _attempt(destinations: Destinations, claim: _Claim, now: float) -> DeliveryAttempt:
    if is_unconfirmed(claim.webhook):  # its events wait, as for a receiver that is down
        return DeliveryAttempt("nothing was sent, because its creator has not used the registry since the upgrade")
    return await send(destinations, claim.webhook.url, claim.webhook.secret, claim.event, now)


def _claim(ports: Ports, webhook: str, until: float) -> _Claim | None:
    """Pause a webhook for an attempt, and return its oldest due event that the subscriber can still read.

    The unreadable events before it are deleted. Returns None if there is nothing to send, or after the time `until`.
    """
    while True:
        with ports.catalogue.transaction(flushed=False) as connection:
            now, mine = ports.clock.now(), webhooks.c.id == webhook
            hook = connection.execute(WEBHOOKS.where(mine).with_for_update(), {"now": now}).first()
            due = sa.select(deliveries).where(deliveries.c.webhook == webhook, deliveries.c.due <= now)
            row = connection.execute(due.order_by(deliveries.c.row).limit(1)).first()
            if hook is None or row is None or hook.paused > now:
                return None
            if hook.why_disabled:
                drop_queue(connection, webhook)
                return None
            if now > until:
                queue.wake(connection, ports)
                return None
            if event := _event(connection, subscriber(hook.subject, hook.organisation), row, now):
                connection.execute(webhooks.update().where(mine).values(paused=now + _CLAIM_SECONDS))
                return _Claim(hook, event, row.attempts)
            connection.execute(deliveries.delete().where(deliveries.c.row == row.row))


def _event(connection: sa.Connection, caller: Caller, row: sa.Row[Any], now: float) -> Event | None:
    """The event to send for a row of `deliveries`; None if the subscriber may not read it."""
    is_evaluation = get_asset(connection, row.asset).kind == Kind.EVALUATION
    describe = _of_evaluation if is_evaluation else _of_asset
    data = describe(connection, caller, row, now)
    if data is None:
        return None
    return Event(WEBHOOK_EVENTS[row.event], row.id, data.id, msgspec.to_builtins(data), time=row.at)


def _of_asset(connection: sa.Connection, caller: Caller, row: sa.Row[Any], now: float) -> WebhookData | None:
    """The data of an event about an asset; None if the caller may not get it.

    Of an erased asset, only the revocation is sent, because copies of the asset exist.
    """
    try:
        asset = find(connection, caller, row.asset, now)
    except NotFound:
        return None
    if asset.erased is not None and row.event != "revoked":
        return None
    detail = dict(row.detail)
    if "round" in detail:
        query = of_alias(asset.organisation, asset.name, detail["alias"]).filter_by(topic=detail["round"])
        state = connection.scalar(query)  # a restore may have lost it
        detail["round"] = state and seen_round(connection, caller, asset.organisation, convert(state, Round), now)
        if detail["round"] is None:
            return None
    translation_of = None
    if model := models_of(connection, [asset]).get(asset.id):
        with suppress(NotFound):
            translation_of = find(connection, caller, model.id, now).reference
    return WebhookData(
        id=asset.id,
        ref=asset.reference,
        kind=asset.kind.label,
        organisation=asset.organisation,
        name=asset.name,
        version=asset.version,
        address=asset.address,
        revoked=asset.revoked is not None,
        translation_of=translation_of,
        reason={"failed": asset.reason, "revoked": asset.revocation_reason}.get(row.event),
        **detail,
    )


def _of_evaluation(connection: sa.Connection, caller: Caller, row: sa.Row[Any], now: float) -> WebhookData | None:
    """The data of an event about an evaluation; None if the caller can't see it.

    They come only from the caller's view, so that a partner gets no more than the function `evaluate` shows.
    """
    evaluation = seen_by_id(connection, caller, row.asset, now)
    if evaluation is None:
        return None
    return WebhookData(
        id=evaluation.id,
        ref=evaluation.id,
        kind=Kind.EVALUATION.label,
        organisation=evaluation.requested_by,
        name=None,
        version=None,
        address=evaluation.address,
        revoked=bool(evaluation.revoked),
        translation_of=None,
        reason=evaluation.error,
        model=evaluation.model,
        dataset=evaluation.dataset,
        scores={metric: score.value for metric, score in evaluation.scores.items()},
    )


def _record(ports: Ports, claim: _Claim, attempt: DeliveryAttempt) -> None:
    now, webhook = ports.clock.now(), claim.webhook.id
    change, sent = webhooks.update().where(webhooks.c.id == webhook), deliveries.c.id == claim.event.id
    with ports.catalogue.transaction(flushed=False) as connection:
        if attempt.delivered:
            connection.execute(change.values(paused=0, delivered=now))
            connection.execute(deliveries.delete().where(sent))
            return
        _log.info("webhook %s: %s", webhook, attempt.detail)
        paused = now + min(attempt.retry_after, _LONGEST_PAUSE)
        connection.execute(change.values(paused=paused, failed=now, failure=attempt.detail))
        if attempt.status == HTTPStatus.GONE:
            disable(connection, webhook, attempt.detail)
        elif claim.attempts < len(RETRY_SECONDS):
            again = now + _with_jitter(ports, RETRY_SECONDS[claim.attempts])
            connection.execute(deliveries.update().where(sent).values(due=again, attempts=claim.attempts + 1))
        elif (claim.webhook.delivered or 0) < claim.event.time:
            disable(connection, webhook, "the receiver accepted no event for three days")
        else:
            count = connection.execute(deliveries.delete().where(sent)).rowcount
            connection.execute(change.values(dropped=webhooks.c.dropped + count))


def _with_jitter(ports: Ports, seconds: float) -> float:
    """Shorten a delay by a random share, so that events that failed together are not all retried at the same moment."""
    share = int.from_bytes(ports.random.bytes(2)) / 2**16
    return seconds * (1 - _JITTER * share)
