"""Keeps the work of an idle registry from growing with its inbox.

After a listing of the whole inbox, `sweep` pauses in proportion to its cost. Notifications are handled meanwhile.
"""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.registry.catalogue.locks import lock
from polyshare.registry.catalogue.stages import newest_stages
from polyshare.registry.catalogue.tables import audit, leases
from polyshare.registry.context import Ports

_PAUSE = "inbox listing"  # a row of `leases`, which expires with the pause
_SOURCES_PER_SECOND = 10  # on average; each needs several queries
_OBJECTS_PER_SECOND = 250
_SHORTEST_PAUSE = 2.0  # seconds; by default, no sweep comes earlier
_LONGEST_PAUSE = 3600.0
_ACTIVE_SECONDS = 120.0  # after a change; a cluster sweeps several times in this time


def pause_after(ports: Ports, *, sources: int, objects: int) -> None:
    """Begin the pause after a listing of this size."""
    seconds = min(sources / _SOURCES_PER_SECOND + objects / _OBJECTS_PER_SECOND, _LONGEST_PAUSE)
    if seconds < _SHORTEST_PAUSE:
        return
    with ports.catalogue.transaction() as connection:
        lock(connection, _PAUSE)
        connection.execute(leases.delete().where(leases.c.name == _PAUSE))
        connection.execute(leases.insert().values(name=_PAUSE, holder="", fence=0, expires=ports.clock.now() + seconds))


def is_paused(ports: Ports) -> bool:
    with ports.catalogue.reading() as connection:
        end = connection.scalar(sa.select(leases.c.expires).where(leases.c.name == _PAUSE))
    return bool((end or 0.0) > ports.clock.now())


def is_idle(ports: Ports) -> bool:
    """Whether the listing is paused, and no asset has changed lately. Queries on all drops can then wait too.

    An ingest adds stages, and an erasure or a change of visibility enters the audit log.
    """
    if not is_paused(ports):
        return False
    with ports.catalogue.reading() as connection:
        last_stage = connection.scalar(sa.select(newest_stages(1).subquery().c.at))
        last_action = connection.scalar(sa.select(audit.c.at).order_by(audit.c.row.desc()).limit(1))
    changed: float = max(last_stage or 0.0, last_action or 0.0)
    return changed < ports.clock.now() - _ACTIVE_SECONDS
