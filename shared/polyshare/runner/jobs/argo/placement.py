"""Finds the node on which a cluster's job runs, if each of its runs is a separate pod.

The first pod that uses a volume binds it to a zone. So the job first starts a placeholder pod, its *room*, which does
nothing but requests as many resources as the run will. The step `perform` and the real run then go to its node.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from polyshare.core.domain.assets import Action
from polyshare.core.domain.job import Job
from polyshare.core.transport.kubernetes import CLAIMS, JOBS, KubernetesApi
from polyshare.core.waiting import wait_until
from polyshare.errors import Conflict
from polyshare.runner.jobs.argo.follow import follow, pod_of
from polyshare.runner.jobs.argo.pod import Cluster, JobVolume, claim_spec, in_queue, manifest
from polyshare.runner.jobs.reporter import Reporter
from polyshare.runner.jobs.steps import Stopped
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Prepared, Run

_STEP = {"cpu": "60m", "memory": "256Mi"}  # what a step's pod requests, with Argo's container
_SMALL = Limits()
_HOLD = 300  # seconds for which the placeholder lives at most, so that no GPU idles during a large download
_HOLDS = f"import signal, sys, time; signal.signal(signal.SIGTERM, lambda *_: sys.exit()); time.sleep({_HOLD})"
_POD_SECONDS = 10.0  # for a Job to get its pod


def make_claim(api: KubernetesApi, volume: JobVolume, job: Job, limits: Limits) -> None:
    """Create the PersistentVolumeClaim of the job's volume. Kubernetes deletes it with the workflow."""
    metadata = {"name": volume.claim, "labels": dict(volume.labels), "ownerReferences": [dict(volume.owner)]}
    spec = claim_spec(int(job.requires.get("volume", 0)), limits, job.requires.get("volume_class", ""))
    with suppress(Conflict):  # the step is repeated
        api.create(CLAIMS, {"metadata": metadata, "spec": spec})


def find_node(
    api: KubernetesApi, room: str, job: Job, limits: Limits, cluster: Cluster, volume: JobVolume, reporter: Reporter
) -> str:
    """Wait until a node has room for the job's run and its step, and return its name. Raises Stopped if none has."""
    described = manifest(
        Run(Prepared("uv:", image=cluster.image), ("python", "-c", _HOLDS), limits=limits), room, cluster, volume
    )
    containers = described["spec"]["template"]["spec"]["containers"]
    step = {"name": "step", "command": ["python", "-c", ""], "resources": {"requests": _STEP, "limits": _STEP}}
    containers.append(containers[0] | step)
    if job.action == Action.TRAIN:
        in_queue(described, cluster, job)
    with suppress(Conflict):  # the step is repeated
        api.create(JOBS, described)
    node = ""

    def is_placed() -> bool:
        nonlocal node
        node = _node_of(api, room)
        return bool(node) or reporter.fenced.is_set()

    outcome = follow(
        api,
        room,
        limits,
        cluster.patience,
        cancelled=is_placed,
        on_wait=reporter.wait,
        is_bound=False,
        has_fitted=job.attempt > 1,
    )
    if outcome.finished.status == "failed":
        raise Stopped(f"the {'training' if job.action == 'train' else 'translation'} failed: {outcome.finished.reason}")
    node = node or _node_of(api, room)  # a repeated step can find that the room has ended
    if not _holds_room(job, limits, cluster):
        api.delete(JOBS, room)
    reporter.say("a node has room for it\n")
    return node


def start_training(
    api: KubernetesApi, described: dict[str, Any], room: str, job: Job, limits: Limits, cluster: Cluster
) -> None:
    """Create the Job of a training's run, and let it take the place of its room before any other pod that waits."""
    in_queue(described, cluster, job)
    is_held = _holds_room(job, limits, cluster)
    if is_held and cluster.placed_priority:
        described["spec"]["template"]["spec"]["priorityClassName"] = cluster.placed_priority
    api.create(JOBS, described)
    if is_held:
        wait_until(lambda: pod_of(api, described["metadata"]["name"]) is not None, _POD_SECONDS, pause=0.1)
        api.delete(JOBS, room)


def _holds_room(job: Job, limits: Limits, cluster: Cluster) -> bool:
    """Whether the placeholder pod stays until the run's pod exists.

    The handover takes seconds, so a small run, which fits almost anywhere, does without it. So does a run under Kueue,
    which would admit the run only after the placeholder has ended.
    """
    is_large = limits.gpus > 0 or limits.cpus > _SMALL.cpus or limits.memory_bytes > _SMALL.memory_bytes
    return job.action == Action.TRAIN and is_large and not cluster.queue


def _node_of(api: KubernetesApi, room: str) -> str:
    pod = pod_of(api, room) or {}
    return str(pod.get("spec", {}).get("nodeName", ""))
