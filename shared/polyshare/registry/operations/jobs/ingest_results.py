"""The result of a job that has read an upload to the inbox: a new version, a repeated one, or a failure."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.api import CompleteJob
from polyshare.core.domain.assets import State
from polyshare.core.domain.manifest import Manifest
from polyshare.errors import Invalid
from polyshare.registry.catalogue.asset_transitions import fail_asset
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.jobs import JobRow, JobState, move_job
from polyshare.registry.catalogue.tables import jobs
from polyshare.registry.context import Ports
from polyshare.registry.operations.inbox import fingerprints
from polyshare.registry.operations.inbox.acceptance import (
    RepeatedUpload,
    accept_version,
    delete_if_merged,
    merge_repetition,
)
from polyshare.registry.operations.inbox.contents import revoked_within
from polyshare.registry.operations.inbox.earlier import inbox_caller
from polyshare.registry.operations.inbox.history import is_replaced
from polyshare.registry.operations.inbox.refusals import log_refusal, mark_refused
from polyshare.registry.operations.inbox.withdrawals import Withdrawn
from polyshare.registry.operations.jobs.completion import was_accepted
from polyshare.registry.operations.jobs.requests import upload_of
from polyshare.registry.operations.registration.declare import manifest_of
from polyshare.registry.operations.registration.register import acknowledge, freeze
from polyshare.registry.operations.uploads.checks import check_contents
from polyshare.registry.operations.uploads.damage import Blob, find_damaged, mark
from polyshare.registry.operations.uploads.lifecycle import collect
from polyshare.registry.operations.uploads.reuse import stored_already
from polyshare.registry.operations.uploads.stored_files import StoredFiles
from polyshare.registry.operations.webhooks.queue import announce
from polyshare.registry.ports import Bucket


class _Replaced(Exception):
    """A later upload of the same folder was registered first."""


def accept_ingest(ports: Ports, row: JobRow, asset: Asset, body: CompleteJob, digest: bytes) -> None:
    def accept(connection: sa.Connection) -> None:
        assert row.inbox is not None
        _record_completion(connection, row, body, digest)
        if is_replaced(connection, asset.id):
            raise _Replaced
        accept_version(connection, ports, asset.id, row.inbox, revoked)

    manifest = manifest_of(body.files)
    reused = _reusable_blobs(ports, asset, manifest)
    stored = collect(ports, asset.organisation, upload_of(row), manifest, reused)
    contents = check_contents(ports, upload_of(row), stored, {item.entry.path for item in stored})
    assert contents is not None
    if row.inbox is None or (contents.files, contents.size) != (row.inbox.files, row.inbox.size):
        raise Invalid("the ingested files differ from the listed ones")
    revoked = revoked_within(ports, asset, StoredFiles.of_upload(stored))
    try:
        freeze(ports, asset.id, stored, contents, reused, accept)
    except _Replaced:  # as the newest version, it would hide the later one
        reason = "a later upload of this folder was registered first"
        accept_failed_ingest(ports, row, asset, body, digest, reason)
    except RepeatedUpload as repetition:
        with ports.catalogue.transaction() as connection:
            if _record_completion(connection, row, body, digest):
                merge_repetition(connection, ports, asset, repetition.version)
    except Withdrawn as error:
        with ports.catalogue.transaction() as connection:
            if _record_completion(connection, row, body, digest):
                mark_refused(connection, asset.id, ports.clock.now())
                _fail_ingest(connection, ports, asset, error.message)
        log_refusal(ports, f"{asset.organisation}/{asset.name}", error)


def accept_failed_ingest(
    ports: Ports, row: JobRow, asset: Asset, body: CompleteJob, digest: bytes, reason: str
) -> None:
    with ports.catalogue.transaction() as connection:
        if _record_completion(connection, row, body, digest):
            _fail_ingest(connection, ports, asset, reason)


def finish_ingest(ports: Ports, row: JobRow, asset: Asset) -> None:
    if asset.state == State.REGISTERING:
        acknowledge(ports, asset)
    if row.inbox is not None:
        ports.store().delete(Bucket.BLOBS, [row.inbox.key])
    if asset.state == State.FAILED:
        ports.store().delete(Bucket.BLOBS, [fingerprints.key_of(asset.organisation, asset.id)])
    with ports.catalogue.transaction() as connection:
        move_job(connection, row.id, JobState.FAILED if asset.state == State.FAILED else JobState.DONE)
        delete_if_merged(connection, asset)


def _record_completion(connection: sa.Connection, row: JobRow, body: CompleteJob, digest: bytes) -> bool:
    """Returns False if a concurrent request has recorded it. Raises as `was_accepted`."""
    if was_accepted(connection, row, body, digest):
        return False
    connection.execute(jobs.update().where(jobs.c.id == row.id).values(completion=digest))
    return True


def _fail_ingest(connection: sa.Connection, ports: Ports, dataset: Asset, reason: str) -> None:
    fail_asset(connection, dataset.id, reason, ports.clock.now())
    announce(connection, ports, "failed", [dataset.id])


def _reusable_blobs(ports: Ports, dataset: Asset, manifest: Manifest) -> dict[str, str]:
    """Path → key of the intact blobs that the organisation has already, as for an upload.

    If a blob is damaged and the job has not sent its file, the next attempt sends it.
    """
    with ports.catalogue.reading() as connection:
        reused = stored_already(connection, ports, inbox_caller(dataset.organisation), dataset.organisation, manifest)
    blobs = {Blob(reused[entry.path], entry.digest) for entry in manifest.entries if entry.path in reused}
    damaged = find_damaged(ports, blobs, read_bytes=0)
    mark(ports, damaged)
    return {path: key for path, key in reused.items() if key not in damaged}
