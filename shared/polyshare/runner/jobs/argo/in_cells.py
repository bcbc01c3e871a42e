"""The main container of a job that is one pod: `python -m polyshare.runner.jobs.argo.in_cells`.

It has the job's token and the network, but no access to the API server. Untrusted programs run in the pod's *cells*:
sidecar containers whose network a seccomp filter closes.

Exit status 0 means that the attempt has ended. After any other end, such as an eviction or a node that refuses the
filter, the workflow does the job again with a separate pod for each run. Nothing is lost then, because these jobs write
no checkpoints.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path

import httpx

from polyshare.runner.jobs import steps
from polyshare.runner.jobs.argo import step_process
from polyshare.runner.jobs.argo.cell_pod import CELLS
from polyshare.runner.sandbox.isolation.cell_sandbox import CellSandbox


def perform(environ: Mapping[str, str], client: httpx.Client, root: Path = step_process.VOLUME) -> None:
    """Do the job in this pod's cells. Raises Unavailable if it can't continue here."""
    job, cluster = step_process.job_and_cluster(environ)
    sandbox = CellSandbox(root / CELLS)
    work = root / "work"
    work.mkdir()
    place = steps.Workspace(
        work, work, sandbox=lambda _: sandbox, prepare=cluster.prepare, builder=step_process.BUILDER
    )
    steps.perform(job, client, place)


if __name__ == "__main__":
    step_process.run(lambda client: perform(os.environ, client))
