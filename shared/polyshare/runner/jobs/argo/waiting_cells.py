"""Detects that the pod of a single-pod job can't start. Its *cells* are its sandbox containers: see `cell_pod`.

No code of the job runs then, so the job can't report the problem. The runner checks for it when the registry's function
`sweep` asks about the job.
"""

from __future__ import annotations

import time
from dataclasses import dataclass

from polyshare.core.transport.kubernetes import PODS, WORKFLOWS, KubernetesApi, unix_time
from polyshare.runner.jobs.argo.follow import StartProblem, pods_with_new_node, refusal_of_pod, start_problem
from polyshare.runner.jobs.argo.pod import RUNS

_STEP = "cells"  # in the workflow templates
_GROWTH = 60.0  # seconds within which an autoscaler says that it adds a node
_PATIENCE = 1800.0  # seconds


@dataclass(frozen=True, slots=True)
class WaitingCells:
    problem: StartProblem
    seconds: float
    pod: str = ""

    @classmethod
    def find(cls, api: KubernetesApi, workflow: str) -> WaitingCells | None:
        """Returns the problem that keeps a workflow's pod from starting, or None if there is none."""
        status = (api.get(WORKFLOWS, workflow) or {}).get("status") or {}
        steps = (node for node in (status.get("nodes") or {}).values() if node.get("templateName") == _STEP)
        step = next((node for node in steps if node.get("phase") == "Pending"), None)
        if step is None:
            return None
        seconds = time.time() - unix_time(step["startedAt"])
        pods = api.list(PODS, f"workflows.argoproj.io/workflow={workflow},{RUNS}={_STEP}")
        if not pods:  # Argo keeps trying if a quota refuses the pod
            return cls(refusal_of_pod(step["message"]), seconds) if step.get("message") else None
        problem = start_problem(api, pods[0])
        return cls(problem, seconds, pods[0]["metadata"]["name"]) if problem else None

    def is_hopeless(self, api: KubernetesApi) -> bool:
        """Whether the job should stop waiting, and try again with a separate pod for each run.

        The steps of such an attempt can return the job to the queue, or fail it with advice.
        """
        if self.seconds <= _GROWTH:
            return False
        may_get_room = self.problem.is_busy or self.pod in pods_with_new_node(api)
        return self.seconds > _PATIENCE or not may_get_room
