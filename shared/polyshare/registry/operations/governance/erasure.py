"""Deletion of what erased assets leave in the store, the journal, the inbox, and trainings' work files and reports.

On the embedded stack, `stack.embedded.purge` then removes the deleted bytes from the disk, and completes the erasure.
That pauses the store, so a pruned version gets no purge until somebody erases it explicitly.

A *consumer* is a training or a translation that may have copied the erased asset into its own files.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import sqlalchemy as sa

from polyshare.errors import Conflict
from polyshare.registry.catalogue.asset_transitions import schedule_erasure
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.jobs import job_of
from polyshare.registry.catalogue.locks import lock_asset
from polyshare.registry.catalogue.stages import (
    ERASURE_COMPLETE,
    PRUNED,
    PURGED,
    SOFT_DELETE_ENDS,
    WORK_ERASED,
    add_stage,
    add_stage_once,
    has_stage,
    last_among,
    remove_stage,
)
from polyshare.registry.catalogue.statements import in_list
from polyshare.registry.catalogue.tables import assets, files, multiparts
from polyshare.registry.catalogue.uploads import delete_upload
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.audit import REGISTRY, note
from polyshare.registry.operations.documents import erased_document
from polyshare.registry.operations.governance.work_copies import AWAITS_WORK, Consumer, consumers_of
from polyshare.registry.operations.inbox import history as inbox
from polyshare.registry.operations.jobs.requests import uploads_of
from polyshare.registry.operations.journal.changes import WorkPruned
from polyshare.registry.operations.rule import translates
from polyshare.registry.operations.uploads.blobs import below, parts_key, prefix, upload_of
from polyshare.registry.operations.uploads.parts import forget_parts
from polyshare.registry.ports import Bucket

_RETRY_SECONDS, _RETAINED_SECONDS = 60.0, 3600.0
_KEYS_IN_USE = sa.select(files.c.key).join(assets, assets.c.id == files.c.asset).where(assets.c.erased.is_(None))


@dataclass(frozen=True, slots=True)
class _Remains:
    """The things that an asset has left, according to the catalogue."""

    row: Asset
    uploads: Sequence[str]  # the ids of its own upload and of those of its job
    keys: set[str]  # of the files to delete
    shared_keys: set[str]  # of the blobs that live assets still use
    unfinished: Sequence[sa.Row[Any]]  # multipart uploads
    is_ingested_again: bool  # a later version is reading its source in the inbox


def finish_erasing(ports: Ports, asset: str) -> None:
    """Delete an erased asset's files from the store, the journal and the inbox, and the work files that may copy it.

    `sweep` repeats this after a crash, until the jobs that may store such work files have ended, and once more after
    all signed URLs and pending requests have expired, since these could still write files. Raises Conflict if the
    store retains files: they are hidden until `sweep` can delete them.
    """
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        remains = _find_remains(connection, asset, set(connection.scalars(_keys_of(asset))))
        consumers = consumers_of(connection, [asset])
    if not remains.row.erases_reports:  # an upgrade deletes nothing, so these wait until somebody repeats `erase`
        consumers = [consumer._replace(has_report=False) for consumer in consumers]
    last_activity = max([remains.row.erased or 0.0, *(consumer.last_report for consumer in consumers)])
    settled = last_activity + settling_seconds(ports)
    inbox.prepare_erasure(ports, asset)
    has_inbox = now >= settled or not ports.settings.inbox_url  # `govern` has no credentials for another cloud
    dropped = inbox.copy_of(ports, asset) if has_inbox else []  # this needs the asset's list of files
    retained = _delete_blobs(ports, asset, remains)
    if remains.row.record is not None:
        _bury(ports, asset)
    if dropped:
        _reopen(ports, asset)
        ports.inbox().delete(dropped)
    awaits_job = any(consumer.is_unfinished for consumer in consumers)
    if awaits_job:  # that can take days, so don't search the store for the others every minute
        consumers = [consumer for consumer in consumers if consumer.has_copies and not consumer.is_unfinished]
    for consumer in consumers:
        retained |= _erase_work(ports, asset, consumer)
    listed_until = _recoverable_until(ports, remains, [consumer.id for consumer in consumers])
    recoverable_until = _remember_soft_delete(ports, asset, listed_until)
    if retained or recoverable_until:
        with ports.catalogue.transaction() as connection:
            schedule_erasure(connection, asset, now + _RETAINED_SECONDS)
        raise _retention_problem(asset, retained, recoverable_until)
    with ports.catalogue.transaction() as connection:
        lock_asset(connection, asset)
        _delete_rows(connection, asset, remains.uploads)
        if awaits_job:
            remove_stage(connection, asset, ERASURE_COMPLETE)  # it may have been marked without waiting for the job
            schedule_erasure(connection, asset, now + _RETRY_SECONDS)
            return
        if connection.scalar(sa.select(assets.c.id).where(assets.c.id == asset, AWAITS_WORK)):
            _remove_completion(connection, asset)  # a job's end, or the erasure of another input, deletes files too
            add_stage_once(connection, asset, WORK_ERASED, now)
        is_embedded = bool(ports.settings.data)
        needs_no_purge = has_stage(asset, PURGED) | has_stage(asset, PRUNED)
        if now < settled:
            schedule_erasure(connection, asset, settled)
        elif remains.is_ingested_again or (is_embedded and not connection.scalar(sa.select(needs_no_purge))):
            schedule_erasure(connection, asset, now + _RETRY_SECONDS)
        else:
            if not is_embedded:  # there, the purge completes the erasure
                add_stage_once(connection, asset, ERASURE_COMPLETE, now)
            schedule_erasure(connection, asset, None)


def require_purge(connection: sa.Connection, asset: str, now: float) -> None:
    """Turn the pruning of an asset and of its translations into a whole erasure. Does nothing for other assets."""
    forms = sa.select(assets.c.id).where((assets.c.id == asset) | translates([asset]))
    for pruned in connection.scalars(forms.where(has_stage(assets.c.id, PRUNED))).all():
        remove_stage(connection, pruned, PRUNED)
        schedule_erasure(connection, pruned, now)


def settling_seconds(ports: Ports) -> float:
    """The time after which earlier requests and signed URLs can no longer write."""
    return ports.settings.hung_seconds + ports.settings.url_seconds


def _erase_work(ports: Ports, erased: str, consumer: Consumer) -> set[str]:
    """Delete an ended job's work files and report, and what its other attempts have left.

    Returns the keys that the store retains.

    The journal lists the blobs until they are gone, so this can continue after a crash or a rebuild.
    """
    if consumer.has_copies:
        _prune_work(ports, consumer)
    _, changes = journal.read(ports, consumer.id) or ({}, [])
    keys = journal.work_keys(changes)
    with ports.catalogue.reading() as connection:
        remains = _find_remains(connection, consumer.id, keys)
    retained = _delete_blobs(ports, erased, remains)
    if not retained:
        with ports.catalogue.transaction() as connection:
            lock_asset(connection, consumer.id)  # or its own erasure could be undone
            journal.forget_work(ports, consumer.id)
    return retained


def _prune_work(ports: Ports, consumer: Consumer) -> None:
    now = ports.clock.now()
    with ports.catalogue.transaction() as connection:
        row = lock_asset(connection, consumer.id)
        if row is not None and row.erased is None:
            journal.record(
                connection, ports, row, WorkPruned(at=now, with_examples=True, with_report=consumer.has_report)
            )
            note(connection, REGISTRY, "erase work", row, now)


def _find_remains(connection: sa.Connection, asset: str, keys: set[str]) -> _Remains:
    row = get_asset(connection, asset)
    its_uploads = [asset]
    job = job_of(connection, asset)
    if job is not None:
        its_uploads += [job.id, *uploads_of(job)]
    shared_keys = set(connection.scalars(_KEYS_IN_USE.where(in_list(files.c.key, "keys")), {"keys": keys}))
    for upload in its_uploads:
        shared_keys.update(connection.scalars(_KEYS_IN_USE.where(*below(prefix(row.organisation, upload)))))
    started = sa.select(multiparts).where(multiparts.c.upload.in_(its_uploads), ~multiparts.c.completed)
    return _Remains(
        row=row,
        uploads=its_uploads,
        keys=keys,
        shared_keys=shared_keys,
        unfinished=connection.execute(started).all(),
        is_ingested_again=inbox.is_ingested_again(connection, asset),
    )


def _delete_blobs(ports: Ports, erased: str, remains: _Remains) -> set[str]:
    """Delete the blobs that no live asset uses, as part of an erasure. Returns the keys that the store retains."""
    store = ports.store()
    for part in remains.unfinished:
        store.abort_multipart(Bucket.BLOBS, part.key, part.multipart)
    keys = set(remains.keys)
    for upload in remains.uploads:
        uploaded = store.all_keys(Bucket.BLOBS, prefix(remains.row.organisation, upload))
        keys.update(key.removesuffix(".parts") for key in uploaded)
    unused = sorted(keys - remains.shared_keys)
    if not unused:
        return set()
    _reopen(ports, erased)
    return store.delete(Bucket.BLOBS, [name for key in unused for name in (key, parts_key(key))])


def _recoverable_until(ports: Ports, remains: _Remains, consumers: Sequence[str]) -> float:
    """The time until which the service's soft delete keeps what an erasure has deleted; 0 if it keeps nothing."""
    with ports.catalogue.reading() as connection:
        owners = [remains, *(_find_remains(connection, consumer, set()) for consumer in consumers)]
    places = {
        (Bucket.BLOBS, key) for key in remains.keys - remains.shared_keys if upload_of(key) not in remains.uploads
    }
    for owner in owners:
        places.add((Bucket.JOURNAL, f"{owner.row.id}/"))
        places.update((Bucket.BLOBS, prefix(owner.row.organisation, upload)) for upload in owner.uploads)
    return max(ports.store().recoverable_until(bucket, start) for bucket, start in places)


