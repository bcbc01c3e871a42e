"""Leases with fencing tokens: only one process at a time does a task, and a former holder can't write any more."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from types import TracebackType
from typing import TYPE_CHECKING

import sqlalchemy as sa
from sqlalchemy.exc import IntegrityError

from polyshare.errors import Conflict, Unavailable
from polyshare.registry.catalogue.tables import leases

if TYPE_CHECKING:
    from polyshare.registry.context import Ports


_NAMED = leases.c.name == sa.bindparam("lease")
_OURS = _NAMED, leases.c.fence == sa.bindparam("ours")
_EXPIRES = sa.select(leases.c.expires).where(_NAMED)
_LEASE = sa.select(leases).where(_NAMED).with_for_update()
_TAKE = leases.update().where(_NAMED)
_IS_OURS = sa.select(leases.c.fence).where(*_OURS).with_for_update()
_RENEW = leases.update().where(*_OURS).values(expires=sa.bindparam("until"))


class Superseded(Conflict):
    """The lease expired and another process acquired it."""


def is_held(ports: Ports, name: str) -> bool:
    """Whether any process holds the lease. Takes no lock."""
    with ports.catalogue.reading() as connection:
        expires = connection.scalar(_EXPIRES, {"lease": name})
    return expires is not None and expires > ports.clock.now()


def acquire(ports: Ports, name: str, seconds: float) -> Lease | None:
    """Acquire a lease for so many seconds; None if another process holds it."""
    now = ports.clock.now()
    try:
        with ports.catalogue.transaction() as connection:  # flushed, so that no fence is used twice
            row = connection.execute(_LEASE, {"lease": name}).first()
            if row is not None and row.expires > now:
                return None
            fence = row.fence + 1 if row is not None else 1
            values = {"holder": ports.holder, "fence": fence, "expires": now + seconds}
            if row is None:
                connection.execute(leases.insert(), {"name": name, **values})
            else:
                connection.execute(_TAKE, {"lease": name, **values})
    except IntegrityError:  # another process inserted the row first
        return None
    return Lease(ports, name, seconds, fence)


class Lease:
    """An acquired lease. `with` releases it at the end; after a crash it expires."""

    def __init__(self, ports: Ports, name: str, seconds: float, fence: int) -> None:
        self.fence = fence
        self._ports, self._name, self._seconds = ports, name, seconds
        self._ours = {"lease": name, "ours": fence}

    @contextmanager
    def transaction(self, *, flushed: bool = True) -> Iterator[sa.Connection]:
        """A write transaction that checks and renews the lease. Raises Superseded."""
        with self._ports.catalogue.transaction(flushed=flushed) as connection:
            if connection.execute(_IS_OURS, self._ours).first() is None:
                raise Superseded(f"the lease {self._name!r} was acquired by another process")
            connection.execute(_RENEW, {**self._ours, "until": self._ports.clock.now() + self._seconds})
            yield connection

    def renew(self) -> None:
        """Extend the lease. Raises Superseded if another process has acquired it."""
        with self.transaction(flushed=False):
            pass

    def __enter__(self) -> Lease:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        try:
            with self._ports.catalogue.transaction(flushed=False) as connection:
                connection.execute(_RENEW, {**self._ours, "until": 0.0})
        except Unavailable:
            pass  # the lease expires by itself
