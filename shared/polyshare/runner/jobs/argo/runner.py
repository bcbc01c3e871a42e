"""Runs jobs on a cluster: each attempt is an Argo workflow, from the template for its action (infra/workflows).

The workflow is named after job and attempt, so the API server refuses a second one. The job and its token are in a
Secret of the same name, which Kubernetes deletes with the workflow. Workflows are submitted to the API server itself:
argo-server need not run.
"""

from __future__ import annotations

import json
import logging
import re
import time
from collections.abc import Mapping
from dataclasses import asdict
from typing import Any

from argo_workflows.api_client import ApiClient
from argo_workflows.models import IoArgoprojWorkflowV1alpha1Arguments as Arguments
from argo_workflows.models import IoArgoprojWorkflowV1alpha1Parameter as Parameter
from argo_workflows.models import IoArgoprojWorkflowV1alpha1Workflow as Workflow
from argo_workflows.models import IoArgoprojWorkflowV1alpha1WorkflowSpec as WorkflowSpec
from argo_workflows.models import IoArgoprojWorkflowV1alpha1WorkflowTemplateRef as WorkflowTemplateRef
from argo_workflows.models import ObjectMeta

from polyshare.core.domain.assets import Action
from polyshare.core.domain.job import NO_ROOM, Job, RunnerState, RunState
from polyshare.core.transport.kubernetes import PODS, SECRETS, WORKFLOWS, KubernetesApi, Object
from polyshare.errors import Conflict, Invalid
from polyshare.runner.jobs.argo import cell_pod, lost_nodes, queues
from polyshare.runner.jobs.argo.waiting_cells import WaitingCells

_JOB, _ATTEMPT = "polyshare.job", "polyshare.attempt"
_QUEUE = "polyshare.queue"
_PHASE = "workflows.argoproj.io/phase"  # a label that Argo keeps
_INSTANCE = "workflows.argoproj.io/controller-instanceid"
_UNSEEN = "for Argo's controller to take it; if this lasts, run polyshare doctor --cluster"
_ID = re.compile(r"[a-z0-9](?:[a-z0-9-]{0,48}[a-z0-9])?")  # so that name, attempt and Argo's suffix fit a label
_LONGEST_LABEL = 63
_ENDED = ("Succeeded", "Failed", "Error")
_log = logging.getLogger("polyshare")


