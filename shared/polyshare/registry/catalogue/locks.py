"""Locks for transactions that read before they write.

SQLite has one writer at a time. PostgreSQL runs transactions concurrently at READ COMMITTED, so an operation locks the
asset that it changes, then the name, and then the assets whose files it reuses. The last lock is shared, and makes an
erasure wait. After a deadlock or a timeout, the function answers 503, and the client retries.
"""

from __future__ import annotations

from hashlib import sha256

import sqlalchemy as sa

from polyshare.registry.catalogue.assets import Asset, find_asset
from polyshare.registry.catalogue.tables import assets, jobs

_ASSET = sa.select(assets).where(assets.c.id == sa.bindparam("asset")).with_for_update()
_ITS_ASSET = sa.select(jobs.c.asset).where(jobs.c.id == sa.bindparam("job")).scalar_subquery()
_ASSET_OF_JOB = sa.select(assets).where(assets.c.id == _ITS_ASSET).with_for_update()


def lock(connection: sa.Connection, name: str) -> None:
    """Lock a name until the transaction ends.

    Use it where there may be no row to lock, such as for an idempotency key or the next version of a name. Lock before
    you read the data. On SQLite it does nothing, since write transactions don't run concurrently.

    These are PostgreSQL's advisory locks, numbered by 64 bits of a hash; a collision only costs time. A violated unique
    constraint would abort the transaction instead. SERIALIZABLE isolation would abort unrelated registrations, because
    it locks index pages, and new ids are on the same page.
    """
    if connection.dialect.name != "postgresql":
        return
    number = int.from_bytes(sha256(name.encode()).digest()[:8], "big", signed=True)
    connection.execute(sa.select(sa.func.pg_advisory_xact_lock(number)))


def lock_asset(connection: sa.Connection, asset: str) -> Asset | None:
    """Lock and return an asset. The lock also covers its files, job, grants, stages and ledger writes."""
    return find_asset(connection, _ASSET, {"asset": asset})


def lock_job(connection: sa.Connection, job: str) -> Asset | None:
    """Lock and return the asset of a job. The job's own row is never locked, which prevents deadlocks."""
    return find_asset(connection, _ASSET_OF_JOB, {"job": job})
