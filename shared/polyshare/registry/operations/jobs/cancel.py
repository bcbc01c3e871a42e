"""Cancelling uploads and jobs."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core import events
from polyshare.core.domain.assets import Action, Caller, State
from polyshare.errors import Conflict
from polyshare.registry.catalogue import outbox
from polyshare.registry.catalogue.asset_transitions import fail_asset, mark_cancelled
from polyshare.registry.catalogue.jobs import JobState, get_job, job_of, move_job
from polyshare.registry.catalogue.locks import lock_asset, lock_job
from polyshare.registry.catalogue.tables import jobs
from polyshare.registry.catalogue.uploads import abandon_upload
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import find_to_govern
from polyshare.registry.operations.audit import note
from polyshare.registry.operations.jobs.results import fail
from polyshare.registry.operations.jobs.stopping import has_work_to_save, request_stop, stop_reason
from polyshare.registry.operations.uploads.lifecycle import drop


def cancel(ports: Ports, caller: Caller, reference: str) -> str:
    """Cancel an upload, an ingest, a training, a translation or an evaluation; returns the asset's id.

    The asset fails; its reason says who cancelled it. A running training first saves its work: see `is_stopping`.
    Raises Conflict if it is finished.
    """
    now = ports.clock.now()
    reason = f"cancelled by {caller.subject}"
    with ports.catalogue.transaction() as connection:
        asset = find_to_govern(connection, caller, reference, now, unfinished=True)
        job = job_of(connection, asset.id)
        if job is not None:
            lock_job(connection, job.id)
            job = get_job(connection, job.id)
        is_upload = asset.state == State.UPLOADING and (job is None or job.action is not Action.INGEST)
        if asset.state == State.REGISTERING or (not is_upload and (job is None or job.is_over or job.completion)):
            raise Conflict(f"{reference} is {asset.state}: there is nothing to cancel")
        if stop_reason(connection, asset.id):  # a repeated request
            return asset.id
        note(connection, caller, "cancel", asset, now)
        mark_cancelled(connection, asset.id)
        if job is not None and has_work_to_save(connection, job):
            request_stop(connection, job, reason, now)
            return asset.id
        if not is_upload:
            outbox.append(connection, events.JOB_CANCELLED, subject=asset.id, ports=ports)
    if is_upload:
        if not abandon(ports, asset.id, reason):
            raise Conflict(f"{reference} was registered in the meantime: there is nothing to cancel")
    elif job is not None:
        fail(ports, job.id, reason)
    return asset.id


def is_stopping(ports: Ports, asset: str) -> bool:
    """Whether a cancelled training is still saving its work."""
    with ports.catalogue.reading() as connection:
        job = job_of(connection, asset)
        return job is not None and not job.is_over and stop_reason(connection, asset) is not None


def abandon(ports: Ports, upload: str, reason: str) -> bool:
    """End an unfinished upload and delete its files. Returns False if it is registered.

    `sweep` repeats this after all signed URLs and pending requests have expired, since these could still write files.
    """
    now = ports.clock.now()
    settled = now + ports.settings.hung_seconds + ports.settings.url_seconds
    with ports.catalogue.transaction() as connection:
        asset = lock_asset(connection, upload)
        if asset is None or asset.state not in (State.UPLOADING, State.FAILED):
            return False
        if asset.state == State.UPLOADING:
            abandon_upload(connection, upload, settled)
            job = job_of(connection, upload)
            if job is not None:
                move_job(connection, job.id, JobState.FAILED)
            fail_asset(connection, asset.id, reason, now)
    drop(ports, asset.organisation, upload)
    return True


def stop_runs(ports: Ports, cancelled: list[str]) -> None:
    """Have the runner stop the jobs of these assets."""
    with ports.catalogue.reading() as connection:
        found = connection.scalars(sa.select(jobs.c.id).where(jobs.c.asset.in_(cancelled))).all()
    for job in found:
        ports.runner().cancel(job)
