"""Transactional outbox: events are stored in the transaction of the change that they belong to."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import sqlalchemy as sa

from polyshare.core.events import Event
from polyshare.registry.catalogue.locks import lock
from polyshare.registry.catalogue.tables import outbox

if TYPE_CHECKING:
    from polyshare.registry.context import Ports


_IS_DUE = sa.select(outbox.c.row).where(outbox.c.due <= sa.bindparam("now")).limit(1)
_DUE = (
    sa.select(outbox)
    .where(outbox.c.due <= sa.bindparam("now"))
    .order_by(outbox.c.due, outbox.c.row)
    .limit(sa.bindparam("most"))
    .with_for_update(skip_locked=True)
)
_POSTPONE = (
    outbox.update()
    .where(outbox.c.row == sa.bindparam("which"))
    .values(due=sa.bindparam("again"), attempts=outbox.c.attempts + 1)
)
_DELETE = outbox.delete().where(sa.tuple_(outbox.c.id, outbox.c.attempts).in_(sa.bindparam("sent", expanding=True)))


def append(
    connection: sa.Connection,
    type: str,
    *,
    subject: str,
    data: Mapping[str, Any] | None = None,
    trace: str | None = None,
    ports: Ports,
) -> None:
    """Add an event, which is sent after the transaction commits. `trace` defaults to the current trace."""
    now = ports.clock.now()
    values = {"id": ports.new_id(), "type": type, "subject": subject, "data": dict(data or {}), "at": now, "due": now}
    if trace:
        values["traceparent"] = trace
    connection.execute(outbox.insert(), values)


def put_back(connection: sa.Connection, event: Event, *, due: float) -> None:
    """Queue an event to be sent again. Idempotent."""
    lock(connection, f"event {event.source} {event.id}")
    again = outbox.update().where(outbox.c.id == event.id).values(due=due, attempts=outbox.c.attempts + 1)
    if connection.execute(again).rowcount == 0:
        values = {"id": event.id, "type": event.type, "subject": event.subject, "data": dict(event.data)}
        if event.traceparent:
            values["traceparent"] = event.traceparent
        connection.execute(outbox.insert().values(**values, at=event.time or due, due=due))


def deliver(ports: Ports, *, limit: int = 100) -> int:
    """Send due events, the longest due first, and return the number of accepted ones. Others are sent again later.

    Safe to run concurrently: each call locks its own rows and skips locked ones.
    """
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:  # usually none is due: check without a lock
        if connection.execute(_IS_DUE, {"now": now}).first() is None:
            return 0
    with ports.catalogue.transaction(flushed=False) as connection:
        rows = connection.execute(_DUE, {"now": now, "most": limit}).all()
        if not rows:
            return 0
        # Postpone the events while they are sent. If this process dies, they become due again.
        connection.execute(
            _POSTPONE,
            [{"which": row.row, "again": now + min(2**row.attempts, 60) + 5.0} for row in rows],
        )
    batch = [
        Event(row.type, row.id, row.subject, row.data, time=row.at, traceparent=row.traceparent or "") for row in rows
    ]
    # Delete by id, since row numbers are reused, and only if `attempts` is unchanged: a dead letter may have been put
    # back in the meantime.
    sent = [(row.id, row.attempts + 1) for row, ok in zip(rows, ports.bus.publish(batch), strict=True) if ok]
    if sent:
        with ports.catalogue.transaction(flushed=False) as connection:
            connection.execute(_DELETE, {"sent": sent})
    return len(sent)
