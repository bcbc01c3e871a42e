"""Rows of jobs, and the only function that changes their state.

    waiting (for its inputs to be on the ledger) → queued → running → publishing → done | failed

A new attempt starts at queued again.
"""

from __future__ import annotations

import enum
from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Action
from polyshare.registry.catalogue.statements import one_of
from polyshare.registry.catalogue.tables import jobs


class JobState(enum.StrEnum):
    WAITING = "waiting"
    QUEUED = "queued"
    RUNNING = "running"
    PUBLISHING = "publishing"
    DONE = "done"
    FAILED = "failed"


STARTED = (JobState.QUEUED, JobState.RUNNING, JobState.PUBLISHING)
UNFINISHED = (JobState.WAITING, *STARTED)
_BY_ID = sa.select(jobs).where(jobs.c.id == sa.bindparam("job"))
_BY_ASSET = sa.select(jobs).where(jobs.c.asset == sa.bindparam("asset"))
_MOVE = jobs.update().where(jobs.c.id == sa.bindparam("job"), one_of(jobs.c.state, UNFINISHED))


class IngestFiles(msgspec.Struct, frozen=True):
    """The files of an ingest, which is the job that imports a dataset from the inbox bucket.

    The fields are the files' folder, number and size, and the key, size and digest of the object that lists them.
    """

    folder: str
    files: int
    size: int
    key: str
    key_size: int
    key_digest: str
    earlier: str = ""  # the id of the earlier version that the new one builds on
    unchanged_size: int = 0  # the bytes of the files that the earlier version already has
    marker: str = ""  # the inbox key of the file that marks the upload as complete, such as dataset.json
    document_digest: str = ""  # of dataset.json, if the folder has one


class JobRow(msgspec.Struct, frozen=True, kw_only=True):
    """A row of `jobs`; see the table for the columns."""

    id: str
    asset: str
    action: Action
    state: JobState
    attempt: int
    token_hash: bytes | None = None
    deadline: float | None = None
    last_report: float | None = None
    created: float
    organisations: list[str] | None = None
    inbox: IngestFiles | None = None
    log_tail: str = ""
    completion: bytes | None = None
    traceparent: str | None = None

    @property
    def is_over(self) -> bool:
        return self.state in (JobState.DONE, JobState.FAILED)


def read_job(row: sa.Row[Any]) -> JobRow:
    """A job from a row that has all columns of `jobs`."""
    return decoding.convert(row, JobRow, from_attributes=True)


def get_job(connection: sa.Connection, job: str) -> JobRow:
    """A job that is known to exist."""
    return read_job(connection.execute(_BY_ID, {"job": job}).one())


def find_job(connection: sa.Connection, job: str) -> JobRow | None:
    row = connection.execute(_BY_ID, {"job": job}).first()
    return None if row is None else read_job(row)


def job_of(connection: sa.Connection, asset: str) -> JobRow | None:
    """The job that makes or ingests an asset."""
    row = connection.execute(_BY_ASSET, {"asset": asset}).first()
    return None if row is None else read_job(row)


def add_job(
    connection: sa.Connection,
    job: str,
    asset: str,
    action: Action,
    now: float,
    *,
    state: JobState = JobState.WAITING,
    **values: Any,
) -> None:
    """Insert the job of an asset."""
    common = {"id": job, "asset": asset, "action": action, "created": now, "state": state, "attempt": 0}
    connection.execute(jobs.insert(), common | values)


def move_job(connection: sa.Connection, job: str, to: JobState, **values: Any) -> bool:
    """Change a job's state and these columns. Returns False, without a change, if the job has ended."""
    return bool(connection.execute(_MOVE, {"job": job, "state": to, **values}).rowcount)
