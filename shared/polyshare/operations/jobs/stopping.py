"""Trainings that end early, but first upload their work: cancelled ones, and attempts whose run was lost."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.catalogue.jobs import JobRow, JobState
from polyshare.catalogue.tables import stages
from polyshare.domain.assets import Action
from polyshare.domain.saved import INTERRUPTED, STOPPING

_PATIENCE_SECONDS = 600.0  # on a cluster, the step that uploads needs a node, and may never get one


def has_work_to_save(connection: sa.Connection, job: JobRow) -> bool:
    """Whether a job is a training whose current attempt has started its program."""
    if job.action is not Action.TRAIN or job.state not in (JobState.RUNNING, JobState.PUBLISHING):
        return False
    return last_stage(connection, job.asset, stages.c.stage.in_(("queued", "running"))) == "running"


def request_stop(connection: sa.Connection, job: JobRow, reason: str, now: float) -> None:
    """Have a locked job stop. It learns that from the answer to its next report."""
    connection.execute(stages.insert().values(asset=job.asset, stage=STOPPING, at=now, detail=reason))


def stop_reason(connection: sa.Connection, asset: str) -> str | None:
    """The reason with which an asset's job must fail, if it has to stop."""
    return connection.scalar(sa.select(stages.c.detail).where(stages.c.asset == asset, stages.c.stage == STOPPING))


def is_overdue(connection: sa.Connection, job: JobRow, now: float) -> bool:
    """Whether the registry has waited long enough for the work of a job that ends early."""
    long_ago = now - _PATIENCE_SECONDS
    is_silent = (job.last_report or 0) < long_ago
    stage = last_stage(connection, job.asset)
    if stage == STOPPING:  # it has not begun to upload
        return last_stage(connection, job.asset, stages.c.at < long_ago) == STOPPING
    return is_silent and (stage == INTERRUPTED or stop_reason(connection, job.asset) is not None)


def last_stage(connection: sa.Connection, asset: str, *conditions: sa.ColumnElement[bool]) -> str | None:
    """The newest of an asset's stages that meet these conditions."""
    mine = sa.select(stages.c.stage).where(stages.c.asset == asset, *conditions)
    return connection.scalar(mine.order_by(stages.c.row.desc()).limit(1))
