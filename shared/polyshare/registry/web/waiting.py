"""Long polling: requests that wait until an asset changes.

A waiting request holds its connection, but no thread and no connection to the database. While any request waits, one
task polls the database for changes, and wakes only the requests for the changed assets. Each woken request then reads
the current state, to find out whether it has news for its caller.

PostgreSQL's LISTEN would need no polling, but it fails behind connection poolers.
"""

from __future__ import annotations

import asyncio
import contextvars
import logging
from collections import defaultdict
from collections.abc import Callable, Collection
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Self, TypeVar

from polyshare.core.domain.assets import ANONYMOUS, Caller, Reference, Role
from polyshare.core.earlier.format_1 import is_address
from polyshare.core.http.threads import in_thread, together
from polyshare.errors import PolyshareError, Unauthenticated, Unavailable
from polyshare.registry.catalogue.recent import RecentChanges
from polyshare.registry.context import Ports
from polyshare.registry.web.access.callers import caller_of
from polyshare.registry.web.process import file_limit
from polyshare.registry.web.route import Call

_T = TypeVar("_T")
_TICK_SECONDS = 0.2  # between two polls of the database
_REST_SECONDS = 0.1  # between two identical calls of `Waiter.look`, so that more requests share each result
_OUTAGE_SECONDS = 2.0  # the pause after a poll has failed
_log = logging.getLogger("polyshare")
_rooms: dict[asyncio.AbstractEventLoop, _Room] = {}


class Waiter:
    """A request that waits up to `seconds` for a change of one of the `references`. Use it in a `with` statement.

    Raises Invalid for a malformed reference, and Unavailable if too many requests are waiting.
    """

    def __init__(self, call: Call, references: Collection[str], seconds: float) -> None:
        self.references = {_spelled(reference) for reference in references if reference}
        self._asked = tuple(references)
        self.crowd = 0  # the largest number of requests that waited together for one of these references
        self._call, self._seconds, self._began = call, seconds, call.ports.clock.now()
        self._bell, self._has_ended = asyncio.Event(), not seconds
        self._has_waited = False
        self._room: _Room | None = None
        self._timer: asyncio.Task[None] | None = None

    def __enter__(self) -> Self:
        if self._seconds:
            self._room = _rooms.get(asyncio.get_running_loop()) or _Room(self._call.ports)
            self._room.add(self)
            self._timer = asyncio.create_task(self._end_in_time())
        return self

    def __exit__(self, *_: object) -> None:
        if self._room and self._timer:
            self._room.remove(self)
            self._timer.cancel()

    async def look(self, read: Callable[[Caller], _T], *, as_fleet: bool = False) -> _T:
        """Call `read` with the caller's current access, and return its result.

        Identical requests with equal access share one call. With `as_fleet`, machines that can't publish share a call
        if they have the same roles. They then lack access to the private assets that they registered in an earlier
        role.
        """
        caller = await self._caller_now()
        roles = frozenset(caller.organisations.items())
        if as_fleet and caller.is_machine and not caller.organisations_as(Role.PUBLISHER):
            caller = replace(caller, subject="")
        request = type(self._call.query), self._asked, caller.subject, roles
        return await together(request, partial(read, caller), "waiting", rest=_REST_SECONDS)

    async def is_woken(self) -> bool:
        """Wait for a change since the last call.

        Returns False instead if the time is up, the client has hung up, or the process is shutting down.
        """
        if not self._has_ended:
            await self._bell.wait()
            self._bell.clear()
        self._has_waited = True
        return not self._has_ended

    def wake(self, crowd: int) -> None:
        self.crowd = max(self.crowd, crowd)
        self._bell.set()

    def end(self) -> None:
        self._has_ended = True
        self._bell.set()

    async def _end_in_time(self) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(self._seconds):
                await self._call.hung_up()
        self.end()

    async def _caller_now(self) -> Caller:
        """Authenticate the caller again after a wait, because a token can lose its role in the meantime.

        A token that merely expired during the wait still counts.
        """
        call = self._call
        if not (self._has_waited and call.caller.subject):
            return call.caller
        authenticate = partial(caller_of, call.ports, call.authorization, self._began)
        try:
            return await together((Waiter, call.authorization), authenticate, "tokens")
        except Unauthenticated:
            return ANONYMOUS


class _Room:
    """The waiting requests of one event loop. It exists until none is left."""

    def __init__(self, ports: Ports) -> None:
        self._ports, self._changes = ports, RecentChanges()
        self._waiters: set[Waiter] = set()
        self._by_reference: defaultdict[str, set[Waiter]] = defaultdict(set)
        self._most = min(ports.settings.waiting_limit, file_limit() * 3 // 4)  # other requests need files too
        self._task = asyncio.create_task(self._watch(), context=contextvars.Context())  # not in one request's trace
        _rooms[asyncio.get_running_loop()] = self

    def add(self, waiter: Waiter) -> None:
        if len(self._waiters) >= self._most:
            advice = "repeat this one later, or without wait. POLYSHARE_WAITING_LIMIT sets that number"
            raise Unavailable(f"{self._most} requests are waiting already: {advice}", retry_after=5)
        self._waiters.add(waiter)
        for reference in waiter.references:
            self._by_reference[reference].add(waiter)
            waiter.crowd = max(waiter.crowd, len(self._by_reference[reference]))

    def remove(self, waiter: Waiter) -> None:
        self._waiters.remove(waiter)
        for reference in waiter.references:
            self._by_reference[reference].remove(waiter)
            if not self._by_reference[reference]:
                del self._by_reference[reference]

    async def _watch(self) -> None:
        loop = asyncio.get_running_loop()
        try:
            await asyncio.sleep(_TICK_SECONDS)
            while self._waiters and not self._ports.ending():
                await self._wake_concerned()
                await asyncio.sleep(_TICK_SECONDS)
        finally:
            del _rooms[loop]
            for waiter in self._waiters:
                waiter.end()

    async def _wake_concerned(self) -> None:
        try:
            changed = await in_thread(self._changed)
        except PolyshareError as error:
            _log.warning("waiting requests learn of no changes: %s", error.message)
            await asyncio.sleep(_OUTAGE_SECONDS)
            return
        for reference in self._by_reference.keys() if changed is None else changed:
            concerned = self._by_reference.get(reference, ())
            for waiter in concerned:
                waiter.wake(len(concerned))

    def _changed(self) -> set[str] | None:
        with self._ports.catalogue.reading() as connection:
            return self._changes.references(connection)


def _spelled(reference: str) -> str:
    """The reference as `RecentChanges` writes it."""
    return reference.lower() if is_address(reference) else str(Reference.parse(reference))
