"""Sequential submission of jobs to Argo."""

from __future__ import annotations

import time

from polyshare.core.domain.job import Job
from polyshare.runner.jobs.argo.runner import ArgoRunner


def submit(runner: ArgoRunner, count: int, prefix: str = "bench") -> float:
    """Submit this many jobs and return the seconds taken."""
    deadline = time.time() + 3600
    started = time.perf_counter()
    for number in range(count):
        runner.submit(Job(f"{prefix}-{number}", 1, "train", "http://127.0.0.1:1/complete_job", "x" * 64, deadline))
    return time.perf_counter() - started
