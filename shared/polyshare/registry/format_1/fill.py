"""Fills a new journal and a new catalogue from a registry of format 1. Both use the same blobs and the same chain.

Nothing reaches the ledger before both are complete. So an interrupted upgrade starts again from the beginning, and
includes any change that the old release made in between.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from dataclasses import replace

import sqlalchemy as sa

from polyshare.core.domain.assets import reference_of
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.core.earlier.format_1 import RELEASE
from polyshare.errors import Conflict, Invalid, Misconfigured, Mismatch, NotFound, TooLarge
from polyshare.registry.bootstrap import build
from polyshare.registry.catalogue import migrate, tables
from polyshare.registry.catalogue.writes import WriteState
from polyshare.registry.context import Ports
from polyshare.registry.format_1.check import check_record
from polyshare.registry.format_1.convert import AssetConverter
from polyshare.registry.format_1.former import Former
from polyshare.registry.format_1.history import copy_history
from polyshare.registry.operations.recovery.rebuild import rebuild
from polyshare.registry.operations.registration.anchor import anchor
from polyshare.registry.ports import Bucket, Store
from polyshare.registry.settings import Settings

Say = Callable[[str], None]
_STARTED, _FINISHED = "upgrade/started", "upgrade/finished"  # markers in the new journal


def upgrade_registry(database: str, root: TrustRoot, settings: Settings, say: Say) -> dict[str, int]:
    """Convert the stopped registry with this database and trust root into the one of `settings`; returns counts.

    Raises Mismatch for a damaged asset, Conflict if the new registry is in use, Misconfigured, Unavailable.
    """
    if database == settings.database:
        raise Misconfigured("POLYSHARE_DATABASE is the old database: set it to a new, empty one")
    with closing(Former(database)) as former:
        migrate.upgrade(settings.database)
        with closing(replace(build(settings), wake=lambda: None)) as ports:  # events wait for the functions
            if ports.store().head(Bucket.JOURNAL, _FINISHED) is None:
                _convert(former, root, ports, say)
            else:
                say("an earlier run has converted the assets: later changes of the old registry are not included")
            if settings.ledger_key_file or settings.ledger_kms_key:
                say("writing the new records to the ledger")
                anchor(ports)
            return _counts(ports)


def clear_journal(store: Store) -> None:
    """Delete all assets from a journal."""
    store.delete(Bucket.JOURNAL, [item.key for item in store.list(Bucket.JOURNAL) if item.key != _STARTED])


def _convert(former: Former, root: TrustRoot, ports: Ports, say: Say) -> None:
    ids, converter = former.registered(), AssetConverter(former, ports)
    if not ports.ledger().asset(root.registry).code:
        raise Misconfigured("the old trust root's registry is not on this chain: check POLYSHARE_LEDGER_RPC")
    _begin(ports, set(ids))
    for number, asset in enumerate(map(former.asset, ids), 1):
        name = reference_of(asset)
        say(f"converting {number} of {len(ids)}: {name}")
        try:
            check_record(former, asset, root, ports.ledger().asset(bytes.fromhex(asset.on_ledger[1][2:])))
            converter.convert(asset)
        except (Invalid, Mismatch, NotFound, TooLarge) as error:
            raise Mismatch(
                f"{name} can't be converted: {error.message}. The old registry is unchanged: repair, rebuild or erase"
                f" the asset with release {RELEASE} (docs/upgrade.md lists its commit), then upgrade again"
            ) from error
    say("building the new catalogue")
    rebuild(ports)
    copy_history(former, ports)
    ports.store().put(Bucket.JOURNAL, _FINISHED, b"{}")
    ports.store().flush(Bucket.JOURNAL)


def _begin(ports: Ports, ids: set[str]) -> None:
    """Remove the work of an interrupted upgrade. Raises Conflict if the journal or the catalogue has anything else."""
    store = ports.store()
    expected = ids | {"upgrade"} if store.head(Bucket.JOURNAL, _STARTED) else set()
    if any(item.key.partition("/")[0] not in expected for item in store.list(Bucket.JOURNAL)):
        raise Conflict(
            f"the bucket {ports.settings.bucket_journal} is in use: set POLYSHARE_BUCKET_JOURNAL to a new one"
        )
    with ports.catalogue.transaction() as connection:
        found = set(connection.scalars(sa.select(tables.assets.c.id).where(tables.assets.c.record.is_not(None))))
        if found - expected or connection.execute(sa.select(tables.transactions.c.hash).limit(1)).first():
            raise Conflict("the new database is in use: set POLYSHARE_DATABASE to an empty one")
        for table in tables.metadata.sorted_tables:
            connection.execute(table.delete())
    store.put(Bucket.JOURNAL, _STARTED, b"{}")
    clear_journal(store)


def _counts(ports: Ports) -> dict[str, int]:
    """Raises Conflict if the ledger rejected a write."""
    writes = tables.writes.c
    counted = {
        "assets": tables.assets.c.record.is_not(None),
        "queued_jobs": tables.jobs.c.state == "waiting",
        "pending_writes": writes.state != WriteState.DONE,
    }
    rejected = sa.select(tables.writes).where(writes.state == WriteState.REJECTED).limit(1)
    with ports.catalogue.reading() as connection:
        if row := connection.execute(rejected).first():
            raise Conflict(f"the ledger rejected {row.asset} ({row.reason}): upgrade into unused contracts")
        return {name: connection.scalar(sa.select(sa.func.count()).where(rows)) or 0 for name, rows in counted.items()}