def _remember_soft_delete(ports: Ports, asset: str, listed_until: float) -> float:
    """The latest end of a soft delete that was ever seen for an asset; 0 if that has passed.

    When soft delete is turned off, Google keeps the deleted objects for their period, but no longer lists them.
    """
    with ports.catalogue.transaction() as connection:
        seen = last_among(connection, asset, SOFT_DELETE_ENDS)
        seen_until: float = seen.at if seen else 0.0
        if listed_until > seen_until:
            remove_stage(connection, asset, SOFT_DELETE_ENDS)
            add_stage(connection, asset, SOFT_DELETE_ENDS, listed_until)
    return max(listed_until, seen_until if seen_until > ports.clock.now() else 0.0)


def _retention_problem(asset: str, retained: set[str], recoverable_until: float) -> Conflict:
    problem = f"{asset} is erased, but the store retains its files"
    if retained:
        return Conflict(f"{problem}: they are hidden, and deleted when that ends", key=min(retained))
    end = time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(recoverable_until))
    return Conflict(f"{problem}: its soft delete keeps them until {end}. See polyshare doctor")


def _bury(ports: Ports, asset: str) -> None:
    """Replace an asset's journal by the document that remains after an erasure.

    The lock keeps this from overwriting a newer document, such as that of a revocation.
    """
    with ports.catalogue.transaction() as connection:
        lock_asset(connection, asset)
        journal.bury(ports, asset, erased_document(connection, get_asset(connection, asset)))


def _delete_rows(connection: sa.Connection, asset: str, its_uploads: Sequence[str]) -> None:
    """Delete the rows that name the asset's files."""
    for upload in its_uploads:
        forget_parts(connection, upload)
    # A client of the Hub may have sent a file for an earlier version. Its row would still count as stored.
    is_in_use = _KEYS_IN_USE.where(files.c.key == multiparts.c.key).exists()
    connection.execute(multiparts.delete().where(multiparts.c.key.in_(_keys_of(asset)), ~is_in_use))
    connection.execute(files.delete().where(files.c.asset == asset))
    delete_upload(connection, asset)  # it lists the files too
    inbox.forget_refusals(connection, asset)


def _keys_of(asset: str) -> sa.Select[Any]:
    return sa.select(files.c.key).where(files.c.asset == asset)


def _reopen(ports: Ports, asset: str) -> None:
    """Mark an erasure as incomplete again, because files that were written after a purge need another purge."""
    with ports.catalogue.transaction() as connection:
        _remove_completion(connection, asset)


def _remove_completion(connection: sa.Connection, asset: str) -> None:
    remove_stage(connection, asset, PURGED)
    remove_stage(connection, asset, ERASURE_COMPLETE)
