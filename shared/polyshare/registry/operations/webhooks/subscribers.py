"""The rights of a webhook: its creator's read access in one organisation, while the login or the token lasts."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

import sqlalchemy as sa

from polyshare.core.domain.assets import Caller, Role
from polyshare.errors import Unavailable
from polyshare.registry.catalogue.roles import RoleStatement
from polyshare.registry.catalogue.tables import deliveries, tokens, webhooks
from polyshare.registry.context import Ports
from polyshare.registry.operations.audit import note

_NOW: sa.BindParameter[float] = sa.bindparam("now")
_TOKEN_EXPIRES = sa.select(tokens.c.expires).where(tokens.c.digest == webhooks.c.token).scalar_subquery()
_EXPIRES = sa.func.coalesce(_TOKEN_EXPIRES, webhooks.c.expires)
_HAS_TOKEN = sa.exists().where(tokens.c.digest == webhooks.c.token, tokens.c.expires > _NOW)
# Why a webhook gets no events, or NULL. Statements with it have the parameter `now`.
_WHY_DISABLED = sa.case(
    (webhooks.c.disabled.is_not(None), webhooks.c.disabled),
    (webhooks.c.token.is_not(None) & ~_HAS_TOKEN, "its token was revoked or has expired"),
    (webhooks.c.expires <= _NOW, "its creator's login has expired"),
)
ENABLED = sa.select(webhooks).where(_WHY_DISABLED.is_(None))
WEBHOOKS = sa.select(webhooks, _WHY_DISABLED.label("why_disabled"), _EXPIRES.label("ends"))


def subscriber(subject: str, organisation: str) -> Caller:
    return Caller(subject, {organisation: Role.READER})


def is_unconfirmed(webhook: sa.Row[Any]) -> bool:
    """Whether a person's webhook was stored without an end, and no login has shown since how long it may last."""
    return webhook.token is None and webhook.expires is None


def follow_login(ports: Ports, login: Caller) -> None:
    """Renew a person's webhooks in the organisations of a login."""
    with ports.catalogue.reading() as connection:
        found = connection.execute(_enabled_of(login.subject)).all()
    for webhook in found:
        if login.role(webhook.organisation) is not None:
            with suppress(Unavailable):  # the login can still read a read-only database, and the next one renews
                _renew(ports, webhook, login)


def follow_leaver(connection: sa.Connection, caller: Caller, left: RoleStatement, now: float) -> None:
    """Disable the webhooks that a person added before leaving an organisation."""
    earlier = _enabled_of(left.subject).where(webhooks.c.organisation == left.organisation, webhooks.c.at < left.reach)
    for webhook in connection.execute(earlier).all():
        disable(connection, webhook.id, f"its creator left {left.organisation}")
        detail = {"id": webhook.id}
        note(connection, caller, "disable_webhook", None, now, organisation=left.organisation, detail=detail)


def disable(connection: sa.Connection, webhook: str, reason: str) -> None:
    """Stop a webhook, and drop its queue. Every transaction locks the webhook before its queue."""
    connection.execute(webhooks.update().where(webhooks.c.id == webhook).values(disabled=reason))
    drop_queue(connection, webhook)


def drop_queue(connection: sa.Connection, webhook: str) -> None:
    """Delete the pending events of a locked webhook, and count them."""
    count = connection.execute(deliveries.delete().where(deliveries.c.webhook == webhook)).rowcount
    connection.execute(webhooks.update().where(webhooks.c.id == webhook).values(dropped=webhooks.c.dropped + count))


def _enabled_of(person: str) -> sa.Select[Any]:
    mine = webhooks.c.subject == person, webhooks.c.token.is_(None), webhooks.c.disabled.is_(None)
    return sa.select(webhooks).where(*mine)


def _renew(ports: Ports, webhook: sa.Row[Any], login: Caller) -> None:
    now, until = ports.clock.now(), login.access_until
    has_expired = webhook.expires is not None and webhook.expires <= now
    if has_expired and login.is_embedded:  # the operator may have given the name to the next guest
        return
    ends_earlier = webhooks.c.expires.is_(None) | (webhooks.c.expires < until)
    with ports.catalogue.transaction() as connection:
        connection.execute(webhooks.update().where(webhooks.c.id == webhook.id, ends_earlier).values(expires=until))
        if is_unconfirmed(webhook):
            connection.execute(deliveries.update().where(deliveries.c.webhook == webhook.id).values(due=now))
