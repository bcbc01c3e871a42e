"""`polyshare check --cluster`: runs the check in a pod. The pod keeps running if the command is interrupted."""

from __future__ import annotations

from collections.abc import Callable

from polyshare.core.domain import decoding
from polyshare.core.transport.kubernetes import KubernetesApi
from polyshare.core.waiting import FOREVER
from polyshare.errors import Conflict, Unavailable
from polyshare.registry.operations import CheckTally, Damage
from polyshare.stack.doctor.check_job import CheckJob, NoPod


def check_in_a_pod(
    cluster: KubernetesApi, restart: bool, say: Callable[[str], None]
) -> tuple[CheckTally, list[Damage]]:
    """Runs `polyshare check` in a Job, or joins a running check, and returns its counts and the damage.

    Raises NoPod, and Unavailable if the check can't end.
    """
    job = CheckJob(cluster, "check-cluster")
    if restart:
        job.delete()
    try:
        job.start(["polyshare.cli", "check", "--json"])
        say(f"checking in the Job {cluster.namespace}/{job.name}")
    except Conflict:
        say(f"continuing the check in the Job {cluster.namespace}/{job.name}; --restart begins anew")
    try:
        job.wait(FOREVER)
        answer = job.documents()[-1]
    except NoPod:
        job.delete()
        raise
    job.delete()
    if "damage" not in answer:
        raise Unavailable(f"the check failed in its pod: {answer.get('error', {}).get('detail', answer)}")
    return decoding.convert(answer, CheckTally), decoding.convert(answer["damage"], list[Damage])
