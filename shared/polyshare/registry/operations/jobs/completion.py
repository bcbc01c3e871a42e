"""Decides between concurrent requests that complete the same job."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.api import CompleteJob
from polyshare.errors import Conflict, Forbidden
from polyshare.registry.catalogue.jobs import JobRow, get_job
from polyshare.registry.catalogue.locks import lock_job


def was_accepted(connection: sa.Connection, row: JobRow, body: CompleteJob, digest: bytes) -> bool:
    """Whether a concurrent request already completed the job with the same result. Locks the job.

    Raises Forbidden if the result was different, Conflict if a new attempt started.
    """
    lock_job(connection, row.id)
    current = get_job(connection, row.id)
    if current.completion == digest:
        return True
    if current.completion is not None:
        raise Forbidden(f"job {row.id} was completed with a different result")
    if current.attempt != body.attempt:
        raise Conflict(f"attempt {body.attempt} of job {row.id} is not running")
    return False
