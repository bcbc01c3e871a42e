"""Builds the Kubernetes Job for a run in a *closed pod*: a pod without network, token or privileges."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from polyshare.core.domain.job import Job
from polyshare.errors import Invalid, Unavailable
from polyshare.runner.jobs.argo.images import EnvironmentImage
from polyshare.runner.sandbox.environment import digest_of
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import HOME, NO_GPUS, Mount, Prepared, Run, ignore_log
from polyshare.runner.sandbox.supervision import scratch

RUN = "run"  # the container of the run itself
OFFLINE = "offline"  # the container before it, which waits until the network is closed
RUNS = "polyshare.runs"  # the label of every pod that reserves a run's resources, including those of `cell_pod`
UID = 65532  # of runs and of our own steps: they share a claim, of which a run mounts only its own folders
GAPS = (
    "the kernel is shared with the node",
    "processes are bounded by the node's podPidsLimit only",
    "model, output, checkpoints and temporary files are bounded by the claim's size, and checked after the run",
    "CPU time and peak memory are not measured",
    "system calls are filtered by the node's default profile, which may allow io_setup: all pods share its contexts",
)
# Autoscalers would otherwise evict a run to save its node. The workflow templates give the steps the same annotations.
_KEEP_NODE = {"karpenter.sh/do-not-disrupt": "true", "cluster-autoscaler.kubernetes.io/safe-to-evict": "false"}
_SHM = "/dev/shm"  # noqa: S108
_TMP = "/tmp"  # noqa: S108
_LOG_STORAGE = "1Gi"  # as request and as limit, because GKE Autopilot lowers a limit to its request
_GIB = 1024**3
_LEAST_GRACE = 5  # seconds between SIGTERM and SIGKILL
_LONGEST = 14 * 86_400  # seconds, as in the workflow templates; the step `perform` enforces the run's own limit


class Disrupted(Unavailable):
    """The cluster ended the run (eviction, drain, deletion): another attempt may succeed."""


@dataclass(frozen=True, slots=True)
class Cluster:
    """The settings of this cluster for jobs, from the parameters of the workflow templates."""

    image: str  # of our own steps
    images: str = ""  # prefix of the images built from uv: environments
    gpu_resource: str = "nvidia.com/gpu"
    node_selector: Mapping[str, str] = field(default_factory=dict)
    tolerations: Sequence[Mapping[str, Any]] = ()
    patience: float = 1800  # seconds that a run may wait for its image, or for room before others get their turn
    queue: str = ""  # Kueue's LocalQueue for trainings; {organisation} stands for the organisation's name
    runtime_class: str = ""  # of runs with GPUs, where the default runtime gives no access to them
    placed_priority: str = ""  # the PriorityClass with which a run replaces its placeholder pod

    def prepare(self, reference: str, _cache: Path = Path(), _say: Callable[[str], None] = ignore_log) -> Prepared:
        """The image of an environment: an `oci:` image itself, or the image built from a `uv:` environment."""
        digest_of(reference)  # checks that it is pinned
        if reference.startswith("oci:"):
            return Prepared(reference, image=reference.removeprefix("oci:"), python="python")
        if not self.images:
            raise Invalid(
                f"{reference} needs an image on this cluster, and no registry is set: build and push the images of "
                "shared/environments, and set the parameter `images` of the workflow templates to their prefix"
            )
        return Prepared(reference, image=str(EnvironmentImage.of(reference, self.images)), python="python")


@dataclass(frozen=True, slots=True)
class JobVolume:
    """The location of a run's folders: a workflow's claim, which this pod mounts at `root`."""

    root: Path
    claim: str
    owner: Mapping[str, Any]  # ownerReference to the workflow
    labels: Mapping[str, str] = field(default_factory=dict)
    node: str = ""  # that mounts the claim

    @property
    def temporary(self) -> Path:
        """The parent of a run's /tmp and home. A node's own disk may allow only a few GiB."""
        return self.root / "temporary"

    def with_temporary_folders(self, run: Run) -> Run:
        """Returns the run with an empty /tmp and an empty home on the volume. Runs use the volume one at a time."""
        self.remove_temporary_folders()
        mounts = Mount(self.temporary / "tmp", _TMP, writable=True), Mount(self.temporary / "home", HOME, writable=True)
        for mount in mounts:
            mount.host.mkdir(parents=True)
        return replace(run, mounts=(*run.mounts, *mounts))

    def remove_temporary_folders(self) -> None:
        scratch.remove_scratch(self.temporary)


def manifest(run: Run, name: str, cluster: Cluster, volume: JobVolume) -> dict[str, Any]:
    """Returns the manifest of the run's Kubernetes Job. Of the volume, its pod sees only `run.mounts`."""
    limits = run.limits
    labels = {**volume.labels, RUNS: "closed", "polyshare.network": "none"}  # see infra/workflows/network.yaml
    spec: dict[str, Any] = {
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": max(_LEAST_GRACE, int(run.grace_seconds)),
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
        "hostname": "algo-1",
        # The policy drops queries to the cluster's resolver, so each lookup would wait. This way it fails at once.
        "dnsPolicy": "None",
        "dnsConfig": {"nameservers": ["127.0.0.1"]},
        "securityContext": {
            "runAsNonRoot": True,
            "runAsUser": UID,
            "runAsGroup": UID,
            "fsGroup": UID,
            "fsGroupChangePolicy": "OnRootMismatch",
            "seccompProfile": {"type": "RuntimeDefault"},
        },
        "nodeSelector": dict(cluster.node_selector),
        "tolerations": [dict(toleration) for toleration in cluster.tolerations],
        "initContainers": [_offline(cluster, limits)],
        "containers": [_container(run, cluster, volume)],
        "volumes": [
            {"name": "work", "persistentVolumeClaim": {"claimName": volume.claim}},
            {"name": "shm", "emptyDir": {"medium": "Memory", "sizeLimit": limits.memory_bytes // 2}},
        ],
    }
    if limits.gpus and cluster.runtime_class:
        spec["runtimeClassName"] = cluster.runtime_class
    if volume.node:
        here = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [volume.node]}]}
        required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [here]}}
        spec["affinity"] = {"nodeAffinity": required}
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": name, "labels": labels, "ownerReferences": [dict(volume.owner)]},
        "spec": {
            "backoffLimit": 0,
            "activeDeadlineSeconds": _LONGEST,
            "template": {"metadata": {"labels": labels, "annotations": _KEEP_NODE}, "spec": spec},
        },
    }


