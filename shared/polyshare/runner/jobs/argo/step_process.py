"""What the processes of all steps share: their settings, their log and their exit status."""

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

END, REPEAT = 3, 75  # exit statuses: the attempt is lost; Argo tries again. 75 is EX_TEMPFAIL of sysexits.h
BUILDER = "urn:polyshare:runner:argo:1"
VOLUME = Path("/job")
_log = logging.getLogger("polyshare.step")


def job_and_cluster(environ: Mapping[str, str]) -> tuple[Job, Cluster]:
    """The job, with its token, comes in a Secret."""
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
