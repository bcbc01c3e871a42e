"""The code that all steps of an Argo workflow share: their settings, their logging and their exit status."""

from __future__ import annotations

import json
import logging
import os
import sys
from collections.abc import Callable, Mapping
from pathlib import Path

import httpx

from polyshare.core.domain.job import Job
from polyshare.errors import Unavailable
from polyshare.runner.jobs.argo.pod import Cluster, Disrupted

# Exit statuses. After END, the attempt is lost. After REPEAT (EX_TEMPFAIL of sysexits.h), Argo repeats the step.
END, REPEAT = 3, 75
BUILDER = "urn:polyshare:runner:argo:1"
VOLUME = Path("/job")
_log = logging.getLogger("polyshare.step")


def job_and_cluster(environ: Mapping[str, str]) -> tuple[Job, Cluster]:
    """Reads the job and its token from the mounted Secret, and the cluster's settings from a variable."""
    job = Job(**json.loads(Path(environ["POLYSHARE_JOB"]).read_bytes()))
    return job, Cluster(**json.loads(environ["POLYSHARE_CLUSTER"]))


def run(step: Callable[[httpx.Client], None]) -> None:
    logging.basicConfig(level=logging.INFO, format="%(levelname)s %(message)s")
    logging.getLogger("httpx").setLevel(logging.WARNING)  # it would log presigned URLs
    os.umask(0o022)
    try:
        with httpx.Client(trust_env=False) as client:
            step(client)
    except Disrupted as error:
        _log.error("%s: sweep starts another attempt", error.message)
        sys.exit(END)
    except Unavailable as error:
        _log.error("%s", error.message)
        sys.exit(REPEAT)
