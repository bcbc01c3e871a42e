"""Deliberate bugs: each replaces a piece of the product with a plausible but wrong version.

The simulation must find each of them (test_simulation.py), which shows that it can detect such bugs. Each bug sets the
faults that expose it, so that few histories suffice; everything else is random as usual.
"""

from __future__ import annotations

import importlib
import pkgutil
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager
from dataclasses import replace
from typing import Any

import msgspec
import sqlalchemy as sa

import functions
from harness.fakes.runner import FakeRunner
from polyshare.core.api import CompleteJob
from polyshare.core.domain.job import Job
from polyshare.core.domain.manifest import commitment
from polyshare.core.events import Event
from polyshare.errors import Unavailable
from polyshare.registry.catalogue import lease, outbox
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.position import advance
from polyshare.registry.catalogue.tables import assets, files, inbox_drops, transactions, writes
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.governance import erasure
from polyshare.registry.operations.inbox import ingest
from polyshare.registry.operations.jobs import completion
from polyshare.registry.operations.journal.changes import Change
from polyshare.registry.operations.recovery import outdated
from polyshare.registry.operations.registration import anchor, register
from polyshare.registry.operations.uploads import reuse
from polyshare.registry.ports import Bucket
from polyshare.verify.ledger.record import Record, asset_address, read_trust_root
from tests.seeded.simulation.cluster import Cluster

Bug = Callable[[Cluster], AbstractContextManager[None]]


@contextmanager
def swapped(replacements: Mapping[Any, Any]) -> Iterator[None]:
    """Replace functions of the product in every module that refers to them."""
    for function in pkgutil.iter_modules(functions.__path__):  # a module imported later would keep the replacement
        importlib.import_module(f"functions.{function.name}.handler")
    undone: list[tuple[Any, str, Any]] = []
    modules = [m for name, m in sys.modules.items() if name.split(".")[0] in ("polyshare", "functions")]
    for module in modules:
        for name, value in list(vars(module).items()):
            if callable(value) and value in replacements:
                undone.append((module, name, value))
                setattr(module, name, replacements[value])
    try:
        yield
    finally:
        for module, name, value in undone:
            setattr(module, name, value)


@contextmanager
def method(owner: type, name: str, wrong: Any) -> Iterator[None]:
    """Replace one method."""
    right = owner.__dict__[name]
    setattr(owner, name, wrong)
    try:
        yield
    finally:
        setattr(owner, name, right)


def acknowledged_before_the_journal(cluster: Cluster) -> AbstractContextManager[None]:
    """A registration is committed before it is written to the journal."""
    cluster.plan.crash = 0.015
    right_write = journal.register
    late: list[tuple[Ports, str, Any]] = []

    def later(ports: Ports, asset: str, document: Mapping[str, Any]) -> None:
        late.append((ports, asset, document))

    right = register.acknowledge

    def wrong(ports: Ports, row: Asset, *known: Any) -> Asset:
        answer = right(ports, row, *known)
        while late:
            right_write(*late.pop())
        return answer

    @contextmanager
    def planted() -> Iterator[None]:
        with swapped({right: wrong}), method_of(journal, "register", later):
            yield

    return planted()


def acknowledged_before_the_commit(cluster: Cluster) -> AbstractContextManager[None]:
    """If the commit of a frozen record fails, the uncommitted result is returned anyway."""
    cluster.plan.error = 0.02
    right = register.freeze

    def wrong(
        ports: Ports, asset: str, stored: Any, contents: Any, reused: Any, also: Any = lambda _: None, **options: Any
    ) -> Asset:
        seen: list[Asset] = []

        def look(connection: sa.Connection) -> None:
            also(connection)
            seen.append(get_asset(connection, asset))

        try:
            return right(ports, asset, stored, contents, reused, look, **options)
        except Unavailable:
            if seen:
                return seen[0]
            raise

    return swapped({right: wrong})


