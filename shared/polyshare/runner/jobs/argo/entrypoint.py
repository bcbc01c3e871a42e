"""The steps of a job's Argo workflow: `python -m polyshare.runner.jobs.argo.entrypoint place|perform`.

They serve jobs with *closed pods*, in which each run of an untrusted program is a Kubernetes Job without network.
`place` creates the job's volume where a node has enough free resources. `perform` does the whole job on that node. An
ingest has no runs, and needs only `perform`. Argo repeats a step whose pod is lost.
"""

from __future__ import annotations

import argparse
import os
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path

import httpx

from polyshare.core.domain.assets import Action
from polyshare.core.transport.kubernetes import JOBS, KubernetesApi
from polyshare.runner.jobs import steps
from polyshare.runner.jobs.argo import step_process
from polyshare.runner.jobs.argo.closed_training import ClosedTraining
from polyshare.runner.jobs.argo.placement import find_node, make_claim
from polyshare.runner.jobs.argo.pod import JobVolume
from polyshare.runner.jobs.argo.sandbox import ClusterSandbox
from polyshare.runner.jobs.reporter import Reporter
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.supervision import scratch


def main() -> None:
    parser = argparse.ArgumentParser(description="One step of a job's workflow.")
    parser.add_argument("step", choices=("place", "perform"))
    action = {"place": WorkflowStep.place, "perform": WorkflowStep.perform}[parser.parse_args().step]
    step_process.run(lambda client: action(WorkflowStep(os.environ, client)))


class WorkflowStep:
    """A step of a workflow, set up from its pod's environment. Argo reads output parameters from the folder `out`."""

    def __init__(
        self,
        environ: Mapping[str, str],
        client: httpx.Client,
        *,
        api: Callable[[], KubernetesApi] = KubernetesApi.of_service_account,
        root: Path = step_process.VOLUME,
        out: Path = Path("/tmp"),  # noqa: S108
    ) -> None:
        self._client, self._api, self._out = client, api, out
        self._job, cluster = step_process.job_and_cluster(environ)
        workflow = environ["POLYSHARE_WORKFLOW"]
        owner = {
            "apiVersion": "argoproj.io/v1alpha1",
            "kind": "Workflow",
            "name": workflow,
            "uid": environ["POLYSHARE_WORKFLOW_UID"],
            "controller": True,
        }
        labels = {"polyshare.job": self._job.id}
        volume = JobVolume(root, f"{workflow}-work", owner, labels, environ.get("POLYSHARE_NODE", ""))
        self._sandbox = ClusterSandbox(api, f"{workflow}-run", cluster, volume)

    def place(self) -> None:
        """Create the job's volume, and wait for a node with enough free resources.

        Writes the node's name to the output parameter `node`, which stays empty if the attempt has ended.
        """
        api, sandbox, node = self._api(), self._sandbox, ""

        def wait(limits: Limits, reporter: Reporter) -> None:
            nonlocal node
            make_claim(api, sandbox.volume, self._job, limits)
            anywhere = replace(sandbox.volume, node="")
            node = find_node(api, sandbox.room, self._job, limits, sandbox.cluster, anywhere, reporter)

        continues = steps.wait(self._job, self._client, self._place(self._out), wait)
        (self._out / "node").write_text(node if continues else "")

    def perform(self) -> None:
        """Do the job.

        Raises Disrupted if the cluster has ended a run, and Unavailable if the step must be repeated.
        """
        work = self._sandbox.volume.root / "work"
        place = self._place(work)
        if self._job.action == Action.TRAIN:
            ClosedTraining(self._job, self._client, place, self._sandbox, self._out).perform()
            return
        if work.exists():  # the step is repeated: end the runs of its lost pod
            self._api().delete(JOBS, labels=f"polyshare.job={self._job.id}")
            scratch.remove_scratch(work)
        work.mkdir()
        steps.perform(self._job, self._client, place)

    def _place(self, work: Path) -> steps.Workspace:
        """Returns the job's workspace, which allows only one run at a time.

        Concurrent runs wait for each other. On a full node, some could start and then wait forever for the others.
        """
        sandbox = self._sandbox
        return steps.Workspace(
            work,
            work,
            sandbox=lambda _: sandbox,
            prepare=sandbox.cluster.prepare,
            builder=step_process.BUILDER,
            concurrent=False,
        )


if __name__ == "__main__":
    main()
