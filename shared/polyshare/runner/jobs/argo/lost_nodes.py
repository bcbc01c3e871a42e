"""Removes or diagnoses the pods of a job that are stuck because their node is lost or drained."""

from __future__ import annotations

import logging
import time

from polyshare.core.transport.kubernetes import PODS, KubernetesApi, Object, condition_of, unix_time

_MARGIN = 30.0  # seconds after the end of a pod's grace in which its kubelet removes it
_log = logging.getLogger("polyshare")


def release(api: KubernetesApi, pods: list[Object]) -> None:
    """Remove the evicted pods that no kubelet removes.

    Until then, Argo counts such a step as running, and the volume stays attached to the lost node.
    """
    for pod in pods:
        grace_end = pod["metadata"].get("deletionTimestamp")
        if grace_end is not None and unix_time(grace_end) + _MARGIN < time.time():
            _log.warning("node %s does not end pod %s: removing the pod", pod["spec"].get("nodeName"), _name(pod))
            api.delete(PODS, _name(pod), at_once=True)


def volume_problem(pods: list[Object]) -> str:
    """Why no node takes the step that needs the job's volume; empty if no such step waits."""
    for pod in filter(_is_step_with_volume, pods):
        scheduled = condition_of(pod, "PodScheduled")
        if scheduled.get("status") == "False":
            return str(scheduled.get("message") or "no node can take it")
    return ""


def _is_step_with_volume(pod: Object) -> bool:
    if "workflows.argoproj.io/workflow" not in pod["metadata"]["labels"]:
        return False
    return any("persistentVolumeClaim" in volume for volume in pod["spec"].get("volumes", ()))


def _name(pod: Object) -> str:
    return str(pod["metadata"]["name"])