def new_salt_on_each_retry(cluster: Cluster) -> AbstractContextManager[None]:
    """A retried registration gets a new salt, so its record may differ from the journal's."""
    cluster.plan.error = 0.02
    right = register.acknowledge

    def wrong(ports: Ports, row: Asset) -> Asset:
        salt = ports.random.bytes(32)
        record = replace(Record.decode(row.kind, row.record), commitment=commitment(salt, row.content_root)).encode()
        address = asset_address(read_trust_root(ports.settings.trust_root), row.kind, record)
        with ports.catalogue.transaction() as connection:
            mine = (assets.c.id == row.id) & (assets.c.state == "registering")
            values = {"salt": salt, "record": record, "address": "0x" + address.hex()}
            connection.execute(assets.update().where(mine).values(**values))
            row = get_asset(connection, row.id)
        return right(ports, row)

    return swapped({right: wrong})


def anchored_before_its_parents(cluster: Cluster) -> AbstractContextManager[None]:
    """Pending writes are processed newest first, ignoring dependencies."""

    def wrong(connection: sa.Connection, **_: Any) -> Iterator[Any]:
        pending = sa.select(writes).where(writes.c.state == "pending", writes.c.transaction.is_(None))
        yield from connection.execute(pending.order_by(writes.c.row.desc())).all()

    return swapped({anchor._ready: wrong})


def nonce_reused_after_a_crash(cluster: Cluster) -> AbstractContextManager[None]:
    """Signed bytes are sent before they are stored, and the next nonce follows the last stored one."""
    cluster.wanted = ("_register_dataset",)
    cluster.plan.crash, cluster.plan.error = 0.015, 0.02
    right = anchor._Signer._store

    def wrong(self: Any, batches: Any) -> None:
        nonce = self._next_nonce()
        for number, batch in enumerate(batches):
            self._ledger.send(self._ledger.sign([anchor.entry_of(write) for write in batch], nonce + number).raw)
        right(self, batches)

    def last_stored(self: Any) -> int:
        with self._ports.catalogue.reading() as connection:
            last = connection.scalar(sa.select(sa.func.max(transactions.c.nonce)))
        return int(self._ledger.next_nonce()) if last is None else int(last) + 1

    @contextmanager
    def planted() -> Iterator[None]:
        with method(anchor._Signer, "_store", wrong), method(anchor._Signer, "_next_nonce", last_stored):
            yield

    return planted()


def lease_without_fence(cluster: Cluster) -> AbstractContextManager[None]:
    """A process whose lease has expired continues as if it still held it."""
    cluster.plan.delay = 0.015

    @contextmanager
    def wrong(self: Any, **_: Any) -> Iterator[sa.Connection]:
        with self._ports.catalogue.transaction() as connection:
            yield connection

    return method(lease.Lease, "transaction", wrong)


def inbox_drop_recorded_in_another_transaction(cluster: Cluster) -> AbstractContextManager[None]:
    """The receipt of an inbox drop is committed before its dataset."""
    cluster.plan.crash, cluster.plan.error = 0.015, 0.02
    right = ingest.begin

    def wrong(ports: Ports, marker: Any, objects: Any) -> int:
        with ports.catalogue.transaction() as connection:
            if ingest.known_drop(connection, marker, objects):
                return 0
            connection.execute(inbox_drops.insert().values(asset="", **objects.identity(marker)))
        with ports.catalogue.transaction() as connection:
            connection.execute(
                inbox_drops.delete().where(inbox_drops.c.prefix == objects.folder, inbox_drops.c.asset == "")
            )
        return right(ports, marker, objects)

    return swapped({right: wrong})


def completion_accepted_twice(cluster: Cluster) -> AbstractContextManager[None]:
    """Whether a job is already complete is checked before the completing transaction, not in it."""
    cluster.wanted = ("_register_model",)
    cluster.plan.lost, cluster.plan.delay = 0.1, 0.015

    def wrong(connection: sa.Connection, row: Any, body: CompleteJob, digest: bytes) -> bool:
        return False

    return swapped({completion.was_accepted: wrong})


class _UnverifiedInputs(FakeRunner):
    """Uses inputs without verification, but states in the run record that they were verified."""

    def _fetch(self, job: Job, document: Mapping[str, Any]) -> dict[str, bytes] | None:
        channels = {
            name: [{key: value for key, value in item.items() if key != "digest"} for item in items]
            for name, items in (document.get("channels") or {}).items()
        }
        return super()._fetch(job, {"channels": channels})


