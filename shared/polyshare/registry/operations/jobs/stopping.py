"""Waits for trainings that end early to upload their work: cancelled ones, and attempts that lost their node."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.domain.assets import Action
from polyshare.core.domain.log_tail import waiting_line
from polyshare.core.domain.saved import INTERRUPTED, STOPPING
from polyshare.registry.catalogue.jobs import JobRow, JobState
from polyshare.registry.catalogue.stages import add_stage, has_reached, last_among, last_stage
from polyshare.registry.catalogue.tables import jobs

_PATIENCE_SECONDS = 600.0  # on a cluster, the step that uploads needs a node, and may never get one
_VOLUME_HOURS = 24  # of waiting for a volume with checkpoints, which the next attempt deletes


def has_work_to_save(connection: sa.Connection, job: JobRow) -> bool:
    """Whether a job is a training whose current attempt has started its program."""
    if job.action is not Action.TRAIN or job.state not in (JobState.RUNNING, JobState.PUBLISHING):
        return False
    return has_reached(connection, job.asset, "running", since="queued")


def request_stop(connection: sa.Connection, job: JobRow, reason: str, now: float) -> None:
    """Make a locked job stop. The job learns of this from the answer to its next report."""
    add_stage(connection, job.asset, STOPPING, now, reason)


def stop_reason(connection: sa.Connection, asset: str) -> str | None:
    """The reason with which an asset's job must fail, if it has to stop."""
    stop = last_among(connection, asset, STOPPING)
    return stop.detail if stop else None


def is_overdue(connection: sa.Connection, job: JobRow, now: float, *, lacks_volume: bool) -> bool:
    """Whether the registry has waited long enough for the work of a job that ends early, or can't reach its volume."""
    stage = last_stage(connection, job.asset)
    stop = last_among(connection, job.asset, STOPPING)
    if stop is not None and stage == STOPPING:  # it has not begun to upload
        return bool(stop.at < now - _PATIENCE_SECONDS)
    silence = now - (job.last_report or 0)
    if stop is not None:
        return silence > _PATIENCE_SECONDS
    if stage != INTERRUPTED and not lacks_volume:
        return False
    if has_work_to_save(connection, job):
        return silence > _VOLUME_HOURS * 3600
    return silence > _PATIENCE_SECONDS


def show_volume_problem(connection: sa.Connection, job: JobRow, problem: str) -> None:
    """Show why a training waits for its volume, instead of its log."""
    if not has_work_to_save(connection, job):
        return
    reason = (
        f"for a node that can mount the volume with its checkpoints ({problem[:500]}). It starts again without them"
        f" after {_VOLUME_HOURS} hours, or when an operator deletes the workflow {job.id}-{job.attempt}"
    )
    show_reason_to_wait(connection, job, reason)


def show_reason_to_wait(connection: sa.Connection, job: JobRow, reason: str) -> None:
    """Show a reason to wait instead of a job's log, unless the job has reported in the meantime."""
    is_unchanged = jobs.c.id == job.id, jobs.c.last_report == job.last_report
    connection.execute(jobs.update().where(*is_unchanged).values(log_tail=waiting_line(reason)))
