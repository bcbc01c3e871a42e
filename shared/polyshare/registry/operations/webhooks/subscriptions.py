"""Add, list, test and remove webhooks. Their creators and the admins of their organisation manage them."""

from __future__ import annotations

import asyncio
import base64
from contextlib import suppress
from typing import Any

import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.api import WEBHOOK_EVENTS, AddWebhook, Webhook, Webhooks, WebhookTest
from polyshare.core.domain.assets import Caller, Role, check_name
from polyshare.core.events import Event
from polyshare.core.transport.destinations import Destinations, parse_url
from polyshare.errors import Conflict, Invalid, NotFound
from polyshare.registry.catalogue.locks import lock
from polyshare.registry.catalogue.position import advance
from polyshare.registry.catalogue.tables import deliveries, webhooks
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import check_role_again, organisation_of
from polyshare.registry.operations.audit import note
from polyshare.registry.operations.webhooks import queue
from polyshare.registry.operations.webhooks.sender import send
from polyshare.registry.operations.webhooks.subscribers import WEBHOOKS

MOST_WEBHOOKS = 50  # of an organisation
TEST_EVENT = "polyshare.webhook.test"
_LOOKUP_SECONDS = 2.0
_PENDING = sa.select(sa.func.count()).where(deliveries.c.webhook == webhooks.c.id).scalar_subquery().label("pending")


def add(ports: Ports, caller: Caller, body: AddWebhook) -> Webhook:
    """Add a webhook, and return it with its secret. A repeated request enables, renews and returns the existing one.

    Raises Forbidden for a destination that the operator doesn't permit, Conflict if there are too many webhooks.
    """
    organisation, url = organisation_of(caller, body.organisation, role=Role.READER), parse_url(body.url)
    wanted = {"subject": caller.subject, "url": str(url), "events": _events(body.on), "scope": _scope(body.only)}
    destinations = Destinations(ports.settings.webhook_destinations, ports.resolve)
    with suppress(OSError):  # the name may exist later, and each attempt checks it again
        asyncio.run(asyncio.wait_for(destinations.addresses(url), _LOOKUP_SECONDS))
    now = ports.clock.now()
    with ports.catalogue.transaction() as connection:
        check_role_again(connection, caller, organisation, Role.READER)
        lock(connection, f"webhooks {organisation}")
        others = connection.execute(sa.select(webhooks).where(webhooks.c.organisation == organisation)).all()
        same = next((row for row in others if wanted.items() <= row._asdict().items()), None)
        enabled = {"at": now, "token": caller.token_digest, "expires": _expires(caller, same), "disabled": None}
        if same is not None:
            webhook = same.id
            connection.execute(webhooks.update().where(webhooks.c.id == webhook).values(enabled))
        elif len(others) < MOST_WEBHOOKS:
            webhook, secret = ports.new_id(), "whsec_" + base64.b64encode(ports.random.bytes(32)).decode()
            new = {"id": webhook, "organisation": organisation, "secret": secret}
            connection.execute(webhooks.insert().values(**new, **wanted, **enabled))
        else:
            raise Conflict(f"{organisation} has {MOST_WEBHOOKS} webhooks, which is the limit: remove one")
        detail = {"id": webhook, "host": url.host}
        note(connection, caller, "add_webhook", None, now, organisation=organisation, detail=detail)
    row = _find(ports, caller, webhook)
    return replace(_shown(row, caller), secret=row.secret)


def listed(ports: Ports, caller: Caller) -> Webhooks:
    """The caller's webhooks, and all of the organisations in which the caller is admin."""
    return Webhooks([_shown(row, caller) for row in _managed(ports, caller)])


async def send_test(ports: Ports, caller: Caller, webhook: str) -> WebhookTest:
    """Send a test event once. If it arrives, pending events are sent without further delay. Raises NotFound."""
    row, now = await asyncio.to_thread(_find, ports, caller, webhook), ports.clock.now()
    if row.why_disabled:
        return WebhookTest(False, f"the webhook is disabled, because {row.why_disabled}: add it again")
    event = Event(TEST_EVENT, ports.new_id(), data={"webhook": webhook}, time=now)
    destinations = Destinations(ports.settings.webhook_destinations, ports.resolve)
    attempt = await send(destinations, row.url, row.secret, event, now)

    def record() -> None:
        outcome = {"delivered": now} if attempt.delivered else {"failed": now, "failure": attempt.detail}
        with ports.catalogue.transaction() as connection:
            connection.execute(webhooks.update().where(webhooks.c.id == webhook).values(outcome))
            if attempt.delivered and row.pending:
                connection.execute(deliveries.update().where(deliveries.c.webhook == webhook).values(due=now))
                queue.wake(connection, ports)

    await asyncio.to_thread(record)
    return WebhookTest(attempt.delivered, attempt.detail)


def remove(ports: Ports, caller: Caller, webhook: str) -> Webhooks:
    """Delete a webhook with its pending events, and return the others. Raises NotFound."""
    organisation, now = _find(ports, caller, webhook).organisation, ports.clock.now()
    with ports.catalogue.transaction() as connection:
        connection.execute(webhooks.delete().where(webhooks.c.id == webhook))
        connection.execute(deliveries.delete().where(deliveries.c.webhook == webhook))
        advance(connection)
        note(connection, caller, "remove_webhook", None, now, organisation=organisation, detail={"id": webhook})
    return listed(ports, caller)


def _events(names: list[str] | None) -> list[str]:
    unknown = [name for name in names or () if name not in WEBHOOK_EVENTS]
    if unknown or names == []:
        problem = f"unknown event {unknown[0][:100]!r}" if unknown else "the list of events is empty"
        raise Invalid(f"{problem}; choose from: {', '.join(WEBHOOK_EVENTS)}")
    return [name for name in WEBHOOK_EVENTS if names is None or name in names]


def _scope(only: str | None) -> str | None:
    try:
        return None if only is None else "/".join(map(check_name, only.split("/", 1)))
    except Invalid as error:
        raise Invalid(f"only is {only!r}: write org or org/name, in lower case and without a version") from error


def _expires(caller: Caller, stored: sa.Row[Any] | None) -> float | None:
    """When a person's webhook ends; None for a machine. A shorter login doesn't shorten it."""
    if caller.is_machine:
        return None
    if stored is None or stored.expires is None:
        return caller.access_until
    return float(max(stored.expires, caller.access_until))


def _managed(ports: Ports, caller: Caller) -> list[sa.Row[Any]]:
    query = WEBHOOKS.add_columns(_PENDING).where(webhooks.c.organisation.in_(list(caller.organisations)))
    with ports.catalogue.reading() as connection:
        rows = connection.execute(query.order_by(webhooks.c.id), {"now": ports.clock.now()}).all()
    return [row for row in rows if row.subject == caller.subject or caller.role(row.organisation) == Role.ADMIN]


def _find(ports: Ports, caller: Caller, webhook: str) -> sa.Row[Any]:
    for row in _managed(ports, caller):
        if row.id == webhook:
            return row
    raise NotFound("you have no webhook with this id: see polyshare webhook list")


def _shown(row: sa.Row[Any], caller: Caller) -> Webhook:
    url = parse_url(row.url).copy_with(query=None, fragment=None)
    return Webhook(
        by=row.subject,
        url=str(url if row.subject == caller.subject else url.copy_with(path="")),
        on=row.events,
        only=row.scope,
        disabled=row.why_disabled,
        expires=row.ends,
        id=row.id,
        organisation=row.organisation,
        at=row.at,
        pending=row.pending,
        dropped=row.dropped,
        delivered=row.delivered,
        failed=row.failed,
        failure=row.failure,
    )