def inputs_not_verified(cluster: Cluster) -> AbstractContextManager[None]:
    """The runner does not hash its inputs before using them."""
    cluster.plan.lost = 0.1

    @contextmanager
    def running() -> Iterator[None]:
        cluster.runner_class = _UnverifiedInputs
        yield

    return running()


def event_deleted_before_delivery(cluster: Cluster) -> AbstractContextManager[None]:
    """The relay deletes events from the outbox before it posts them."""
    cluster.wanted = ("_register_model",)
    cluster.plan.lost = 0.1

    def wrong(ports: Ports, *, limit: int = 100) -> int:
        table = outbox.outbox
        with ports.catalogue.transaction() as connection:
            rows = connection.execute(sa.select(table).order_by(table.c.row).limit(limit)).all()
            connection.execute(table.delete().where(table.c.id.in_([row.id for row in rows])))
        if rows:
            ports.bus.publish([Event(row.type, row.id, row.subject, row.data, time=row.at) for row in rows])
        return len(rows)

    return swapped({outbox.deliver: wrong})


def shared_blobs_erased(cluster: Cluster) -> AbstractContextManager[None]:
    """Erasing an asset deletes all its blobs, including those shared with other assets."""
    cluster.wanted = ("_register_dataset", "_erase")
    right = erasure.finish_erasing

    def wrong(ports: Ports, asset: str) -> None:
        with ports.catalogue.reading() as connection:
            keys = list(connection.scalars(sa.select(files.c.key).where(files.c.asset == asset)))
        ports.store().delete(Bucket.BLOBS, keys)
        right(ports, asset)

    return swapped({right: wrong})


def known_hash_grants_access_to_bytes(cluster: Cluster) -> AbstractContextManager[None]:
    """Anyone who knows a hash can skip the upload, whoever owns the bytes."""
    cluster.wanted = ("_register_dataset",)
    with method_of(reuse, "READABLE", sa.true()):
        unchecked = reuse._query.__wrapped__()
    return method_of(reuse, "_query", lambda: unchecked)


def changes_numbered_by_the_catalogue(cluster: Cluster) -> AbstractContextManager[None]:
    """A journalled but uncommitted change has the same number as the next one. (This bug was real.)"""
    cluster.wanted = ("_set_visibility",)
    cluster.plan.error, cluster.plan.crash = 0.05, 0.0

    def wrong(connection: sa.Connection, ports: Ports, asset: str, change: Change) -> None:
        number = connection.scalar(sa.select(assets.c.journalled).where(assets.c.id == asset)) or 0
        connection.execute(assets.update().where(assets.c.id == asset).values(journalled=number + 1))
        key = f"{asset}/change-{number:06}-{ports.random.bytes(4).hex()}"
        advance(connection)
        ports.store().put(Bucket.JOURNAL, key, msgspec.json.encode(change), if_absent=True)

    return swapped({journal.append: wrong})


def old_database_accepted(cluster: Cluster) -> AbstractContextManager[None]:
    """The functions work on whatever database they find. (This bug was real.)"""
    cluster.dump_chance = 1.0
    return swapped({outdated.compare_database: lambda ports: 0})


@contextmanager
def method_of(module: Any, name: str, wrong: Any) -> Iterator[None]:
    """Replace a function in one module only."""
    right = getattr(module, name)
    setattr(module, name, wrong)
    try:
        yield
    finally:
        setattr(module, name, right)


# The seed at which the search for each bug starts. If a search gets slow, put the seed that it prints here.
BUGS: Mapping[Bug, int] = {
    acknowledged_before_the_journal: 9,
    acknowledged_before_the_commit: 69,
    new_salt_on_each_retry: 2,
    anchored_before_its_parents: 0,
    nonce_reused_after_a_crash: 2,
    lease_without_fence: 16,
    inbox_drop_recorded_in_another_transaction: 3,
    completion_accepted_twice: 19,
    inputs_not_verified: 0,
    event_deleted_before_delivery: 17,
    shared_blobs_erased: 1,
    known_hash_grants_access_to_bytes: 1,
    changes_numbered_by_the_catalogue: 40,
    old_database_accepted: 0,
}
