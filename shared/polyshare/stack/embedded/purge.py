"""Completes erasures on the embedded stack: removes their deleted bytes from the files of the data folder.

This work is called a purge. It pauses the store and empties the logs, so pruning a version doesn't start a purge.
`registry.store.vacuum` frees the space of pruned versions.
"""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from dataclasses import replace

import sqlalchemy as sa

from polyshare.core.disk.folder_cache import FolderCache
from polyshare.core.waiting import polls
from polyshare.errors import Unavailable
from polyshare.registry.bootstrap import build, open_store
from polyshare.registry.catalogue import Asset
from polyshare.registry.operations import (
    awaiting_completion,
    awaiting_purge,
    compare_database,
    finish_erasing,
    inbox_folders_to_purge,
    is_ingested_again,
    jobs_with_data_of,
    mark_completely_erased,
    mark_purged,
    settling_seconds,
)
from polyshare.registry.ports import Bucket
from polyshare.registry.settings import Settings
from polyshare.registry.store import Reserve, S3Store, Space
from polyshare.runner.sandbox import remove_scratch
from polyshare.stack.folder.layout import Layout
from polyshare.stack.seaweedfs import weed
from polyshare.stack.seaweedfs.compaction import Compaction
from polyshare.stack.supervision import listening
from polyshare.stack.supervision.processes import Supervisor

_BUSY_SECONDS = 30
# The copies that upgrades and rebuilds keep in the data folder.
_KEPT = ("saved/*", "format-1", "catalogue.sqlite.before-*", ".catalogue.sqlite.new*")


class Purge:
    """The erasures of a locked data folder. One purge covers all of them. Methods raise Unavailable."""

    def __init__(self, layout: Layout, say: Callable[[str], None], reserve: Reserve) -> None:
        self._layout, self._say, self._reserve = layout, say, reserve
        self._ports = build(Settings.read({"POLYSHARE_SETTINGS": str(layout.settings)}))
        self._cache = FolderCache.of_runner(layout.runner)

    def has_work(self) -> bool:
        with self._ports.catalogue.reading() as connection:
            return bool(awaiting_purge(connection, is_stopped=True) or awaiting_completion(connection))

    def while_running(self, supervisor: Supervisor, store_ports: Mapping[str, int]) -> None:
        """Purge once an erasure is so old that earlier requests and signed URLs can no longer write.

        Waiting that long limits how often the store pauses.
        """
        pending = self._pending(is_stopped=False)
        settled = self._ports.clock.now() - settling_seconds(self._ports)
        if any((asset.erased or 0.0) <= settled for asset in pending):
            self._purge(pending, supervisor, store_ports)
        self._complete()

    def while_stopped(self) -> None:
        """Purge now, if anything was erased; the store is started for that."""
        pending = self._pending(is_stopped=True)
        work = self._layout.runner / "work"
        if work.exists():
            remove_scratch(work)
        self._cache.clear()
        if pending:
            supervisor, store_ports = Supervisor(self._layout.log), listening.inner_ports(self._layout, weed.PORTS)
            try:
                if self._ports.settings.s3_folder:
                    self.close()
                    self._ports = build(replace(self._ports.settings, s3_endpoint=weed.endpoint(store_ports)))
                    supervisor.start(weed.configured_service(self._layout, store_ports))
                self._purge(pending, supervisor, store_ports)
            finally:
                supervisor.stop("store")
                weed.remove_sockets(store_ports)
        self._complete()

    def close(self) -> None:
        self._ports.catalogue.close()

    def _purge(self, pending: Sequence[Asset], supervisor: Supervisor, store_ports: Mapping[str, int]) -> None:
        ports = self._ports
        compare_database(ports)  # an outdated database doesn't know all assets that share a blob
        self._say("removing erased data from the disk")
        self._cache.clear()
        for asset in pending:
            finish_erasing(ports, asset.id)
        try:
            with self._reserve.lend(Space.of(self._layout.volumes).whole_reserve):
                if ports.settings.s3_folder:
                    self._prune_inbox()
                    Compaction(self._layout, store_ports, supervisor).run()
                if ports.catalogue.dialect == "sqlite":
                    _vacuum(str(sa.make_url(ports.settings.database).database))
            _empty_logs(self._layout)
        except (OSError, sqlite3.Error) as error:
            raise Unavailable(f"can't remove erased data from {self._layout.data}: {error}") from error
        with ports.catalogue.transaction() as connection:
            for asset in pending:
                mark_purged(connection, asset.id, ports.clock.now(), self._copies(connection, asset))

    def _prune_inbox(self) -> None:
        with self._ports.catalogue.reading() as connection:
            folders = inbox_folders_to_purge(connection)
        store = open_store(self._ports.settings)
        assert isinstance(store, S3Store)
        for folder in folders:
            store.delete_empty_folders(Bucket.INBOX, folder)

    def _complete(self) -> None:
        with self._ports.catalogue.reading() as connection:
            done = [asset for asset in awaiting_completion(connection) if not self._copies(connection, asset)]
        if done:
            self._cache.clear()  # again, because the jobs that read these assets have only now ended
        for asset in done:
            with self._ports.catalogue.transaction() as connection:
                mark_completely_erased(connection, asset.id, self._ports.clock.now())

    def _copies(self, connection: sa.Connection, asset: Asset) -> list[str]:
        """The places that can have an asset's data, and that a purge must not delete."""
        data = self._layout.data
        found = [path for kept in _KEPT for path in data.glob(kept) if path.stat().st_ctime >= asset.created]
        its_jobs = jobs_with_data_of(connection, asset.id)
        for folders in ("work/*", "checkpoints/*"):
            found += [path for path in self._layout.runner.glob(folders) if path.stem in its_jobs]
        ingest = ["inbox files that an ingest reads"] if is_ingested_again(connection, asset.id) else []
        return sorted(str(path.relative_to(data)) for path in found) + ingest

    def _pending(self, *, is_stopped: bool) -> list[Asset]:
        with self._ports.catalogue.reading() as connection:
            return awaiting_purge(connection, is_stopped=is_stopped)


def _vacuum(database: str) -> None:
    """Rewrite SQLite's file and empty its log. `secure_delete` would miss the copies that page splits leave."""
    with closing(sqlite3.connect(database, timeout=_BUSY_SECONDS, isolation_level=None)) as connection:
        connection.execute("VACUUM")
        for _ in polls(_BUSY_SECONDS, pause=0.1):  # SQLite doesn't wait for another connection's checkpoint
            is_busy = connection.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()[0]
            if not is_busy:
                return
    raise Unavailable(f"another program keeps a transaction open in {database}: end it")


def _empty_logs(layout: Layout) -> None:
    """Empties the services' logs, which can quote file names and values. The chain's log can't, so it stays."""
    for path in layout.log.glob("*.log*"):
        if not path.name.startswith("chain."):
            os.truncate(path, 0)  # its service keeps it open
