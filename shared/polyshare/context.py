"""The ports of operations. `bootstrap` builds them from settings, tests from fakes."""

from __future__ import annotations

import os
import uuid
from collections.abc import Callable, Sequence
from concurrent.futures import Executor, ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from polyshare.ports import Bus, Clock, Inbox, Ledger, Random, Store, SystemClock, SystemRandom, resolve
from polyshare.settings import Settings
from polyshare.telemetry.opentelemetry import Telemetry

if TYPE_CHECKING:
    from polyshare.api import InboxCredentials
    from polyshare.catalogue import Catalogue
    from polyshare.jobs.job import Runner
    from polyshare.web.access.auth import Authenticator

_THREADS = 8


@dataclass(frozen=True)
class Ports:
    """Everything outside the process that an operation uses. Callables create their port on first use."""

    settings: Settings
    authenticator: Authenticator
    catalogue: Catalogue
    bus: Bus
    store: Callable[[], Store]
    inbox: Callable[[], Inbox]
    runner: Callable[[], Runner]
    ledger: Callable[[], Ledger]
    inbox_credentials: Callable[[str], InboxCredentials]  # for an organisation
    clock: Clock = field(default_factory=SystemClock)
    random: Random = field(default_factory=SystemRandom)
    # Owner of this process's leases.
    holder: str = field(default_factory=lambda: f"{os.getpid()}-{uuid.uuid4().hex[:8]}")
    wake: Callable[[], None] = lambda: None  # wakes the relay after a commit
    detach: Callable[[Callable[[], None]], None] = lambda work: work()  # run it in the background, if there is one
    threads: Callable[[], Executor] = lambda: ThreadPoolExecutor(_THREADS)  # for many calls to the store at once
    resolve: Callable[[str], Sequence[str]] = resolve
    gather: Callable[[float, int], None] = lambda began, count: None  # wait to fill the next batch
    free_bytes: Callable[[], int | None] = lambda: None  # what the store can still take, if that is known
    count_request: Callable[[str, int], int] = lambda key, most: 0  # see web.request_counter
    telemetry: Telemetry = field(default_factory=Telemetry)
    ending: Callable[[], bool] = lambda: False  # whether this process is shutting down: start no long work
    close: Callable[[], None] = lambda: None  # flush and close, after the last operation
    job_store: Callable[[], Store] | None = None  # signs URLs for jobs, if these reach the store at another address

    @property
    def for_jobs(self) -> Ports:
        """The ports of operations whose answers go to jobs."""
        if self.job_store is None:
            return self
        from polyshare.store.inbox import StoreInbox

        store = self.job_store
        inbox = self.inbox if self.settings.inbox_url else lambda: StoreInbox(store())
        return replace(self, store=store, inbox=inbox)

    def new_id(self) -> str:
        """A UUID of version 7 (RFC 9562): ordered by time, which keeps indexes compact."""
        milliseconds = int(self.clock.now() * 1000) & (1 << 48) - 1
        low = int.from_bytes(self.random.bytes(10), "big")
        value = milliseconds << 80 | 0x7 << 76 | (low >> 64 & 0xFFF) << 64 | 0b10 << 62 | low & (1 << 62) - 1
        return str(uuid.UUID(int=value))
