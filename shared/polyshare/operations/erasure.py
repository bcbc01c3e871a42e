"""Deletion of what erased assets leave in the store and the journal."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.catalogue.assets import get_asset
from polyshare.catalogue.jobs import find_job
from polyshare.catalogue.tables import assets, files, jobs, uploads
from polyshare.context import Ports
from polyshare.operations import journal
from polyshare.operations.documents import erased_document
from polyshare.operations.jobs import uploads_of
from polyshare.operations.uploads import below, forget_parts, parts_key, prefix
from polyshare.ports import Bucket

ERASURE_COMPLETE = "erasure complete"  # a stage


def finish_erasing(ports: Ports, asset: str) -> None:
    """Delete an erased asset's files from the store and the journal.

    `sweep` repeats this after a crash, and once more after all signed URLs and pending requests have expired, since
    these could still write files.
    """
    with ports.catalogue.reading() as connection:
        row = get_asset(connection, asset)
        mine = sa.select(files.c.key).where(files.c.asset == asset)
        keys = set(connection.scalars(mine))
        job = find_job(connection, sa.select(jobs).where(jobs.c.asset == asset))
        its_uploads = (asset, *(uploads_of(job) if job else ()))
        own = [prefix(row.organisation, upload) for upload in its_uploads]
        others = sa.select(files.c.key).join(assets, assets.c.id == files.c.asset).where(assets.c.erased.is_(None))
        used = set(connection.scalars(others.where(files.c.key.in_(mine))))
        used.update(*(connection.scalars(others.where(*below(one))) for one in own))
        document = None if row.record is None else erased_document(connection, row)
    keys |= {item.key.removesuffix(".parts") for one in own for item in ports.store().list(Bucket.BLOBS, one)}
    ports.store().delete(Bucket.BLOBS, [name for key in sorted(keys - used) for name in (key, parts_key(key))])
    if document is not None:
        journal.bury(ports, asset, document)
    settled = (row.erased or 0.0) + ports.settings.hung_seconds + ports.settings.url_seconds
    again = settled if ports.clock.now() < settled else None
    with ports.catalogue.transaction() as connection:
        connection.execute(files.delete().where(files.c.asset == asset))
        connection.execute(uploads.delete().where(uploads.c.id == asset))  # it lists the files too
        for upload in its_uploads:
            forget_parts(connection, upload)
        connection.execute(assets.update().where(assets.c.id == asset).values(erase_again=again))
