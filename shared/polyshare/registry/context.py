"""The ports of operations. `bootstrap` builds them from settings, tests from fakes."""

from __future__ import annotations

import os
import uuid
from collections.abc import Callable, Sequence
from concurrent.futures import Executor, ThreadPoolExecutor
from dataclasses import dataclass, field, replace

from polyshare.core.api import InboxCredentials
from polyshare.core.domain.assets import Uploader
from polyshare.core.domain.job import Runner
from polyshare.core.telemetry.opentelemetry import Telemetry
from polyshare.core.transport.addresses import resolve
from polyshare.registry.ports import (
    Authenticator,
    Bus,
    Catalogue,
    Clock,
    Inbox,
    Ledger,
    Random,
    Store,
    SystemClock,
    SystemRandom,
)
from polyshare.registry.settings import Settings

_THREADS = 8
_UUID_VERSION, _UUID_VARIANT = 7, 0b10

# Issues an access key for the inbox. The arguments are: the organisation; the upload-only machine that gets the key, if
# any; the only folders and files that the key may read, or None for all; and the name of the key's holder (its
# principal: see `operations.inbox.credentials`).
IssueInboxKey = Callable[[str, Uploader | None, list[str] | None, str], InboxCredentials]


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
    inbox_credentials: IssueInboxKey
    clock: Clock = field(default_factory=SystemClock)
    random: Random = field(default_factory=SystemRandom)
    # Owner of this process's leases.
    holder: str = field(default_factory=lambda: f"{os.getpid()}-{uuid.uuid4().hex[:8]}")
    wake: Callable[[], None] = lambda: None  # wakes the sender of events (`catalogue.relay`) after a commit
    detach: Callable[[Callable[[], None]], None] = lambda work: work()  # runs work in the background, if possible
    threads: Callable[[], Executor] = lambda: ThreadPoolExecutor(_THREADS)  # for many calls to the store at once
    resolve: Callable[[str], Sequence[str]] = resolve
    gather: Callable[[float, int], None] = lambda began, count: None  # waits until the next batch is due
    free_bytes: Callable[[], int | None] = lambda: None  # the free space for uploads, if it is known
    count_request: Callable[[str, int, str, int], int] = lambda *_: 0  # see auth.request_counter
    telemetry: Telemetry = field(default_factory=Telemetry)
    ending: Callable[[], bool] = lambda: False  # whether this process is shutting down: start no long work
    close: Callable[[], None] = lambda: None  # flush and close, after the last operation
    # These sign URLs for jobs, if jobs reach the store at another address than users do.
    job_store: Callable[[], Store] | None = None
    job_inbox: Callable[[], Inbox] | None = None
    # Only the embedded store keeps inbox keys. These two pass it callbacks that list the valid keys, and what the keys
    # may read (see `operations.inbox.privacy`). The store calls them under its lock, so the newest lists win.
    keep_inbox_keys: Callable[[Callable[[], list[Uploader]], Callable[[str], list[str]]], None] = lambda *_: None
    limit_inbox_keys: Callable[[Callable[[], dict[str, list[str]]]], bool] = lambda _: False

    @property
    def for_jobs(self) -> Ports:
        """The ports of operations whose answers go to jobs."""
        return replace(self, store=self.job_store or self.store, inbox=self.job_inbox or self.inbox)

    def new_id(self) -> str:
        """A UUID of version 7 (RFC 9562): ordered by time, which keeps indexes compact."""
        milliseconds = int(self.clock.now() * 1000)
        random = self.random.bytes(10)
        fields = (  # each with its width in bits
            (milliseconds, 48),
            (_UUID_VERSION, 4),
            (int.from_bytes(random[:2], "big"), 12),
            (_UUID_VARIANT, 2),
            (int.from_bytes(random[2:], "big"), 62),
        )
        value = 0
        for number, width in fields:
            lowest_bits = number % 2**width
            value = (value << width) | lowest_bits
        return str(uuid.UUID(int=value))