def in_queue(described: dict[str, Any], cluster: Cluster, job: Job) -> None:
    """Put a Job in the cluster's queue, if there is one: Kueue lets it run when it is its turn."""
    if cluster.queue:
        queue = cluster.queue.replace("{organisation}", job.requires.get("organisation", ""))
        described["metadata"]["labels"] = {**described["metadata"]["labels"], "kueue.x-k8s.io/queue-name": queue}
        described["spec"]["suspend"] = True


def claim_spec(size: int, limits: Limits, volume_class: str) -> dict[str, Any]:
    """Returns the spec of a claim for `size` bytes of inputs and outputs, and for the job's temporary files."""
    needed = size + limits.disk_bytes  # the latter for temporary files
    gibibytes = needed * 11 // 10 // _GIB + 1  # a file system needs some itself
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": f"{gibibytes}Gi"}}}
    return spec | {"storageClassName": volume_class} if volume_class else spec


def cpu_request(limits: Limits) -> int:
    """Returns the pod's CPU request in thousandths of a core, which is half of its limit."""
    return limits.cpus * 500


def _offline(cluster: Cluster, limits: Limits) -> dict[str, Any]:
    return {
        "name": OFFLINE,
        "image": cluster.image,
        "command": ["python", "-m", "polyshare.runner.jobs.argo.offline", str(limits.cpus)],
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "securityContext": unprivileged(),
        "resources": {
            "requests": {"cpu": "50m", "memory": "64Mi"},
            "limits": {"cpu": "1", "memory": "256Mi", "ephemeral-storage": "64Mi"},
        },
    }


def _container(run: Run, cluster: Cluster, volume: JobVolume) -> dict[str, Any]:
    limits = run.limits
    environ = {"HOME": HOME, **run.environ}
    environ.pop("PATH", None)  # the image sets its own
    if not limits.gpus:
        environ |= NO_GPUS
    mounts = [
        {
            "name": "work",
            "mountPath": mount.inside,
            "subPath": str(mount.host.relative_to(volume.root)),
            "readOnly": not mount.writable,
        }
        for mount in run.mounts
    ]
    mounts.append({"name": "shm", "mountPath": _SHM})
    memory = {"memory": str(limits.memory_bytes)}
    gpus = {cluster.gpu_resource: str(limits.gpus)} if limits.gpus else {}
    container: dict[str, Any] = {
        "name": RUN,
        "image": run.environment.image,
        "workingDir": HOME,
        "env": [{"name": name, "value": _literal(value)} for name, value in sorted(environ.items())],
        "securityContext": unprivileged(),
        "resources": {
            "requests": {"cpu": f"{cpu_request(limits)}m", "ephemeral-storage": _LOG_STORAGE, **memory, **gpus},
            "limits": {"cpu": str(limits.cpus), "ephemeral-storage": _LOG_STORAGE, **memory, **gpus},
        },
        "volumeMounts": mounts,
    }
    if run.environment.reference.startswith("oci:"):
        container["args"] = [_literal(part) for part in run.command]  # of the image's own entry point
    else:
        container["command"] = [_literal(part) for part in run.command]
    return container


def unprivileged() -> dict[str, Any]:
    return {
        "allowPrivilegeEscalation": False,
        "readOnlyRootFilesystem": True,
        "capabilities": {"drop": ["ALL"]},
        "runAsNonRoot": True,
    }


def _literal(text: str) -> str:
    """Escape dollars: Kubernetes replaces $(NAME) in variables and commands."""
    return text.replace("$", "$$")
