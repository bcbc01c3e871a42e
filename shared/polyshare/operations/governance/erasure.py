"""Deletion of what erased assets leave in the store, the journal and the inbox.

On the embedded stack, `stack.embedded.purge` then removes the deleted bytes from the disk, and completes the erasure.
"""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.catalogue.assets import get_asset
from polyshare.catalogue.jobs import find_job
from polyshare.catalogue.locks import lock_asset
from polyshare.catalogue.tables import assets, files, jobs, multiparts, stages, uploads
from polyshare.context import Ports
from polyshare.errors import Conflict
from polyshare.operations import journal
from polyshare.operations.documents import erased_document
from polyshare.operations.inbox import history as inbox
from polyshare.operations.jobs.requests import uploads_of
from polyshare.operations.uploads.blobs import below, parts_key, prefix
from polyshare.operations.uploads.parts import forget_parts
from polyshare.ports import Bucket

ERASURE_COMPLETE = "erasure complete"  # a stage
PURGED = "purged"  # the stage before it on the embedded stack; its detail names copies that remain
_RETRY_SECONDS, _RETAINED_SECONDS = 60.0, 3600.0


def finish_erasing(ports: Ports, asset: str) -> None:
    """Delete an erased asset's files from the store, the journal and the inbox.

    `sweep` repeats this after a crash, and once more after all signed URLs and pending requests have expired, since
    these could still write files. Raises Conflict if the store retains files: they are hidden until `sweep` can
    delete them.
    """
    now, store = ports.clock.now(), ports.store()
    with ports.catalogue.reading() as connection:
        row = get_asset(connection, asset)
        mine = sa.select(files.c.key).where(files.c.asset == asset)
        keys = set(connection.scalars(mine))
        job = find_job(connection, sa.select(jobs).where(jobs.c.asset == asset))
        its_uploads = (asset, *((job.id, *uploads_of(job)) if job else ()))
        own = [prefix(row.organisation, upload) for upload in its_uploads]
        others = sa.select(files.c.key).join(assets, assets.c.id == files.c.asset).where(assets.c.erased.is_(None))
        used = set(connection.scalars(others.where(files.c.key.in_(mine))))
        used.update(*(connection.scalars(others.where(*below(one))) for one in own))
        started = sa.select(multiparts).where(multiparts.c.upload.in_(its_uploads), ~multiparts.c.completed)
        unfinished = connection.execute(started).all()
        document = None if row.record is None else erased_document(connection, row)
        is_ingesting = inbox.is_ingested_again(connection, asset)
    settled = (row.erased or 0.0) + settling_seconds(ports)
    for part in unfinished:
        store.abort_multipart(Bucket.BLOBS, part.key, part.multipart)
    keys |= {key.removesuffix(".parts") for one in own for key in store.all_keys(Bucket.BLOBS, one)}
    retained = set[str]()
    if keys - used:
        _reopen(ports, asset)
        retained = store.delete(Bucket.BLOBS, [name for key in sorted(keys - used) for name in (key, parts_key(key))])
    if document is not None:
        journal.bury(ports, asset, document)
    has_inbox = now >= settled or not ports.settings.inbox_url  # `govern` has no credentials for another cloud
    if has_inbox and (dropped := inbox.copy_of(ports, asset)):
        _reopen(ports, asset)
        ports.inbox().delete(dropped)
    if retained:
        with ports.catalogue.transaction() as connection:
            connection.execute(assets.update().where(assets.c.id == asset).values(erase_again=now + _RETAINED_SECONDS))
        problem = f"{asset} is erased, but the store retains its files: they are hidden, and deleted when that ends"
        raise Conflict(problem, key=min(retained))
    with ports.catalogue.transaction() as connection:
        lock_asset(connection, asset)
        for upload in its_uploads:
            forget_parts(connection, upload)
        # A client of the Hub may have sent a file for an earlier version. Its row would still count as stored.
        is_deleted = multiparts.c.key.in_(mine) & ~others.where(files.c.key == multiparts.c.key).exists()
        connection.execute(multiparts.delete().where(is_deleted))
        connection.execute(files.delete().where(files.c.asset == asset))
        connection.execute(uploads.delete().where(uploads.c.id == asset))  # it lists the files too
        inbox.forget_refusals(connection, asset)
        again = None
        if now < settled:
            again = settled
        elif is_ingesting or (ports.settings.data and not connection.scalar(sa.select(has_stage(asset, PURGED)))):
            again = now + _RETRY_SECONDS
        elif not ports.settings.data:
            add_stage(connection, asset, ERASURE_COMPLETE, now)
        connection.execute(assets.update().where(assets.c.id == asset).values(erase_again=again))


def settling_seconds(ports: Ports) -> float:
    """The time after which earlier requests and signed URLs can no longer write."""
    return ports.settings.hung_seconds + ports.settings.url_seconds


def has_stage(asset: str | sa.ColumnElement[str], stage: str) -> sa.Exists:
    return sa.exists().where(stages.c.asset == asset, stages.c.stage == stage)


def add_stage(connection: sa.Connection, asset: str, stage: str, now: float, detail: str | None = None) -> None:
    """Add a stage, unless the asset has it."""
    if not connection.scalar(sa.select(has_stage(asset, stage))):
        connection.execute(stages.insert().values(asset=asset, stage=stage, at=now, detail=detail))


def _reopen(ports: Ports, asset: str) -> None:
    """Files that were written after a purge need another one."""
    with ports.catalogue.transaction() as connection:
        done = stages.c.stage.in_((PURGED, ERASURE_COMPLETE))
        connection.execute(stages.delete().where(stages.c.asset == asset, done))
