"""Counts of refused uploads and completed sweeps, for metrics.

They are in the database, because functions scale to zero. Each tally is a row of `leases`, in which `fence` is the
count, and `expires` is the time of the last increase.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from enum import StrEnum

import sqlalchemy as sa

from polyshare.errors import TooLarge, Unavailable
from polyshare.registry.catalogue.locks import lock
from polyshare.registry.catalogue.tables import leases
from polyshare.registry.context import Ports

_log = logging.getLogger("polyshare")


class Tally(StrEnum):
    """What is counted. The values are stored."""

    SWEEPS = "tally sweeps"
    HTTP_TOO_LARGE = "tally http too large"
    INBOX_TOO_LARGE = "tally inbox too large"
    INBOX_INVALID = "tally inbox invalid"


@dataclass(frozen=True, slots=True)
class Count:
    total: int = 0
    last: float = float("-inf")  # in Unix seconds


def read(connection: sa.Connection, tally: Tally) -> Count:
    row = connection.execute(sa.select(leases).where(leases.c.name == tally)).first()
    return Count() if row is None else Count(row.fence, row.expires)


def increase(ports: Ports, tally: Tally) -> None:
    """Add one, in a transaction of its own. If the database refuses that, the caller's work still continues."""
    now = ports.clock.now()
    addition = leases.update().where(leases.c.name == tally).values(fence=leases.c.fence + 1, expires=now)
    try:
        with ports.catalogue.transaction(flushed=False) as connection:
            lock(connection, tally)
            if not connection.execute(addition).rowcount:
                connection.execute(leases.insert().values(name=tally, holder="", fence=1, expires=now))
    except Unavailable as error:
        _log.warning("%s was not increased: %s", tally, error.message)


@contextmanager
def counting_refusal(ports: Ports) -> Iterator[None]:
    """Count a TooLarge as a refused upload over HTTP. Don't use it inside a transaction."""
    try:
        yield
    except TooLarge:
        increase(ports, Tally.HTTP_TOO_LARGE)
        raise
