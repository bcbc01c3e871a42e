"""Reads the state of a registry as metrics (docs/monitoring.md).

No value is kept in the process, so none can be stale. A part that doesn't answer is reported as down, and only its
own metrics are left out.
"""

from __future__ import annotations

import logging
import math
import shutil
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future, wait
from contextlib import suppress
from pathlib import Path

import sqlalchemy as sa

from polyshare.core.domain.assets import Action, State
from polyshare.core.telemetry.metrics import MetricSample
from polyshare.errors import Unavailable
from polyshare.registry.catalogue.jobs import UNFINISHED
from polyshare.registry.catalogue.stages import newest_stages
from polyshare.registry.catalogue.tables import deliveries, jobs, outbox, webhooks, writes
from polyshare.registry.catalogue.writes import UNWRITTEN
from polyshare.registry.context import Ports
from polyshare.registry.operations import tallies
from polyshare.registry.operations.tallies import Tally
from polyshare.registry.operations.webhooks.subscribers import ENABLED
from polyshare.registry.ports import Bucket
from polyshare.registry.settings import Settings

BACKUP_MARKER = "backed-up"  # a file in the data folder; its time of modification is that of the last backup
_ANSWER_SECONDS = 5.0  # after which a part counts as down; by default, a scrape may take 10 seconds
_SWEEP_NOTE_SECONDS = 30.0  # between two notes, so that an idle registry rarely writes
_RECENT_SECONDS = 3600.0
_RECENT_STAGES = 20_000  # the newest ones, which are searched for failures: their times have no index
_REFUSALS = {
    Tally.HTTP_TOO_LARGE: {"source": "http", "reason": "too_large"},
    Tally.INBOX_TOO_LARGE: {"source": "inbox", "reason": "too_large"},
    Tally.INBOX_INVALID: {"source": "inbox", "reason": "invalid"},
}
_log = logging.getLogger("polyshare")


def read_state(ports: Ports) -> list[MetricSample]:
    """The current values of `telemetry.metrics.STATE`. Returns within a few seconds, even if a part hangs."""
    readings = {"database": _start(_read_database, ports), "store": _start(_probe_store, ports)}
    samples = [*_disks(ports), *_backup(ports)]
    wait(readings.values(), _ANSWER_SECONDS)
    for part, reading in readings.items():
        problem = reading.exception() if reading.done() else "no answer"
        samples.append(MetricSample("polyshare.part.up", int(problem is None), {"part": part}))
        if problem is None:
            samples += reading.result()
        else:
            _log.warning("metrics: the %s is down: %s", part, problem)
    return samples


def note_sweep(ports: Ports) -> None:
    """Record that a sweep has completed all its duties. If the database doesn't answer, the next sweep records it."""
    with suppress(Unavailable):
        with ports.catalogue.reading() as connection:
            noted = tallies.read(connection, Tally.SWEEPS).last
        if abs(ports.clock.now() - noted) >= _SWEEP_NOTE_SECONDS:  # the clock can be set back
            tallies.increase(ports, Tally.SWEEPS)


def _start(read: Callable[[Ports], list[MetricSample]], ports: Ports) -> Future[list[MetricSample]]:
    """Run `read` in a daemon thread. An executor's thread would delay the end of the process."""
    reading: Future[list[MetricSample]] = Future()

    def run() -> None:
        try:
            reading.set_result(read(ports))
        except Exception as error:
            reading.set_exception(error)

    threading.Thread(target=run, name="metrics", daemon=True).start()
    return reading


def _probe_store(ports: Ports) -> list[MetricSample]:
    """Raise if the store is down. The listing also fails if the access key is refused or the bucket is gone."""
    list(ports.store().list(Bucket.JOURNAL, "no-such-asset/"))
    return []


def _read_database(ports: Ports) -> list[MetricSample]:
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        return [
            *_queues(connection, now),
            *_failed_jobs(connection, now),
            _failing_webhooks(connection, now),
            *_tallies(connection, now),
        ]


def _queues(connection: sa.Connection, now: float) -> Iterator[MetricSample]:
    depth, oldest_event = connection.execute(sa.select(sa.func.count(), sa.func.min(outbox.c.at))).one()
    yield MetricSample("polyshare.outbox.depth", depth)
    yield MetricSample("polyshare.outbox.age", now - (oldest_event or now))
    oldest_write = connection.scalar(sa.select(sa.func.min(writes.c.created)).where(writes.c.state.in_(UNWRITTEN)))
    yield MetricSample("polyshare.writes.age", now - (oldest_write or now))
    for name, table, states in (("polyshare.writes", writes, UNWRITTEN), ("polyshare.jobs", jobs, UNFINISHED)):
        counted = sa.select(table.c.state, sa.func.count()).where(table.c.state.in_(states)).group_by(table.c.state)
        found = {row[0]: row[1] for row in connection.execute(counted)}
        for state in states:
            yield MetricSample(name, found.get(state, 0), {"state": str(state)})


def _failed_jobs(connection: sa.Connection, now: float) -> Iterator[MetricSample]:
    newest = newest_stages(_RECENT_STAGES).subquery().c
    failed = sa.select(newest.asset).where(newest.stage == State.FAILED, newest.at > now - _RECENT_SECONDS)
    counted = sa.select(jobs.c.action, sa.func.count()).where(jobs.c.asset.in_(failed)).group_by(jobs.c.action)
    found = {row[0]: row[1] for row in connection.execute(counted)}
    for action in Action:
        yield MetricSample("polyshare.jobs.failed", found.get(action, 0), {"action": str(action)})


def _failing_webhooks(connection: sa.Connection, now: float) -> MetricSample:
    has_retry = sa.exists().where(deliveries.c.webhook == webhooks.c.id, deliveries.c.attempts > 0)
    counted = sa.select(sa.func.count()).select_from(ENABLED.where(has_retry).subquery())
    return MetricSample("polyshare.webhooks.failing", connection.execute(counted, {"now": now}).scalar_one())


def _tallies(connection: sa.Connection, now: float) -> Iterator[MetricSample]:
    yield MetricSample("polyshare.sweep.age", now - tallies.read(connection, Tally.SWEEPS).last)
    for tally, labels in _REFUSALS.items():
        yield MetricSample("polyshare.uploads.refused", tallies.read(connection, tally).total, labels)


def _disks(ports: Ports) -> Iterator[MetricSample]:
    """Yield the size and the free space of each local disk.

    Raises OSError, so that the scrape fails, if one can't be read.
    """
    for part, folder in _local_folders(ports.settings).items():
        disk = shutil.disk_usage(folder)
        yield MetricSample("polyshare.disk.size", disk.total, {"part": part})
        if part != "store":
            yield MetricSample("polyshare.disk.free", disk.free, {"part": part})
    if (for_uploads := ports.free_bytes()) is not None:
        yield MetricSample("polyshare.disk.free", for_uploads, {"part": "store"})


def _local_folders(settings: Settings) -> dict[str, Path]:
    """The folder of each part that runs on this machine."""
    folders = {}
    if settings.s3_folder:
        folders["store"] = Path(settings.s3_folder)
    if settings.data:
        folders["ledger"] = Path(settings.data, "ledger")
    if settings.data and settings.database.startswith("sqlite"):
        folders["database"] = Path(settings.data)
    return folders


def _backup(ports: Ports) -> Iterator[MetricSample]:
    if not ports.settings.data:
        return
    try:
        age = ports.clock.now() - Path(ports.settings.data, BACKUP_MARKER).stat().st_mtime
    except FileNotFoundError:
        age = math.inf
    yield MetricSample("polyshare.backup.age", age)
