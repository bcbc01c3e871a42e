"""The queues in which Argo keeps a cluster's jobs, before they have any pod or volume.

Each queue is a semaphore. Its limit is a key of the ConfigMap in infra/workflows/queues.yaml.
"""

from __future__ import annotations

import re

from polyshare.core.domain.assets import Action
from polyshare.core.domain.job import Job

QUEUE_LIMITS = "polyshare-queues"  # the ConfigMap
TRAININGS, SHORT_JOBS, INGESTS, GPUS = "trainings", "short-jobs", "ingests", "gpus"
_TURN_MINUTES = 60


def queue_of(job: Job, default_gpu_type: str) -> str:
    if int(job.requires.get("gpus", 0)):
        return gpu_queue(job.requires.get("gpu_type") or default_gpu_type)
    return {Action.TRAIN: TRAININGS, Action.INGEST: INGESTS}.get(job.action, SHORT_JOBS)


def gpu_queue(gpu_type: str) -> str:
    """Returns the name of the queue for a type of GPU, as in infra/terraform/modules/workflows.

    A cluster that describes no types has one queue for all its GPUs.
    """
    return f"{GPUS}.{re.sub('[^A-Za-z0-9_-]', '-', gpu_type)}" if gpu_type else GPUS


def priority_of(job: Job, now: float) -> int:
    """Returns the priority of a job's workflow. Argo admits the highest priority first.

    A job counts as submitted one hour later for each unfinished earlier job of its organisation. So an organisation
    with few jobs overtakes another's large backlog, and yet each job eventually becomes the oldest.
    """
    return -int(now // 60) - _TURN_MINUTES * int(job.requires.get("backlog", 0))