class ArgoRunner:
    """See job.Runner. Raises Unavailable when the API server can't be reached or refuses a request.

    `gpu_types` has the node_selector, tolerations and runtime_class of each type of GPU; the first is the default.
    `volumes` is the storage class of the jobs' volumes, or empty for the cluster's default.
    `instance` is the instanceID of Argo's controller, if it has one.
    """

    def __init__(
        self, api: KubernetesApi, gpu_types: Mapping[str, Any] = {}, volumes: str = "", instance: str = ""
    ) -> None:
        self._api, self._gpu_types, self._volumes = api, gpu_types, volumes
        self._instance = instance

    def submit(self, job: Job) -> None:
        """See job.Runner. Deletes earlier attempts. Raises Invalid for an id that can't be part of a name."""
        name = f"{_checked(job.id)}-{int(job.attempt)}"
        if job.attempt > 1:
            self._delete(f"{_JOB}={job.id},{_ATTEMPT}!={int(job.attempt)}")
        labels = {_JOB: job.id, _ATTEMPT: str(int(job.attempt))}
        document = json.dumps({**asdict(job), "requires": {**job.requires, "volume_class": self._volumes}})
        secret = {"metadata": {"name": name, "labels": labels}, "stringData": {"job": document}}
        try:
            self._api.create(SECRETS, secret)
        except Conflict:  # an earlier call ended before it had a workflow: replace its token
            self._api.patch(SECRETS, name, secret)
        try:
            described = ApiClient.sanitize_for_serialization(self._workflow(name, labels, job))
            workflow = self._api.create(WORKFLOWS, described)
        except Conflict:
            workflow = self._api.get(WORKFLOWS, name) or {}
        if workflow:
            owner = {key: workflow[key] for key in ("apiVersion", "kind")}
            owner |= {key: workflow["metadata"][key] for key in ("name", "uid")}
            self._api.patch(SECRETS, name, {"metadata": {"ownerReferences": [owner]}})

    def cancel(self, job_id: str) -> None:
        """See job.Runner."""
        self._delete(f"{_JOB}={_checked(job_id)}")

    def state(self, job_id: str) -> RunnerState | None:
        """See job.Runner. A workflow that has ended counts as gone, also while Argo keeps it."""
        newest = self._newest(job_id)
        if newest is None:
            return None
        phase = newest["labels"].get(_PHASE)
        if phase == "Running":
            waiting = WaitingCells.find(self._api, newest["name"])
            return RunnerState(RunState.RUNNING, waiting.problem.text if waiting else "")
        if phase in _ENDED:
            return RunnerState(RunState.GONE) if phase == "Succeeded" else self._failure(newest["name"])
        queue = newest["labels"].get(_QUEUE, "jobs")
        full = f"for its turn in the queue {queue!r}, because the cluster runs as many such jobs as its limit allows"
        return RunnerState(RunState.QUEUED, full if phase else _UNSEEN)

    def rescue(self, job_id: str) -> str:
        """See job.Runner. If the attempt's single pod (see `cell_pod`) can't start, the attempt is deleted.

        The next attempt then uses a separate pod for each run.
        """
        newest = self._newest(job_id)
        waiting = newest and WaitingCells.find(self._api, newest["name"])
        if waiting and waiting.is_hopeless(self._api):
            self.cancel(job_id)
            return ""
        pods = self._api.list(PODS, f"{_JOB}={_checked(job_id)}")
        lost_nodes.release(self._api, pods)
        return lost_nodes.volume_problem(pods)

    def _newest(self, job_id: str) -> Object | None:
        """The metadata of a job's newest workflow."""
        found = [item["metadata"] for item in self._api.list(WORKFLOWS, f"{_JOB}={_checked(job_id)}", metadata=True)]
        attempts = [item for item in found if "deletionTimestamp" not in item]
        return max(attempts, key=lambda item: int(item["labels"][_ATTEMPT]), default=None)

    def _failure(self, name: str) -> RunnerState:
        """Returns the state of a failed workflow, with the message of the first pod that failed, or else its own."""
        status = (self._api.get(WORKFLOWS, name) or {}).get("status") or {}
        nodes = sorted((status.get("nodes") or {}).values(), key=lambda node: str(node.get("finishedAt")))
        failed = [node for node in nodes if node.get("type") == "Pod" and node.get("phase") in ("Failed", "Error")]
        pods = [node for node in failed if node.get("templateName") != "cells"]  # closed pods have taken over
        messages = [str(node["message"]) for node in pods if node.get("message")] + [str(status.get("message") or "")]
        lacked_room = any(NO_ROOM in message for message in messages)
        return RunnerState(RunState.GONE, " ".join(messages[0].split())[:500], lacked_room)

    def _delete(self, selector: str) -> None:
        self._api.delete(WORKFLOWS, labels=selector)
        self._api.delete(SECRETS, labels=selector)

    def _workflow(self, name: str, labels: dict[str, str], job: Job) -> Workflow:
        """The workflow. It sets only what templateReferencing: Strict allows; the rest comes from its template."""
        template = Action.TRANSLATE if job.action == Action.EVALUATE else job.action  # both have the same steps
        now = time.time()
        default_type = next(iter(self._gpu_types), "")
        queue = queues.queue_of(job, default_type)
        values = {"semaphore": queue}
        if int(job.requires.get("gpus", 0)) and self._gpu_types:
            values |= _parameters(self._gpu_types[job.requires.get("gpu_type") or default_type])
        if cells := cell_pod.cells_of(job):
            values |= {"shape": "cells", "cells": json.dumps(cell_pod.patch_of(job, cells, self._volumes))}
        spec = WorkflowSpec(
            workflow_template_ref=WorkflowTemplateRef(name=f"polyshare-{template}"),
            active_deadline_seconds=max(1, int(job.deadline - now)),
            priority=queues.priority_of(job, now),
            arguments=Arguments(parameters=[Parameter(name=key, value=value) for key, value in values.items()]),
        )
        labels = {**labels, _QUEUE: queue[:_LONGEST_LABEL].rstrip("-_.")}
        if self._instance:
            labels[_INSTANCE] = self._instance
        metadata = ObjectMeta(name=name, labels=labels)
        return Workflow(api_version="argoproj.io/v1alpha1", kind="Workflow", metadata=metadata, spec=spec)


def _parameters(gpu_type: Mapping[str, Any]) -> dict[str, str]:
    values = {
        "node-selector": json.dumps(gpu_type.get("node_selector", {})),
        "tolerations": json.dumps(gpu_type.get("tolerations", [])),
    }
    if "runtime_class" in gpu_type:  # otherwise the template's parameter applies
        values["runtime-class"] = gpu_type["runtime_class"]
    return values


def _checked(job_id: str) -> str:
    if not _ID.fullmatch(job_id):
        raise Invalid(f"invalid job id {job_id[:100]!r}")
    return job_id
