"""A cluster's sandbox: each run is a Kubernetes Job without network, and mounts only its own folders of the volume."""

from __future__ import annotations

import secrets
from collections.abc import Callable
from dataclasses import dataclass

from polyshare.core.transport.kubernetes import JOBS, KubernetesApi
from polyshare.errors import Invalid
from polyshare.runner.jobs.argo.follow import follow, keep_log, last_lines, with_last_lines
from polyshare.runner.jobs.argo.pod import GAPS, Cluster, JobVolume, manifest
from polyshare.runner.sandbox.run import Finished, Run, ignore_log, never


@dataclass(frozen=True, slots=True)
class ClusterSandbox:
    """See sandbox.Sandbox. All mounts of a run must be on the volume's claim."""

    api: Callable[[], KubernetesApi]
    prefix: str  # of the Jobs' names
    cluster: Cluster
    volume: JobVolume

    @property
    def room(self) -> str:
        """The name of the placeholder Job with which `placement` finds a node."""
        return f"{self.prefix}-room"

    @property
    def name(self) -> str:
        return "kubernetes job"

    @property
    def gaps(self) -> tuple[str, ...]:
        return GAPS

    def run(
        self,
        run: Run,
        *,
        cancelled: Callable[[], bool] = never,
        on_log: Callable[[str], None] = ignore_log,
        on_wait: Callable[[str], None] = ignore_log,
    ) -> Finished:
        """See sandbox.Sandbox. Raises pod.Disrupted if the cluster ended the run."""
        if run.environment.image is None:
            raise Invalid(f"{run.environment.reference} has no image to run on a cluster")
        api = self.api()
        name = f"{self.prefix}-{secrets.token_hex(4)}"
        api.create(JOBS, manifest(self.volume.with_temporary_folders(run), name, self.cluster, self.volume))
        patience, images = self.cluster.patience, self.cluster.images
        outcome = follow(
            api, name, run.limits, patience, cancelled=cancelled, on_log=on_log, on_wait=on_wait, images=images
        )
        if outcome.finished.status == "cancelled":
            api.delete(JOBS, name)
        self.volume.remove_temporary_folders()
        keep_log(api, outcome.pod, run.log, run.limits)
        return with_last_lines(outcome.finished, last_lines(api, outcome.pod))
